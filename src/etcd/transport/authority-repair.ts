/**
 * @module
 * Replaces an invalid `:authority` in the HTTP/2 frames of etcd's old Go clients. node:http2 resets a stream with a slash
 * or `#` there, and has no option to allow them. Client 3.4 sends a URL for maintenance calls, and 3.5.0 sends
 * `#initially=[URL;URL]` for all calls.
 *
 * The replacement is shorter than the original. So the server's HPACK table drops no entry that the client's still has,
 * and indexes, which count from the newest entry, stay right.
 */

import type { Socket } from "node:net";
import { Duplex } from "node:stream";

export const frameHeaderBytes = 9;
export const frameTypes = { headers: 1, settings: 4 } as const;

/** The starts of invalid values, as text and in HPACK's Huffman code (RFC 7541, appendix B). */
const invalidText = /^(#i|https?:\/)/;
const invalidBits = /^(11111111101000110|1001110100101001101011(01000)?1011100011000)/;
const startBytes = 7;
/** Two plain characters. They are no host name, so the listener treats them like any list of endpoints. */
const replacement = Buffer.from("\x02[]");
const authorityIndex = 1;
const paddedOrPrioritized = 0x28;
/** Node.js allows no larger frame, and closes the connection when it gets the header of one. */
const payloadBytesMax = 16_384;

/** Views of the complete frames. */
export function framesIn(bytes: Buffer): readonly Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at + frameHeaderBytes <= bytes.length;) {
    const end = at + frameHeaderBytes + bytes.readUIntBE(at, 3);
    if (end > bytes.length) break;
    frames.push(bytes.subarray(at, end));
    at = end;
  }
  return frames;
}

/** Returns the frame itself unless it has such an authority. */
export function repaired(frame: Buffer): Buffer {
  if (frame[3] !== frameTypes.headers || ((frame[4] ?? 0) & paddedOrPrioritized) !== 0) return frame;
  let at = frameHeaderBytes;
  /** RFC 7541, section 5.1. */
  const readInteger = (prefixMax: number): number => {
    let value = (frame[at++] ?? 0) & prefixMax;
    for (let [hasMore, factor] = [value === prefixMax, 1]; hasMore && factor < 2 ** 28; factor *= 128) {
      const byte = frame[at++] ?? 0;
      value += (byte & 0x7f) * factor;
      hasMore = byte > 0x7f;
    }
    return value;
  };
  const readString = (): Buffer => {
    const length = readInteger(0x7f);
    at += length;
    return frame.subarray(at - length, at);
  };
  // Section 6: the first bits tell an index, a literal that enters the table, a table size, and other literals apart.
  while (at < frame.length) {
    const first = frame[at] ?? 0;
    const index = readInteger(first >= 0x80 ? 0x7f : first >= 0x40 ? 0x3f : first >= 0x20 ? 0x1f : 0x0f);
    if (first >= 0x80 || first >> 5 === 1) continue;
    if (index === 0) readString();
    const valueAt = at;
    const value = readString();
    if (index !== authorityIndex) continue;
    if (at > frame.length || !isInvalid(value, (frame[valueAt] ?? 0) > 0x7f)) break;
    const result = Buffer.concat([frame.subarray(0, valueAt), replacement, frame.subarray(at)]);
    result.writeUIntBE(result.length - frameHeaderBytes, 0, 3);
    return result;
  }
  return frame;
}

function isInvalid(value: Buffer, isHuffman: boolean): boolean {
  if (!isHuffman) return invalidText.test(value.toString("latin1", 0, startBytes));
  return invalidBits.test([...value.subarray(0, startBytes)].map((byte) => byte.toString(2).padStart(8, "0")).join(""));
}

/**
 * The socket, with all its frames repaired: a client sends the authority again whenever it has left HPACK's table.
 * `preface` and `frames` were read from it already.
 */
export function repairingStream(socket: Socket, preface: Buffer, frames: Buffer): Duplex {
  let rest: Buffer = Buffer.alloc(0);
  const stream = new Duplex({
    read: () => void socket.resume(),
    writev: (chunks, done) => void socket.write(Buffer.concat(chunks.map(({ chunk }): Buffer => chunk)), done),
    final: (done) => void socket.end(done),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  const onData = (chunk: Buffer): void => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const complete = framesIn(bytes);
    rest = bytes.subarray(complete.reduce((sum, { length }) => sum + length, 0));
    if (rest.length > frameHeaderBytes + payloadBytesMax) stream.destroy();
    else if (complete.length > 0 && !stream.push(Buffer.concat(complete.map(repaired)))) socket.pause();
  };
  stream.on("error", () => undefined).push(preface);
  onData(frames);
  socket.on("data", onData).once("close", () => stream.destroy());
  return stream;
}
