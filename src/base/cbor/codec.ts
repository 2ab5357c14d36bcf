/**
 * @module
 * CBOR encoding for threads, peers and disk.
 *
 * cbor-x encodes into a buffer that it shares between calls. A view of it would expose other messages to the receiver,
 * and a transfer would detach them. So `encode` always returns a copy in its own buffer, which may be transferred.
 *
 * Relies on an internal: cbor-x's mode 1024. Tested in `test/unit/storage/format/codec.test.ts`.
 */

// This entry loads no native code, which `balsa/testing` promises. A node's threads are bundled with the faster main entry.
import { Decoder, Encoder } from "cbor-x/index-no-eval";
import { messageOf } from "../errors/caught.ts";
import { CodecError } from "./codec-error.ts";
import { assertWellFormed, type CodecLimits } from "./well-formed.ts";

const cborOptions = { useRecords: false, variableMapSize: true, tagUint8Array: false, mapsAsObjects: true } as const;
/**
 * Makes each call reuse the same buffer, which is safe because every result is copied. Otherwise a new buffer is
 * allocated every few frames. (This is cbor-x's `RESET_BUFFER_MODE`, which its types omit.)
 */
const resetBufferMode = 1024;
const encoder = new Encoder(cborOptions) as unknown as {
  encode(value: unknown, mode: number): Buffer;
  useBuffer(buffer: Buffer): void;
};
const decoder = new Decoder(cborOptions);

/** Encodes plain data into its own exact-size buffer, which may be transferred to another thread. */
export function encode(value: unknown): Uint8Array<ArrayBuffer> {
  return new Uint8Array(encoder.encode(value, resetBufferMode));
}

/** The shared buffer grows with the largest value. Call this after one that is rare, or the process keeps that memory. */
export function shrinkEncodeBuffer(): void {
  encoder.useBuffer(Buffer.allocUnsafeSlow(8192));
}

/**
 * Encodes plain data into a pooled buffer: cheap, but never to be transferred. The first `prefixBytes` bytes are not
 * zeroed, so the caller must write all of them.
 */
export function encodePooled(value: unknown, prefixBytes = 0): Buffer<ArrayBuffer> {
  const shared = encoder.encode(value, resetBufferMode);
  const own = Buffer.allocUnsafe(prefixBytes + shared.length);
  own.set(shared, prefixBytes);
  return own;
}

/** Up to this size, a string is cheaper to make, post and collect than an ArrayBuffer. */
const postedAsStringBytesMax = 2048;

/** CBOR for `postMessage`: a latin1 string if small, otherwise a transferable buffer. */
export type Posted = string | Uint8Array<ArrayBuffer>;

export function encodePosted(value: unknown, stringBytesMax: number = postedAsStringBytesMax): Posted {
  const shared = encoder.encode(value, resetBufferMode);
  return shared.length <= stringBytesMax ? shared.toString("latin1") : new Uint8Array(shared);
}

/** Like `decode`. Byte strings in the result may be views of a pooled buffer. */
export function decodePosted(posted: Posted): unknown {
  return decode(typeof posted === "string" ? Buffer.from(posted, "latin1") : posted);
}

/**
 * Encodes plain data after `prefixBytes` bytes that the caller fills in, which builds a frame without a second copy.
 */
export function encodeWithPrefix(prefixBytes: number, value: unknown): Uint8Array<ArrayBuffer> {
  const shared = encoder.encode(value, resetBufferMode);
  const own = new Uint8Array(prefixBytes + shared.length);
  own.set(shared, prefixBytes);
  return own;
}

/**
 * Decodes bytes that this process encoded. Byte strings in the result are views of `bytes`, and plain `Uint8Array`s
 * even if `bytes` is a `Buffer`. Integers up to 2^53, and negative ones, are exact.
 *
 * Use `decodeUntrusted` for anything from a socket or a disk.
 */
export function decode(bytes: Uint8Array): unknown {
  return decoder.decode(asPlain(bytes));
}

/**
 * Decodes untrusted bytes, validating their structure before anything is built. Byte strings in the result are views of
 * `bytes`. The caller must still validate the value.
 *
 * Throws only `CodecError`. Invalid UTF-8 decodes to U+FFFD, the last of duplicate map keys wins, and a key `__proto__`
 * becomes `__proto_`.
 */
export function decodeUntrusted(bytes: Uint8Array, limits: CodecLimits): unknown {
  assertWellFormed(bytes, limits);
  try {
    return decoder.decode(asPlain(bytes));
  } catch (error) {
    throw new CodecError(`undecodable: ${messageOf(error)}`, 0);
  }
}

/**
 * The same bytes as a plain `Uint8Array`. Byte strings from cbor-x and from `subarray` have the class of their source.
 */
export function asPlain(bytes: Uint8Array): Uint8Array {
  return Buffer.isBuffer(bytes) ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length) : bytes;
}
