// Validates the addresses of members in packets. Only canonical unicast addresses with a port are accepted, so that equal addresses are equal
// texts, and a malicious member cannot use broadcasts to flood a network.

/** Multicast, broadcast, unspecified and IPv4-mapped addresses. */
const UNSUITABLE =
  /^(22[4-9]\.|23\d\.|0\.0\.0\.0$|255\.255\.255\.255$|\[ff[\da-f]{2}:|\[::(?!1\]))/;

/** The same addresses appear in most packets. */
const valid = new Set<string>();
const VALID_MAX = 2048;

export function isMemberAddress(text: string): boolean {
  if (valid.has(text)) return true;
  const [, host = '', port = ''] = /^([\d.]+|\[[\da-f:]+\]):([1-9]\d{0,4})$/.exec(text) ?? [];
  const url = `http://${host}`;
  if (
    Number(port) > 0xffff ||
    UNSUITABLE.test(host) ||
    !URL.canParse(url) ||
    new URL(url).hostname !== host
  )
    return false;
  if (valid.size === VALID_MAX) valid.clear();
  valid.add(text);
  return true;
}
