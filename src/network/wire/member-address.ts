// Validates member addresses in packets. We only accept canonical IP addresses with a port, so that
// equal addresses are equal strings.
//
// We reject multicast addresses and 255.255.255.255. Otherwise a malicious member could advertise
// such an address, and our packets to that member would flood the network. We can't recognize a
// subnet's broadcast address, but it is harmless, because our UDP socket has no permission to
// broadcast (transport/udp.ts).

/**
 * Matches multicast addresses, 255.255.255.255, 0.0.0.0, and IPv6 addresses that begin with `::`,
 * except `::1`. The last group includes the unspecified and IPv4-mapped addresses.
 */
const UNSUITABLE =
  /^(22[4-9]\.|23\d\.|0\.0\.0\.0$|255\.255\.255\.255$|\[ff[\da-f]{2}:|\[::(?!1\]))/;

/** Caches the addresses that have passed, since the same few appear in most packets. */
const validAddresses = new Set<string>();
const CACHE_SIZE_MAX = 2048;

/** Returns whether `text` is an acceptable address, such as `10.0.0.1:9000` or `[::1]:9000`. */
export function isMemberAddress(text: string): boolean {
  if (validAddresses.has(text)) return true;
  const [, host = '', port = ''] = /^([\d.]+|\[[\da-f:]+\]):([1-9]\d{0,4})$/.exec(text) ?? [];
  // The URL parser normalizes IP addresses, so `host` is canonical if it comes out unchanged.
  const url = `http://${host}`;
  const isCanonical = URL.canParse(url) && new URL(url).hostname === host;
  if (!isCanonical || Number(port) > 0xffff || UNSUITABLE.test(host)) return false;

  if (validAddresses.size === CACHE_SIZE_MAX) validAddresses.clear();
  validAddresses.add(text);
  return true;
}
