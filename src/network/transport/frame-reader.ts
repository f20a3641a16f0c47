// Reads one *frame* from a TCP stream: a four-byte big-endian length, followed by that many bytes.
// The buffer grows with the bytes that actually arrive, so a peer can't make us allocate memory
// just by claiming a huge length.

const PREFIX_BYTES = 4;

const INITIAL_BUFFER_BYTES = 4096;

/**
 * The state of a frame: still incomplete (`partial`), complete (`whole`), longer than the limit
 * (`too-long`), or followed by more bytes (`excess`), which no real agent would send.
 */
type ReadState = 'partial' | 'whole' | 'too-long' | 'excess';

export class FrameReader {
  readonly #frameBytesMax: number;
  #prefixBytesRead = 0;
  #claimedBytes = 0;
  #buffer: Uint8Array = new Uint8Array(0);
  #arrivedBytes = 0;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  /** How much memory the reader has allocated for the frame. */
  get heldBytes(): number {
    return this.#buffer.length;
  }

  /** The frame without its length prefix. It is complete once `push` has returned `whole`. */
  get frame(): Uint8Array {
    return this.#buffer.subarray(0, this.#arrivedBytes);
  }

  /** Consumes the next chunk of the stream, and returns the state of the frame. */
  push(chunk: Uint8Array): ReadState {
    let offset = 0;
    while (this.#prefixBytesRead < PREFIX_BYTES) {
      if (offset === chunk.length) return 'partial';
      this.#claimedBytes = this.#claimedBytes * 256 + chunk[offset]!;
      this.#prefixBytesRead += 1;
      offset += 1;
    }
    if (this.#claimedBytes > this.#frameBytesMax) return 'too-long';
    const arrivedBytes = this.#arrivedBytes + chunk.length - offset;
    if (arrivedBytes > this.#claimedBytes) return 'excess';
    this.#reserve(arrivedBytes);
    this.#buffer.set(offset === 0 ? chunk : chunk.subarray(offset), this.#arrivedBytes);
    this.#arrivedBytes = arrivedBytes;
    return arrivedBytes === this.#claimedBytes ? 'whole' : 'partial';
  }

  /** Grows the buffer to at least `neededBytes`, but never beyond the frame's claimed length. */
  #reserve(neededBytes: number): void {
    if (neededBytes <= this.#buffer.length) return;
    const buffer = new Uint8Array(
      Math.min(
        Math.max(neededBytes, this.#buffer.length * 2, INITIAL_BUFFER_BYTES),
        this.#claimedBytes,
      ),
    );
    buffer.set(this.#buffer.subarray(0, this.#arrivedBytes));
    this.#buffer = buffer;
  }
}

/** Returns the length prefix that must be sent before `frame`. */
export function lengthPrefixOf(frame: Uint8Array): Uint8Array {
  const prefix = new Uint8Array(PREFIX_BYTES);
  new DataView(prefix.buffer).setUint32(0, frame.length);
  return prefix;
}
