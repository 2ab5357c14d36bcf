/**
 * @module
 * A change as an event of etcd's API, and the division of events into fragments.
 */

import type { KeyRecord } from "../../../kv/rows/record.ts";
import type { KeyChange } from "../../../kv/state-view.ts";
import { enums } from "../schema/table.ts";
import type { Encodable } from "../schema/types.ts";

export type WatchEvent = Encodable<"Event">;

/** At least the encoded size of a key's numbers, tags and lengths. */
const keyValueOverheadBytes = 56;

export function eventOf({ key, revision, record, previous }: KeyChange, withPrevious: boolean): WatchEvent {
  const prevKv = withPrevious && previous !== null ? keyValueOf(key, previous) : undefined;
  if (record === null) return { type: enums.EventType.DELETE, kv: { key, modRevision: revision }, prevKv };
  return { type: enums.EventType.PUT, kv: keyValueOf(key, record), prevKv };
}

function keyValueOf(key: Uint8Array, record: KeyRecord): Encodable<"KeyValue"> {
  const { createRevision, modRevision, version, value, leaseId } = record;
  return { key, createRevision, modRevision, version, value, lease: leaseId };
}

/** An upper bound on the event's size as protobuf. */
export function eventBytes({ kv, prevKv }: WatchEvent): number {
  return keyValueBytes(kv) + keyValueBytes(prevKv);
}

function keyValueBytes(kv: WatchEvent["kv"]): number {
  return kv === undefined ? 0 : keyValueOverheadBytes + (kv.key?.length ?? 0) + (kv.value?.length ?? 0);
}

/** Each fragment is smaller than `bytesMax`, or has one event. */
export function fragmentsOf(events: readonly WatchEvent[], bytesMax: number): readonly (readonly WatchEvent[])[] {
  const fragments: WatchEvent[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const event of events) {
    bytes += eventBytes(event);
    if (bytes >= bytesMax) {
      fragments.push([]);
      bytes = eventBytes(event);
    }
    fragments.at(-1)?.push(event);
  }
  return fragments;
}
