/**
 * @module
 * The metric families of `GET /metrics`. Nothing is collected between scrapes.
 */

import type { MetadataView } from "../../actors/ingress/metadata.ts";
import { type MemberHealth, memberFaults, type RoundTrip } from "../../actors/protocol/ingress-raft.ts";
import { type Alarm, alarmKinds } from "../../actors/protocol/status.ts";
import {
  type CounterCell,
  type HistogramName,
  histogramBounds,
  type SharedCounters,
} from "../../actors/runtime/shared-counters.ts";
import { decode } from "../../base/cbor/codec.ts";
import { decodeToken } from "../../kv/token.ts";
import type { GroupCounts } from "../cache/group.ts";
import type { NamedCounts } from "../cache/groups.ts";
import type { WatchCounts } from "../service/watch/hub.ts";
import { counter, type Family, gauge, histogramSamples, type Sample } from "./family.ts";
import { countedMethods, durationFamily, type Meter } from "./meter.ts";
import { repairFamily } from "./repairs.ts";
import { backupAgeMs } from "./status.ts";

export interface MetricSources {
  readonly counters: SharedCounters;
  readonly meter: Meter;
  readonly isLeader: boolean;
  readonly members: readonly MemberHealth[];
  readonly pendingRequests: number;
  readonly commandsInFlight: number;
  readonly connections: number;
  readonly stateBytes: number;
  readonly watches: WatchCounts;
  /** The metrics that other modules define. */
  readonly families: readonly Family[];
  readonly caches: readonly NamedCounts[];
}

const gaugeCells: readonly (readonly [name: string, cell: CounterCell, help: string])[] = [
  ["balsa_term", "term", "The current term"],
  ["balsa_leader_known", "leaderKnown", "1 while this node knows a leader"],
  ["balsa_commit_index", "commitIndex", "The last index known to be committed"],
  ["balsa_applied_index", "appliedIndex", "The last index applied to the state"],
  ["balsa_persisted_index", "persistedIndex", "The last index that is durable in this node's log"],
  ["balsa_last_log_index", "lastLogIndex", "The last index of this node's log"],
  ["balsa_snapshot_index", "snapshotIndex", "The last index that the newest snapshot includes"],
  ["balsa_revision", "revisionApplied", "The store revision applied here"],
  ["balsa_compacted_revision", "compactedRevision", "The oldest revision that can still be read"],
  ["balsa_history_bytes", "historyBytes", "Bytes that count against the history's limit: up to twice what is stored"],
  ["balsa_leases", "leases", "Leases, those of a single key among them"],
  ["balsa_idempotency_keys", "sessions", "Idempotency keys that are remembered"],
  ["balsa_idempotency_bytes", "idempotencyBytes", "Bytes that these keys and their outcomes take"],
  ["balsa_write_sessions", "writeSessions", "Write sessions that are remembered"],
  ["balsa_write_session_bytes", "writeSessionBytes", "Bytes that these sessions and the outcomes in them take"],
  ["balsa_log_bytes", "logBytes", "Bytes that the log takes, roughly"],
  ["balsa_disk_available_bytes", "diskAvailableBytes", "Bytes that the fullest disk of the data directory has left"],
  ["balsa_disk_reserve_bytes", "diskReserveBytes", "Bytes to be kept free there: with less, new data is rejected"],
  ["balsa_storage_full", "storageFull", "1 while the cluster rejects new data for lack of disk space"],
  ["balsa_state_hash_mismatch", "stateMismatches", "Members whose state is not this leader's, 0 on others"],
  ["balsa_clock_skew", "clockSkew", "1 while this leader expires no keys, because no majority agrees with its clock"],
  ["balsa_peer_queue_bytes", "peerQueueBytes", "Bytes that wait to be sent to peers"],
];

const counterCells: readonly (readonly [name: string, cell: CounterCell, help: string])[] = [
  ["balsa_elections_total", "elections", "Elections that this node stood for"],
  ["balsa_terms_total", "termsSeen", "Changes of the term that this node has seen"],
  ["balsa_log_syncs_total", "logSyncs", "Synced batches of the log"],
  ["balsa_log_entries_total", "logEntries", "Entries written to the log"],
  ["balsa_memory_reads_total", "memoryReads", "Gets of the node's own program that needed no request"],
];

const sharedHistograms: readonly (readonly [name: string, histogram: HistogramName, help: string])[] = [
  ["balsa_heartbeat_gap_seconds", "heartbeatGap", "Between two rounds of heartbeats while this node leads"],
  ["balsa_heartbeat_heard_gap_seconds", "heartbeatHeardGap", "Between two heartbeats heard from the leader"],
  ["balsa_log_sync_seconds", "logSync", "One synced batch of the log"],
  ["balsa_apply_lag_seconds", "applyLag", "From committed to applied, by batch"],
  ["balsa_apply_batch_seconds", "applyBatch", "Applying one batch to the state"],
];

const loops = ["ingress", "raft", "log", "store", "main"] as const;

const edges = [
  "ingress>raft",
  "raft>ingress",
  "raft>log",
  "log>raft",
  "raft>store",
  "store>raft",
  "store>ingress",
  "ingress>store",
] as const;

export function metricFamilies(sources: MetricSources): Family[] {
  return [
    ...sharedFamilies(sources),
    ...memberFamilies(sources.members),
    repairFamily(sources.counters),
    ...httpFamilies(sources),
    ...watchFamilies(sources),
    ...cacheFamilies(sources.caches),
    ...sources.families,
    ...processFamilies(),
  ];
}

function sharedFamilies({ counters, isLeader, stateBytes }: MetricSources): Family[] {
  const frames = edges.map((edge) => ({ labels: { edge }, value: counters.get(`${edge}:sent`) }));
  const depths = edges.map((edge) => ({
    labels: { edge },
    value: Math.max(0, counters.get(`${edge}:sent`) - counters.get(`${edge}:received`)),
  }));
  const ageMs = backupAgeMs(counters);
  return [
    ...gaugeCells.map(([name, cell, help]) => gauge(name, help, counters.get(cell))),
    ...counterCells.map(([name, cell, help]) => counter(name, help, counters.get(cell))),
    gauge(
      "balsa_backup_age_seconds",
      "Age of the newest scheduled backup of this node, +Inf while there is none; absent without a schedule",
      ageMs === undefined ? [] : (ageMs ?? Number.POSITIVE_INFINITY) / 1000,
    ),
    gauge("balsa_state_bytes", "Bytes that the state takes on disk, with its history", stateBytes),
    gauge("balsa_is_leader", "1 while this node leads", isLeader ? 1 : 0),
    counter("balsa_edge_frames_total", "Frames sent between two actors", frames),
    gauge("balsa_edge_depth_frames", "Frames between two actors", depths),
    ...sharedHistograms.map(([name, histogram, help]): Family => {
      return { name, help, type: "histogram", samples: sharedSamples(name, {}, counters, histogram) };
    }),
    loopFamily(counters),
  ];
}

function loopFamily(counters: SharedCounters): Family {
  const name = "balsa_event_loop_delay_seconds";
  const samples = loops.flatMap((actor) => sharedSamples(name, { actor }, counters, `loopDelay:${actor}`));
  return { name, help: "How late the event loop of an actor ran a timer", type: "histogram", samples };
}

function httpFamilies({ meter, pendingRequests, commandsInFlight, connections }: MetricSources): Family[] {
  const responses: Sample[] = [];
  for (const method of countedMethods) {
    for (const statusClass of [1, 2, 3, 4, 5] as const) {
      const value = meter.responsesOf(method, statusClass);
      if (value > 0) responses.push({ labels: { method, status: `${statusClass}xx` }, value });
    }
  }
  return [
    counter("balsa_http_requests_total", "Responses sent", responses),
    durationFamily("balsa_http_request_seconds", "From request headers to response", "kind", meter.durations),
    gauge("balsa_http_connections", "Open client connections", connections),
    gauge("balsa_pending_requests", "Requests that wait for a response", pendingRequests),
    gauge("balsa_commands_in_flight", "Commands proposed by this node and not known to be applied", commandsInFlight),
  ];
}

function watchFamilies({ watches }: MetricSources): Family[] {
  return [
    gauge("balsa_watchers", "Open watches", watches.watchers),
    counter("balsa_watch_events_total", "Events sent to watches", watches.events),
    counter("balsa_watch_lagged_total", "Watches ended because they lagged", watches.lagged),
    gauge("balsa_watch_backlog_bytes", "Unsent bytes of watch events", watches.backlogBytes),
  ];
}

function processFamilies(): Family[] {
  const { user, system } = process.cpuUsage();
  return [
    gauge("process_resident_memory_bytes", "Resident memory of the process", process.memoryUsage.rss()),
    gauge("balsa_ingress_heap_bytes", "Heap used by the ingress thread", process.memoryUsage().heapUsed),
    counter("process_cpu_seconds_total", "Processor time of the process, user and system", (user + system) / 1e6),
  ];
}

const sharedBoundsSeconds = histogramBounds.map((bound) => bound / 1e6);

function sharedSamples(
  name: string,
  labels: Readonly<Record<string, string>>,
  counters: SharedCounters,
  histogram: HistogramName,
): Sample[] {
  const { counts, sum } = counters.histogram(histogram);
  return histogramSamples(name, labels, sharedBoundsSeconds, counts, sum / 1e6);
}

const cacheCounters: readonly (readonly [name: string, count: keyof GroupCounts, help: string])[] = [
  ["balsa_cache_hits_total", "hits", "Client reads served from memory"],
  ["balsa_cache_misses_total", "misses", "Client reads not served from memory"],
  ["balsa_cache_loads_total", "loads", "Loads by the source of the group"],
  ["balsa_cache_deduplicated_loads_total", "deduplicatedLoads", "Reads that shared a load in flight"],
  ["balsa_cache_load_errors_total", "loadErrors", "Loads from the source that failed"],
  ["balsa_cache_peer_loads_total", "peerLoads", "Keys loaded from their owner"],
  ["balsa_cache_peer_errors_total", "peerErrors", "Keys whose owner did not respond, loaded from the source"],
  ["balsa_cache_evictions_total", "evictions", "Values evicted to free space"],
];

const cacheGauges: readonly (readonly [name: string, count: keyof GroupCounts, help: string])[] = [
  ["balsa_cache_entries", "entries", "Values in memory"],
  ["balsa_cache_bytes", "bytes", "Bytes of keys and values in memory"],
];

/** The cache metrics in `/metrics`: the counters of `GET /cache`, labelled by group. */
function cacheFamilies(groups: readonly NamedCounts[]): Family[] {
  return [...cacheCounters, ...cacheGauges].map(([name, count, help], position) => ({
    name,
    help,
    type: position < cacheCounters.length ? "counter" : "gauge",
    samples: groups.map((group) => ({ labels: { group: group.name }, value: group[count] })),
  }));
}

/** Only the leader has samples of alarms and lag. */
function memberFamilies(members: readonly MemberHealth[]): Family[] {
  const lag = (field: "lagEntries" | "lagBytes"): Sample[] =>
    members.map((member) => ({ labels: { member: member.id }, value: member[field] }));
  const voters = members.filter(({ isVoter }) => isVoter);
  const alarms = voters.flatMap(({ id, fault }) =>
    memberFaults.map((kind) => ({ labels: { member: id, kind: `voter-${kind}` }, value: kind === fault ? 1 : 0 })),
  );
  return [
    gauge("balsa_voter_alarm", "1 while this leader has an alarm of that kind for the voter", alarms),
    gauge("balsa_member_lag_entries", "Entries that this leader has applied and the member has not", lag("lagEntries")),
    gauge("balsa_member_lag_bytes", "Bytes of those entries, as far as this leader's log holds them", lag("lagBytes")),
  ];
}

export function alarmFamily(alarms: readonly Alarm[]): Family {
  const raised = new Set(alarms.map(({ kind }) => kind));
  const samples = alarmKinds.map((kind) => ({ labels: { kind }, value: raised.has(kind) ? 1 : 0 }));
  return gauge("balsa_alarm", "1 while the status of this node lists an alarm of that kind", samples);
}

export function roundTripFamily(roundTrips: readonly RoundTrip[]): Family {
  return gauge(
    "balsa_peer_round_trip_seconds",
    "How long the last ping to a connected peer took, or how long an outstanding one has taken",
    roundTrips.map(({ peer, ms }) => ({ labels: { peer }, value: ms / 1_000 })),
  );
}

/** The metric for the expiry of tokens. It names no token, because only admins may list them. */
export function tokenFamily(metadata: MetadataView): Family {
  const nowMs = Date.now();
  let nextMs = Number.POSITIVE_INFINITY;
  for (const { value } of metadata.list("tokens").values()) {
    const endsAtMs = decodeToken(value, { decode })?.endsAtMs ?? 0;
    if (endsAtMs > nowMs) nextMs = Math.min(nextMs, endsAtMs);
  }
  return gauge(
    "balsa_token_expiry_time_seconds",
    "When the next token expires, in seconds since 1970; absent if none will",
    Number.isFinite(nextMs) ? nextMs / 1_000 : [],
  );
}
