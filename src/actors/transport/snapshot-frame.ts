/**
 * @module
 * The snapshot transfer protocol (Figure 13): a header, then chunks, each acknowledged before the next. Every frame has
 * one item: the InstallSnapshotRequest, a chunk `[offset, bytes, last]`, or an acknowledgement `[offset, accepted]`.
 */

import { decodeUntrusted } from "../../base/cbor/codec.ts";
import { CodecError } from "../../base/cbor/codec-error.ts";
import type { InstallSnapshotRequest, Message } from "../../raft/message.ts";
import { parseBooleanField, parseByteArray, parseTuple, parseUint } from "../../storage/format/field.ts";
import { parseFrame } from "./incoming-link.ts";
import type { LinkContext } from "./link-context.ts";
import { encodeFrame, encodePeerFrames } from "./wire/frame.ts";
import { messageToWire } from "./wire/message-writer.ts";

export interface SnapshotChunkFrame {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly last: boolean;
}

export interface SnapshotAck {
  /** Where the next chunk starts. */
  readonly offset: number;
  /** False aborts the whole transfer. */
  readonly accepted: boolean;
}

export function encodeSnapshotHeader(message: Message): Uint8Array {
  return encodeFrame([messageToWire(message, undefined)]);
}

/** Throws `PeerProtocolError` (`frameTooLarge`) when the chunk does not fit into a frame. */
export function encodeSnapshotChunk(chunk: SnapshotChunkFrame, frameBytesMax: number): readonly Uint8Array[] {
  return encodePeerFrames([[chunk.offset, chunk.bytes, chunk.last]], frameBytesMax);
}

export function encodeSnapshotAck({ offset, accepted }: SnapshotAck): Uint8Array {
  return encodeFrame([[offset, accepted]]);
}

/** Throws `CodecError` or `PeerProtocolError`. */
export function parseSnapshotHeader(
  frame: Uint8Array,
  from: string,
  context: Pick<LinkContext, "limits" | "localNode">,
): InstallSnapshotRequest {
  const [first, second] = parseFrame(frame, from, context);
  if (first?.kind === "core" && first.message.kind === "installSnapshotRequest" && second === undefined) {
    return first.message;
  }
  throw new CodecError("not the header of a snapshot", 0);
}

export function parseSnapshotChunk(frame: Uint8Array, context: Pick<LinkContext, "limits">): SnapshotChunkFrame {
  const [item] = parseTuple(decodeUntrusted(frame, context.limits.codec), 1, "frame");
  const [offset, bytes, last] = parseTuple(item, 3, "chunk");
  return {
    offset: parseUint(offset, "offset"),
    bytes: parseByteArray(bytes, "bytes"),
    last: parseBooleanField(last, "last"),
  };
}

export function parseSnapshotAck(frame: Uint8Array, context: Pick<LinkContext, "limits">): SnapshotAck {
  const [item] = parseTuple(decodeUntrusted(frame, context.limits.codec), 1, "frame");
  const [offset, accepted] = parseTuple(item, 2, "ack");
  return { offset: parseUint(offset, "offset"), accepted: parseBooleanField(accepted, "accepted") };
}
