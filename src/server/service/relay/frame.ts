/**
 * @module
 * What the relays of two nodes send each other. Only ingress reads it: to the raft thread, a frame is opaque bytes.
 */

import { decodeUntrusted, encodePooled } from "../../../base/cbor/codec.ts";
import { CodecError } from "../../../base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../../base/cbor/well-formed.ts";
import { parseByteArray, parseListField, parseTuple, parseUint } from "../../../storage/format/field.ts";

/** The messages of one request. */
export interface RelayBatch {
  /** The channel's key. */
  readonly key: string;
  readonly publisher: string;
  /** Rises with each batch of the publisher. Subscribers drop a batch that is repeated or overtaken. */
  readonly number: number;
  /** The revision of the durable messages that subscribers deliver first; 0 for none. */
  readonly after: number;
  /** A JSON array on one line. */
  readonly values: Uint8Array;
}

/** A batch with a part of its values. A large batch is sent in pieces, so that a window can hold it back. */
export interface Piece extends RelayBatch {
  /** The bytes of values in the batch's earlier pieces, and in its later ones. */
  readonly before: number;
  readonly rest: number;
}

/** A point in the pieces that one node sends to another. */
export interface RelayPosition {
  /** Random. It changes when the sender restarts, or has forgotten the receiver. */
  readonly flow: number;
  /** The size of all earlier pieces, plus 1 for each loss. */
  readonly offset: number;
}

export interface RelayFrame {
  /** The position of the first piece. */
  readonly start: RelayPosition;
  /** The end of what the sender has received in the other direction. */
  readonly received: RelayPosition;
  /** The sender's `KeyFilter`. */
  readonly keys: Uint8Array;
  readonly pieces: readonly Piece[];
}

const overheadBytes = 256;
const pieceBytesMax = 64 * 1024;

export function splitIntoPieces({ key, publisher, number, after, values }: RelayBatch): readonly Piece[] {
  const pieces: Piece[] = [];
  for (let before = 0; before < values.length; before += pieceBytesMax) {
    const part = values.subarray(before, before + pieceBytesMax);
    pieces.push({ key, publisher, number, after, values: part, before, rest: values.length - before - part.length });
  }
  return pieces;
}

/** Part of the format, since offsets count it. */
export function measurePiece({ key, values }: Piece): number {
  return overheadBytes + key.length + values.length;
}

export function encodeRelayFrame({ start, received, keys, pieces }: RelayFrame): Uint8Array {
  const rows = pieces.map((it) => [it.key, it.publisher, it.number, it.after, it.values, it.before, it.rest]);
  return encodePooled([start.flow, start.offset, received.flow, received.offset, keys, rows]);
}

/** Throws `CodecError`. */
export function decodeRelayFrame(bytes: Uint8Array): RelayFrame {
  const items = parseTuple(decodeUntrusted(bytes, defaultCodecLimits), 6, "relay frame");
  return {
    start: { flow: parseUint(items[0], "flow"), offset: parseUint(items[1], "offset") },
    received: { flow: parseUint(items[2], "flow"), offset: parseUint(items[3], "offset") },
    keys: parseByteArray(items[4], "keys"),
    pieces: parseListField(items[5], "pieces").map(pieceOf),
  };
}

function pieceOf(row: unknown): Piece {
  const [key, publisher, number, after, values, before, rest] = parseTuple(row, 7, "piece");
  if (typeof key !== "string" || typeof publisher !== "string") throw new CodecError("a name that is no text", 0);
  return {
    key,
    publisher,
    number: parseUint(number, "number"),
    after: parseUint(after, "after"),
    values: parseByteArray(values, "values"),
    before: parseUint(before, "before"),
    rest: parseUint(rest, "rest"),
  };
}
