/**
 * @module
 * Receipts: the frames that a node writes back on a connection on which it receives messages. That direction carries
 * nothing else, so a receipt never waits behind a large message.
 *
 * A receipt is `[cause, term]`, or an empty list for a ping with term 0.
 */

import { decodeUntrusted } from "../../../base/cbor/codec.ts";
import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { Term } from "../../../raft/types.ts";
import { parseListField, parseUint } from "../../../storage/format/field.ts";
import { encodeFrame } from "./frame.ts";
import type { LinkLimits } from "./limits.ts";

/** What has arrived: a ping, bytes of messages, or bytes of a snapshot on its own connection. Encoded by position. */
const causes = ["ping", "messages", "snapshot"] as const;

export interface Receipt {
  readonly cause: (typeof causes)[number];
  /** The writer's `contactTerm`; 0 if the receipt must not count as contact. */
  readonly term: Term;
}

export function encodeReceipt({ cause, term }: Receipt): Uint8Array {
  return encodeFrame(cause === "ping" && term === 0 ? [] : [causes.indexOf(cause), term]);
}

/** Throws `CodecError`. */
export function parseReceipt(frame: Uint8Array, limits: LinkLimits): Receipt {
  const [position = 0, term = 0] = parseListField(decodeUntrusted(frame, limits.codec), "receipt");
  const cause = causes[parseUint(position, "cause")];
  if (cause === undefined) throw new CodecError("not the cause of a receipt", 0);
  return { cause, term: parseUint(term, "term") };
}
