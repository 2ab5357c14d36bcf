/**
 * @module
 * etcd 3.4's Go client opens a connection for each maintenance call, and sends the endpoint's whole URL as `:authority`.
 * node:http2 resets a stream with a slash there, and has no option to allow it. So the slashes in a connection's first
 * request are replaced before node:http2 reads it.
 *
 * That client sends no request until it has the server's SETTINGS. They are therefore sent from here, and the client's
 * acknowledgement, which node:http2 would not expect, is dropped. Afterwards node:http2 has the socket to itself.
 */

import { getPackedSettings, type Settings } from "node:http2";
import type { Socket } from "node:net";

const frameHeaderBytes = 9;
const frameTypes = { headers: 1, settings: 4 } as const;
/** How that client starts: the preface, and SETTINGS without content. */
const opening = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  frameHeader(0, frameTypes.settings, 0),
]);
const acknowledgement = frameHeader(0, frameTypes.settings, 1);
/** The most that a client may send before it acknowledges the settings. */
const bufferedBytesMax = 1024 * 1024;

/** Calls `onReady` once node:http2 can take the socket: at the first request, or after `waitMs` on an idle connection. */
export function awaitFirstRequest(socket: Socket, settings: Settings, waitMs: number, onReady: () => void): void {
  let buffered = Buffer.alloc(0);
  let isAcknowledgementDue = false;
  /** Each frame is compared with the acknowledgement once, however many chunks follow it. */
  let searchedBytes = opening.length;
  let hasSentSettings = false;
  let hasWaited = false;
  const finish = (): void => {
    clearTimeout(timer);
    socket.off("readable", advance);
    if (buffered.length > 0) socket.unshift(buffered);
    if (!socket.destroyed) onReady();
  };
  const advance = (): void => {
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) buffered = Buffer.concat([buffered, chunk]);
    if (!opening.subarray(0, buffered.length).equals(buffered.subarray(0, opening.length))) return finish();
    if (buffered.length === opening.length && !hasSentSettings) {
      const payload = getPackedSettings(settings);
      socket.write(Buffer.concat([frameHeader(payload.length, frameTypes.settings, 0), payload]));
      hasSentSettings = true;
      isAcknowledgementDue = true;
    }
    if (isAcknowledgementDue) {
      for (const frame of framesIn(buffered.subarray(searchedBytes))) {
        isAcknowledgementDue = !frame.equals(acknowledgement);
        if (!isAcknowledgementDue) break;
        searchedBytes += frame.length;
      }
      if (isAcknowledgementDue) return buffered.length > bufferedBytesMax ? void socket.destroy() : undefined;
      buffered = Buffer.concat([
        buffered.subarray(0, searchedBytes),
        buffered.subarray(searchedBytes + frameHeaderBytes),
      ]);
    }
    const frames = framesIn(buffered.subarray(opening.length));
    const request = frames.find((frame) => frame[3] === frameTypes.headers);
    if (request !== undefined) repairAuthority(request);
    if (frames.length > 0 || hasWaited || buffered.length > bufferedBytesMax) finish();
  };
  const timer = setTimeout(() => {
    hasWaited = true;
    if (!socket.destroyed) advance();
  }, waitMs).unref();
  socket.on("readable", advance);
  advance();
}

function frameHeader(payloadBytes: number, type: number, flags: number): Buffer {
  return Buffer.of(0, payloadBytes >> 8, payloadBytes & 0xff, type, flags, 0, 0, 0, 0);
}

/** Views of the complete frames. */
function framesIn(bytes: Buffer): readonly Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at + frameHeaderBytes <= bytes.length; ) {
    const end = at + frameHeaderBytes + bytes.readUIntBE(at, 3);
    if (end > bytes.length) break;
    frames.push(bytes.subarray(at, end));
    at = end;
  }
  return frames;
}

/** HPACK's Huffman codes (RFC 7541, appendix B) of `http:` or `https:`, then of `//`. */
const schemeBits = /^(1001110100101001101011(?:01000)?1011100)011000011000/;
/** `--` has as many bits and characters as `//`, so the frame's length and HPACK's table sizes stay right. */
const dashBits = "010110010110";
const schemeBytes = 6;
/** A field with a name from HPACK's static table and a literal value, which is added to the dynamic table. */
const literalField = { authority: 0x41, last: 0x7e } as const;

/** Changes a HEADERS frame in place. Leaves alone any that is not encoded as Go does it. */
function repairAuthority(frame: Buffer): void {
  const isPaddedOrPrioritized = ((frame[4] ?? 0) & 0x28) !== 0;
  if (isPaddedOrPrioritized) return;
  for (let at = frameHeaderBytes; at + 2 + schemeBytes <= frame.length; ) {
    const field = frame.readUInt8(at++);
    if (field > 0x80) continue; // An index into the table.
    const prefix = frame.readUInt8(at++);
    const length = prefix & 0x7f;
    if (field < literalField.authority || field > literalField.last || length === 0x7f) return;
    if (field === literalField.authority) {
      const isHuffman = prefix > 0x7f;
      if (!isHuffman || length < schemeBytes) return;
      const bits = frame
        .readUIntBE(at, schemeBytes)
        .toString(2)
        .padStart(8 * schemeBytes, "0");
      const repaired = bits.replace(schemeBits, (_, scheme: string) => scheme + dashBits);
      frame.writeUIntBE(Number.parseInt(repaired, 2), at, schemeBytes);
      return;
    }
    at += length;
  }
}
