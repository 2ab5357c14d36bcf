/**
 * @module
 * The cache metrics in `/metrics`: the counters of `GET /cache`, labelled by group.
 */

import type { GroupCounts } from "../cache/group.ts";
import type { NamedCounts } from "../cache/groups.ts";
import type { Family } from "./family.ts";

const counters: readonly (readonly [name: string, count: keyof GroupCounts, help: string])[] = [
  ["balsa_cache_hits_total", "hits", "Client reads served from memory"],
  ["balsa_cache_misses_total", "misses", "Client reads not served from memory"],
  ["balsa_cache_loads_total", "loads", "Loads by the source of the group"],
  ["balsa_cache_deduplicated_loads_total", "deduplicatedLoads", "Reads that shared a load in flight"],
  ["balsa_cache_load_errors_total", "loadErrors", "Loads from the source that failed"],
  ["balsa_cache_peer_loads_total", "peerLoads", "Keys loaded from their owner"],
  ["balsa_cache_peer_errors_total", "peerErrors", "Keys whose owner did not respond, loaded from the source"],
  ["balsa_cache_evictions_total", "evictions", "Values evicted to free space"],
];

const gauges: readonly (readonly [name: string, count: keyof GroupCounts, help: string])[] = [
  ["balsa_cache_entries", "entries", "Values in memory"],
  ["balsa_cache_bytes", "bytes", "Bytes of keys and values in memory"],
];

export function cacheFamilies(groups: () => readonly NamedCounts[]): Family[] {
  return [...counters, ...gauges].map(([name, count, help], position) => ({
    name,
    help,
    type: position < counters.length ? "counter" : "gauge",
    collect: () => groups().map((group) => ({ labels: { group: group.name }, value: group[count] })),
  }));
}
