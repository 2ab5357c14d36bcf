/**
 * @module
 * Serves the program's repeated gets from memory, while its node is the cluster's only member.
 *
 * They are linearizable for three reasons:
 *
 * 1. Only this node's store can show a write. Raft clears `aloneFromIndex` before it sends anything to another member.
 *    A cache starts once that index is applied, which covers all that former members have, and ends with the value.
 * 2. The store enters a batch's keys in `keyRevisions`, and raises `revisionEntered`, before a reader can see the batch.
 *    Every change is such a batch: a deleted range, the end of a lease, a queue's take. Only a node with other members
 *    installs a snapshot, and a restore starts another node.
 * 3. One thing happens without a batch: a key becomes overdue. So a hit checks the clock.
 *
 * All clients of a port have the node's own credentials. Still, a cache also ends with any change of tokens.
 */

import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import { importedNow } from "../../base/async/clock.ts";
import type { KeyState, ReadCache } from "../../client/transport/read-cache.ts";
import { parseKeyPath } from "../../server/http/keys/key.ts";
import { hashOfKey } from "../../storage/state/cache/key-hash.ts";
import { KeyRevisions } from "../../storage/state/cache/key-revisions.ts";

interface Entry {
  /** The key's, from the first search on. Most entries that a put adds are never read. */
  hash: number | undefined;
  /** The latest revision at which the key is known to have had this state. */
  revision: number;
  /** As Latin-1, because a string is immutable and retains no pool of buffers. Undefined for a missing key. */
  readonly value: string | undefined;
  readonly modRevision: number;
  readonly expiresAt: number | undefined;
}

/** Two generations and the table's 1 MiB stay below 10 MiB. */
const generationBytesMax = 4 * 1024 * 1024;
/** One value must not displace hundreds. */
const valueBytesMax = 64 * 1024;
const entryOverheadBytes = 256;

/** The caches of a node, one after the other. */
export class ReadCaches {
  readonly #counters: SharedCounters;
  readonly #clusterId: string;
  #latest: RecentReads | undefined;

  constructor(counters: SharedCounters, clusterId: string) {
    this.#counters = counters;
    this.#clusterId = clusterId;
  }

  /** Undefined unless the node is alone, and has applied all that it had by then. */
  current(): ReadCache | undefined {
    if (this.#latest?.hasEnded() === false) return this.#latest;
    const aloneFromIndex = this.#counters.get("aloneFromIndex");
    const mayStart = aloneFromIndex !== 0 && this.#counters.get("appliedIndex") >= aloneFromIndex;
    this.#latest = mayStart ? new RecentReads(this.#counters, this.#clusterId, aloneFromIndex) : undefined;
    return this.#latest;
  }
}

class RecentReads implements ReadCache {
  readonly clusterId: string;
  readonly #counters: SharedCounters;
  readonly #keyRevisions: KeyRevisions;
  readonly #aloneFromIndex: number;
  readonly #metadataIndex: number;
  /** The table may lack the changes up to this revision. */
  readonly #startRevision: number;
  readonly #entries = new Generations();

  constructor(counters: SharedCounters, clusterId: string, aloneFromIndex: number) {
    this.clusterId = clusterId;
    this.#counters = counters;
    this.#keyRevisions = new KeyRevisions(counters.keyRevisions);
    this.#aloneFromIndex = aloneFromIndex;
    this.#metadataIndex = counters.get("metadataIndex");
    this.#startRevision = counters.get("revisionApplied");
  }

  hasEnded(): boolean {
    const counters = this.#counters;
    return (
      counters.get("aloneFromIndex") !== this.#aloneFromIndex || counters.get("metadataIndex") !== this.#metadataIndex
    );
  }

  find(path: string, seenRevision: number): KeyState | undefined {
    const entry = this.#entries.get(path);
    if (entry === undefined || !isLive(entry)) return undefined;
    entry.hash ??= hashOfKey(parseKeyPath(path, Number.POSITIVE_INFINITY));
    // The order matters. The table covers a revision that was read before it, unless the cache has ended by then.
    const revision = this.#counters.get("revisionApplied");
    if (this.#keyRevisions.mayHaveChangedAfter(entry.hash, entry.revision)) return undefined;
    // During a batch's write, another reader may have seen its revision, and revisions never go back.
    if (revision < Math.max(this.#counters.get("revisionEntered"), seenRevision, entry.revision)) return undefined;
    if (this.hasEnded()) return undefined;
    entry.revision = revision;
    this.#counters.add("memoryReads", 1);
    return { revision, record: recordOf(entry) };
  }

  add(path: string, { revision, record }: KeyState): void {
    // A write that is repeated under an idempotency key returns its first revision, however old that is.
    if (revision < this.#startRevision) return;
    if (record !== undefined && record.value.length > valueBytesMax) return;
    this.#entries.set(path, {
      hash: undefined,
      revision,
      value: record && latin1Of(record.value),
      modRevision: record?.modRevision ?? 0,
      expiresAt: record?.expires?.getTime(),
    });
  }
}

/** Drops the entries that were not used for a generation. `lru-cache` would add to the start of every node. */
class Generations {
  #young = new Map<string, Entry>();
  #old = new Map<string, Entry>();
  #youngBytes = 0;

  get(path: string): Entry | undefined {
    const young = this.#young.get(path);
    if (young !== undefined) return young;
    const old = this.#old.get(path);
    if (old !== undefined) this.set(path, old);
    return old;
  }

  set(path: string, entry: Entry): void {
    const replaced = this.#young.get(path);
    this.#youngBytes += bytesOfEntry(entry, path) - (replaced === undefined ? 0 : bytesOfEntry(replaced, path));
    this.#young.set(path, entry);
    if (this.#youngBytes > generationBytesMax) [this.#old, this.#young, this.#youngBytes] = [this.#young, new Map(), 0];
  }
}

/** By the clock of the node's threads, which a test's fake timers do not move. False if that clock is unknown. */
function isLive({ expiresAt }: Entry): boolean {
  return expiresAt === undefined || importedNow() < expiresAt;
}

function recordOf({ value, modRevision, expiresAt }: Entry): KeyState["record"] {
  if (value === undefined) return undefined;
  const bytes = Buffer.from(value, "latin1");
  return expiresAt === undefined
    ? { value: bytes, modRevision }
    : { value: bytes, modRevision, expires: new Date(expiresAt) };
}

function latin1Of({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}

/** V8 may store a path with two bytes for each character. */
function bytesOfEntry({ value = "" }: Entry, path: string): number {
  return entryOverheadBytes + 2 * path.length + value.length;
}
