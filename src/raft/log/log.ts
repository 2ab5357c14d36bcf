/**
 * @module
 * The core's view of the log: the terms of all entries, the newest entries, and the progress pointers.
 *
 * Order of the pointers: startIndex ≤ applied ≤ emitted ≤ min(commit, persisted), commit ≤ last, persisted ≤ written ≤
 * last. `written` and `persisted` go back with `last` when a tail is overwritten; the others never do.
 */

import { assert, itemAt } from "../assert.ts";
import type { RaftBoot } from "../options.ts";
import type { ClusterTime, ConfigurationEntry, Entry, EntryId, LogIndex, SnapshotMetadata } from "../types.ts";
import { addWeight, compactWeight, createWeight, type LogWeight, truncateWeight } from "./log-weight.ts";
import { addTerm, compactTerms, lastTermOf, type TermRuns, termAt, truncateTerms } from "./term-runs.ts";

export interface RaftLog extends TermRuns {
  /** Cluster time of the last entry. */
  lastTime: ClusterTime;
  /** The newest entries, [tailBase, lastIndex]. Those before `tailFirst` are dropped but not yet released. */
  tail: Entry[];
  tailBase: LogIndex;
  tailFirst: LogIndex;
  /** The size of the entries from `tailFirst` on. */
  tailBytes: number;
  /** The size of the dropped entries that are still in `tail`. */
  droppedBytes: number;
  /** The last index sent to the disk. */
  writtenIndex: LogIndex;
  /** The last index that is durable on this node. */
  persistedIndex: LogIndex;
  commitIndex: LogIndex;
  /** The last index passed to the state machine. */
  emittedIndex: LogIndex;
  appliedIndex: LogIndex;
  /**
   * Membership changes that this process has seen in the log, ascending: all above `appliedIndex`, maybe some below.
   */
  changes: ConfigurationEntry[];
  readonly weight: LogWeight;
  /** The added cost of replaying entries that change many keys, as far as this process has applied them. */
  readonly changeCosts: LogWeight;
}

/** The approximate size of an entry without its command. */
const entryOverheadBytes = 32;
const configurationBytes = 512;
/** Dropped entries are released in blocks, so that dropping a small one costs nothing. */
const droppedBytesMax = 64 * 1024;
/**
 * Replicated entries kept in case a member turns out to lag. More would live long enough to need full garbage
 * collections.
 */
const unneededBytesMax = 128 * 1024;

export function createLog(boot: RaftBoot): RaftLog {
  const { snapshot, logStart, lastIndex, appliedIndex } = boot;
  assert(logStart.index <= appliedIndex && appliedIndex <= lastIndex, "what is applied is in the log");
  assert(snapshot.lastIncludedIndex <= lastIndex, "the log reaches as far as the snapshot");
  return {
    startIndex: logStart.index,
    startTerm: logStart.term,
    runs: boot.termRuns.slice(),
    lastIndex,
    lastTime: boot.lastTime,
    tail: [],
    tailBase: lastIndex + 1,
    tailFirst: lastIndex + 1,
    tailBytes: 0,
    droppedBytes: 0,
    writtenIndex: lastIndex,
    persistedIndex: lastIndex,
    commitIndex: Math.max(appliedIndex, snapshot.lastIncludedIndex),
    emittedIndex: appliedIndex,
    appliedIndex,
    changes: [],
    weight: createWeight(logStart.index, lastIndex, boot.logBytes ?? 0),
    changeCosts: createWeight(appliedIndex, appliedIndex, 0),
  };
}

export function entryBytes(entry: Entry): number {
  switch (entry.kind) {
    case "command":
      return entryOverheadBytes + entry.command.length;
    case "noop":
      return entryOverheadBytes;
    case "configuration":
      return configurationBytes;
  }
}

export function lastEntryId(log: RaftLog): EntryId {
  return { term: lastTermOf(log), index: log.lastIndex };
}

/** The last entry that this node knows to be committed; the entry before the log if the log has none. */
export function committedEntryId(log: RaftLog): EntryId {
  const term = termAt(log, log.commitIndex);
  assert(term !== null, "what is committed is in the log, or just before it");
  return { term, index: log.commitIndex };
}

/**
 * Whether the entry is a leave noop: one that a removed leader appends before it steps down, as opposed to the first
 * entry of a term. The previous entry must be in the log. A leave noop only follows an applied change, so all changes
 * before it are committed.
 */
export function isLeaveNoop(log: RaftLog, { kind, term, index }: Entry): boolean {
  return kind === "noop" && termAt(log, index - 1) === term;
}

/**
 * The last index that may be applied: committed, and durable on this node, so the state never gets ahead of its log.
 */
export function appliableIndex(log: RaftLog): LogIndex {
  return Math.min(log.commitIndex, log.persistedIndex);
}

export function appendToLog(log: RaftLog, entry: Entry): void {
  addTerm(log, entry);
  log.tail.push(entry);
  const bytes = entryBytes(entry);
  log.tailBytes += bytes;
  addWeight(log.weight, entry.index, bytes);
  log.lastTime = entry.time;
  if (entry.kind === "configuration") recordChanges(log, [entry]);
}

/** Sorts, because the boot scan reports its changes after newer ones may have been appended. */
export function recordChanges(log: RaftLog, changes: readonly ConfigurationEntry[]): void {
  log.changes = [...log.changes, ...changes].filter(({ index }) => index > log.appliedIndex);
  log.changes.sort((one, other) => one.index - other.index);
}

/** Drops the entries from `index` on. The caller appends new entries at once, which sets `lastTime`. */
export function truncateLog(log: RaftLog, index: LogIndex): void {
  assert(index > log.commitIndex, "a committed entry is never overwritten (§5.4)");
  while (log.tail.length > 0 && log.lastIndex >= index) {
    const dropped = itemAt(log.tail, log.tail.length - 1);
    if (dropped.index >= log.tailFirst) log.tailBytes -= entryBytes(dropped);
    else log.droppedBytes -= entryBytes(dropped);
    log.tail.pop();
    log.lastIndex -= 1;
  }
  truncateTerms(log, index);
  truncateWeight(log.weight, index);
  if (log.tailFirst >= index) {
    log.tail = [];
    log.tailBase = index;
    log.tailFirst = index;
    log.droppedBytes = 0;
  }
  log.writtenIndex = Math.min(log.writtenIndex, index - 1);
  log.persistedIndex = Math.min(log.persistedIndex, index - 1);
  log.changes = log.changes.filter((change) => change.index < index);
}

/** Returns in-memory entries of [from, to): at least one, and as many as fit in `bytesMax`. */
export function sliceLog(log: RaftLog, from: LogIndex, to: LogIndex, bytesMax: number): Entry[] {
  assert(log.tailFirst <= from && from < to && to <= log.lastIndex + 1, "the slice lies in the tail");
  const first = from - log.tailBase;
  const end = to - log.tailBase;
  let bytes = entryBytes(itemAt(log.tail, first));
  let next = first + 1;
  while (next < end) {
    bytes += entryBytes(itemAt(log.tail, next));
    if (bytes > bytesMax) break;
    next += 1;
  }
  return log.tail.slice(first, next);
}

export function measureEntries(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  return bytes;
}

/**
 * Keeps the tail within its limit. Entries that are not durable must stay. Entries not yet passed to the state machine
 * stay up to twice the limit; beyond that they are read back from disk. No peer needs the entries up to
 * `replicatedIndex`, so they are dropped well before the limit.
 */
export function trimTail(log: RaftLog, tailBytesMax: number, replicatedIndex: LogIndex = 0): void {
  const emittedDurable = Math.min(log.emittedIndex, log.persistedIndex);
  const unneeded = Math.min(emittedDurable, replicatedIndex);
  while (log.tailBytes > unneededBytesMax && log.tailFirst <= unneeded) dropFirst(log);
  while (log.tailBytes > tailBytesMax) {
    const droppable = log.tailBytes > 2 * tailBytesMax ? log.persistedIndex : emittedDurable;
    if (log.tailFirst > droppable) break;
    dropFirst(log);
  }
  releaseDropped(log);
}

/** Drops the entries up to and including `index`, which a durable snapshot covers (§7). */
export function compactLog(log: RaftLog, index: LogIndex): void {
  compactTerms(log, index);
  compactWeight(log.weight, index);
  compactWeight(log.changeCosts, index);
  while (log.tailFirst <= index && log.tailFirst <= log.lastIndex) dropFirst(log);
  releaseDropped(log);
}

/** Replaces the entire log with the snapshot (Figure 13, InstallSnapshot RPC, receiver 7). */
export function resetLog(log: RaftLog, snapshot: SnapshotMetadata): void {
  const { lastIncludedIndex, lastIncludedTerm, lastIncludedTime } = snapshot;
  Object.assign(log, {
    startIndex: lastIncludedIndex,
    startTerm: lastIncludedTerm,
    runs: [],
    lastIndex: lastIncludedIndex,
    lastTime: lastIncludedTime,
    tail: [],
    tailBase: lastIncludedIndex + 1,
    tailFirst: lastIncludedIndex + 1,
    tailBytes: 0,
    droppedBytes: 0,
    writtenIndex: lastIncludedIndex,
    persistedIndex: lastIncludedIndex,
    commitIndex: lastIncludedIndex,
    emittedIndex: lastIncludedIndex,
    appliedIndex: lastIncludedIndex,
    changes: [],
    weight: createWeight(lastIncludedIndex, lastIncludedIndex, 0),
    changeCosts: createWeight(lastIncludedIndex, lastIncludedIndex, 0),
  } satisfies RaftLog);
}

function dropFirst(log: RaftLog): void {
  const bytes = entryBytes(itemAt(log.tail, log.tailFirst - log.tailBase));
  log.tailBytes -= bytes;
  log.droppedBytes += bytes;
  log.tailFirst += 1;
}

function releaseDropped(log: RaftLog): void {
  if (log.droppedBytes < droppedBytesMax) return;
  log.tail.splice(0, log.tailFirst - log.tailBase);
  log.tailBase = log.tailFirst;
  log.droppedBytes = 0;
}
