/**
 * @module
 * Stores values of any size. A small one travels inside its record. A large one is first written in parts, below its
 * run, so that the limits of a transaction do not apply to it.
 */

import { randomUUID } from "node:crypto";
import { decode, encode, shrinkEncodeBuffer } from "../base/cbor/codec.ts";
import { padded } from "./keys.ts";
import { goneError, isAt, type Store } from "./store.ts";

/** A page of 200 records then fits a transaction's response. */
export const inlineBytesMax: number = 32 * 1024;
const partBytes = 512 * 1024;

/** The value's CBOR, or the folder of its parts. */
export type Packed = Uint8Array | { readonly parts: string; readonly bytes: number };

/** Throws RunExpiredError instead of writing a part for a run that is gone. */
export async function pack(
  store: Store,
  runId: string,
  value: unknown,
  inlineMax: number = inlineBytesMax,
): Promise<Packed> {
  const bytes = encode(value);
  if (bytes.length <= inlineMax) return bytes;
  shrinkEncodeBuffer();
  const parts = `${store.keys.data(runId, "parts")}${randomUUID()}/`;
  for (let at = 0; at < bytes.length; at += partBytes) {
    const put = { key: parts + padded(at), value: bytes.subarray(at, at + partBytes) };
    const { succeeded } = await store.txn({ if: [isAt(store.keys.gone(runId), 0)], then: [{ put }] });
    if (!succeeded) throw goneError(runId);
  }
  return { parts, bytes: bytes.length };
}

/** Throws RunExpiredError if parts have been deleted. */
export async function unpack(store: Store, runId: string, packed: Packed): Promise<unknown> {
  if (!("parts" in packed)) return decode(packed);
  const bytes = new Uint8Array(packed.bytes);
  // Not a listing: a page of events may have 200 large payloads, and a node serves only a few listings at a time.
  for (let at = 0; at < bytes.length; at += partBytes) {
    const part = await store.get(packed.parts + padded(at));
    if (part === undefined) throw goneError(runId);
    bytes.set(part.value, at);
  }
  return decode(bytes);
}

export function inlineBytesOf(packed: Packed | undefined): number {
  return packed === undefined || "parts" in packed ? 0 : packed.length;
}

export function partsOf(packed: Packed | undefined): string | undefined {
  return packed !== undefined && "parts" in packed ? packed.parts : undefined;
}
