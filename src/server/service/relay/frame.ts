/**
 * @module
 * What the relays of two nodes send each other. Only ingress reads it: to the raft thread, a frame is opaque bytes.
 */

import { decodeUntrusted, encodePooled } from "../../../base/cbor/codec.ts";
import { CodecError } from "../../../base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../../base/cbor/well-formed.ts";
import { bytesOf, listOf, tupleOf, uintOf } from "../../../storage/format/field.ts";

/** The messages of one request. */
export interface Batch {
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

/** A point in the batches that one node sends to another. */
export interface Position {
  /** Random. It changes when the sender restarts, or has forgotten the receiver. */
  readonly flow: number;
  /** The size of all earlier batches, plus 1 for each loss. */
  readonly offset: number;
}

export interface RelayFrame {
  /** The position of the first batch. */
  readonly start: Position;
  /** The end of what the sender has received in the other direction. */
  readonly received: Position;
  /** The sender's `KeyFilter`. */
  readonly keys: Uint8Array;
  readonly batches: readonly Batch[];
}

const overheadBytes = 256;

/** Part of the format, since offsets count it. */
export function sizeOf({ key, values }: Batch): number {
  return overheadBytes + key.length + values.length;
}

export function encodeRelayFrame({ start, received, keys, batches }: RelayFrame): Uint8Array {
  const rows = batches.map(({ key, publisher, number, after, values }) => [key, publisher, number, after, values]);
  return encodePooled([start.flow, start.offset, received.flow, received.offset, keys, rows]);
}

/** Throws `CodecError`. */
export function decodeRelayFrame(bytes: Uint8Array): RelayFrame {
  const items = tupleOf(decodeUntrusted(bytes, defaultCodecLimits), 6, "relay frame");
  return {
    start: { flow: uintOf(items[0], "flow"), offset: uintOf(items[1], "offset") },
    received: { flow: uintOf(items[2], "flow"), offset: uintOf(items[3], "offset") },
    keys: bytesOf(items[4], "keys"),
    batches: listOf(items[5], "batches").map(batchOf),
  };
}

function batchOf(row: unknown): Batch {
  const [key, publisher, number, after, values] = tupleOf(row, 5, "batch");
  if (typeof key !== "string" || typeof publisher !== "string") throw new CodecError("a name that is no text", 0);
  return {
    key,
    publisher,
    number: uintOf(number, "number"),
    after: uintOf(after, "after"),
    values: bytesOf(values, "values"),
  };
}
