/**
 * @module
 * A voter's periodic backups. The destination's listing determines when the next is due, so voters that share one make
 * one backup per interval between them, and a restart neither skips nor adds one.
 */

import { sleep } from "../../../base/async/timer.ts";
import { messageOf } from "../../../base/errors/caught.ts";
import { BackupFile } from "../../../storage/backup/backup-file.ts";
import type { LogLine } from "../../options/options.ts";
import {
  compareProgress,
  formatBackupName,
  lateSuffix,
  type NamedBackup,
  rankBackups,
  tagOf,
} from "../decide/backup-name.ts";
import type { Lineage } from "../decide/instance.ts";
import type { CheckedBackups } from "./check-options.ts";
import { type Listing, listBackups, locationOf, writeMarker } from "./destination.ts";
import type { BackupStore } from "./options.ts";
import { expiredBackups, lateBackups } from "./retention.ts";

/** The instance's node, while it is a voter with a leader. */
export interface BackupVoter {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly lineage: Lineage | undefined;
  /** The ids of all voters. */
  readonly voters: readonly string[];
  /** Whether another instance is writing a backup. */
  readonly isPeerBackingUp: boolean;
  readonly term: () => number;
  /** Opens a linearizable backup at this node. */
  readonly request: (tokens: boolean, signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  readonly showNewest: (timeMs: number) => void;
}

export interface ScheduleDependencies {
  readonly name: string;
  readonly plan: CheckedBackups;
  readonly store: BackupStore;
  readonly voter: () => BackupVoter | null;
  readonly log: (level: LogLine["level"], message: string) => void;
  /** Called when `isBackingUp` changes. */
  readonly onChange: () => void;
}

/** The longest time between two listings, and the pause after a failure. */
const listMs = 60_000;
const checkMs = 250;
/** By how much each voter lets the one before it go first. Peers see `isBackingUp` within that time. */
const turnMs = 1_500;
/** How long a voter defers to another one's backup, which may go to another destination. */
const deferMsMax = 30 * 60_000;

export class Schedule {
  isBackingUp = false;
  readonly #dependencies: ScheduleDependencies;
  /** The latest periodic backup of the cluster, and its time, or when it was first listed if that is earlier. */
  #latest = { name: "", timeMs: 0 };
  #lastWritten = { name: "", timeMs: 0 };
  /** When this instance first found that a backup is due regardless of the interval. */
  #neededAtMs: number | null = null;
  readonly #reported = new Set<string>();
  /** The cluster ids in the headers of `Listing.older`. */
  readonly #clusterIds = new Map<string, string | null>();

  constructor(dependencies: ScheduleDependencies) {
    this.#dependencies = dependencies;
  }

  /** Resolves once the signal has aborted; never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { voter, store, log, plan } = this.#dependencies;
    while (!signal.aborted) {
      let pauseMs = checkMs;
      try {
        if (voter() !== null) pauseMs = await this.#step(signal);
      } catch (cause) {
        if (signal.aborted) return;
        log("error", `no backup could be made in ${locationOf(store)}: ${messageOf(cause)}`);
        pauseMs = Math.min(plan.everyMs, listMs);
      }
      await sleep(pauseMs, signal, { background: true });
    }
  }

  /** Returns the pause before the next step. */
  async #step(signal: AbortSignal): Promise<number> {
    const { name, store, voter: currentVoter } = this.#dependencies;
    // Read before the listing: a peer's backup is listed by the time that the peer stops showing it.
    const voter = currentVoter();
    const listing = await listBackups(store, name, signal);
    if (voter === null) return checkMs;
    await this.#reportOthers(listing, voter, signal);
    const own = rankBackups(listing.names).filter(({ clusterId }) => clusterId === voter.clusterId);
    const overdueMs = Date.now() - this.#dueAtMs(own, voter);
    if (overdueMs < 0) {
      await this.#prune(listing, voter, signal);
      return Math.min(-overdueMs, listMs);
    }
    if (voter.isPeerBackingUp && overdueMs < deferMsMax) return turnMs;
    await this.#backUp(voter, own[0], signal);
    await this.#prune(await listBackups(store, name, signal), currentVoter() ?? voter, signal);
    return checkMs;
  }

  #dueAtMs(own: readonly NamedBackup[], { nodeId, voters, showNewest }: BackupVoter): number {
    const turn = voters.toSorted().indexOf(nodeId);
    const latest = own.find(({ final }) => final === null);
    if (latest !== undefined && latest.name !== this.#latest.name)
      this.#latest = { name: latest.name, timeMs: Math.min(latest.timeMs, Date.now()) };
    if (latest !== undefined) showNewest(this.#latest.timeMs);
    // A final backup claims that its node has stopped. It can go only once a periodic one holds as much.
    const final = own.find((backup) => backup.final?.node === tagOf(nodeId));
    if (latest === undefined || (final !== undefined && compareProgress(final, latest) > 0)) {
      this.#neededAtMs ??= Date.now();
      return this.#neededAtMs + turn * turnMs;
    }
    this.#neededAtMs = null;
    const delayMs = latest.name === this.#lastWritten.name ? 0 : (turn + 1) * turnMs;
    // Without writes, a new backup does not outrank one whose time is in the future.
    const timeMs = Math.max(this.#latest.timeMs, Math.min(this.#lastWritten.timeMs, Date.now()));
    return timeMs + this.#dependencies.plan.everyMs + delayMs;
  }

  async #backUp(voter: BackupVoter, listed: NamedBackup | undefined, signal: AbortSignal): Promise<void> {
    const { name, plan, store, log } = this.#dependencies;
    const { clusterId, lineage = { line: 0, generation: 0 } } = voter;
    // An instance that has followed one of release 0.3 has no lineage of its own.
    const { line, generation } = listed !== undefined && listed.generation > lineage.generation ? listed : lineage;
    this.#show(true);
    let chunks: AsyncIterator<Uint8Array> | undefined;
    try {
      const [term, timeMs] = [voter.term(), Date.now()];
      chunks = (await voter.request(plan.tokens, signal))[Symbol.asyncIterator]();
      const { index, revision, all } = await withHeader(chunks);
      // A linearizable backup ends in its leader's term. After an election, the next step tries again.
      if (voter.term() !== term) return;
      const file = formatBackupName(name, { line, generation, clusterId, term, index, timeMs, final: null });
      await store.write(file, all, signal);
      this.#lastWritten = { name: file, timeMs };
      log("info", `a backup of revision ${revision} was written to ${locationOf(store)} as ${file}`);
    } finally {
      this.#show(false);
      await chunks?.return?.();
    }
  }

  #show(isBackingUp: boolean): void {
    this.isBackingUp = isBackingUp;
    this.#dependencies.onChange();
  }

  async #prune({ names, older }: Listing, voter: BackupVoter, signal: AbortSignal): Promise<void> {
    const { store, plan } = this.#dependencies;
    const { clusterId, lineage, nodeId, voters } = voter;
    const ownOlder: string[] = [];
    for (const file of older) if ((await this.#clusterIdOf(file, signal)) === clusterId) ownOlder.push(file);
    const pruner = { clusterId, lineage, node: tagOf(nodeId), voters: voters.map(tagOf), keep: plan.keep };
    for (const file of expiredBackups(names, ownOlder, pruner)) await store.delete(file, signal);
  }

  /** Null if the file cannot be read. It is then kept. */
  async #clusterIdOf(name: string, signal: AbortSignal): Promise<string | null> {
    if (!this.#clusterIds.has(name)) {
      const read = (): AsyncIterable<Uint8Array> => this.#dependencies.store.read(name, signal);
      const file = await BackupFile.open({ name, read }).catch(() => null);
      await file?.close();
      this.#clusterIds.set(name, file?.header.clusterId ?? null);
    }
    return this.#clusterIds.get(name) ?? null;
  }

  /** Logs, once each, the backups that came too late, and a cluster whose backups outrank this one's. */
  async #reportOthers({ names }: Listing, { clusterId, lineage }: BackupVoter, signal: AbortSignal): Promise<void> {
    const { store, log } = this.#dependencies;
    const report = (key: string, message: string): void => {
      if (!this.#reported.has(key)) log("error", message);
      this.#reported.add(key);
    };
    for (const file of lateBackups(names, lineage)) {
      report(
        file,
        `the backup ${file} arrived in ${locationOf(store)} after this cluster was founded, and may have writes that ` +
          "it lacks. It is never pruned. Compare it with `balsa snapshot restore FILE --into URL --prefix late/`",
      );
      if (!names.includes(file + lateSuffix)) await writeMarker(store, file + lateSuffix, signal);
    }
    const ranked = rankBackups(names);
    const generation = ranked.find((each) => each.clusterId === clusterId)?.generation ?? lineage?.generation ?? 0;
    const later = ranked.find((each) => each.generation > generation);
    if (later === undefined) return;
    report(
      later.clusterId,
      `${locationOf(store)} holds backups of a later cluster with this name, such as ${later.name}. A restore would ` +
        "prefer them to this cluster's. Remove them, or give each cluster its own name or destination",
    );
  }
}

/** Reads the header. `all` then yields the whole backup. */
async function withHeader(
  chunks: AsyncIterator<Uint8Array>,
): Promise<{ readonly index: number; readonly revision: number; readonly all: AsyncIterable<Uint8Array> }> {
  const taken: Uint8Array[] = [];
  async function* rest(onChunk?: (chunk: Uint8Array) => void): AsyncGenerator<Uint8Array> {
    for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) {
      onChunk?.(next.value);
      yield next.value;
    }
  }
  const file = await BackupFile.open({ name: "the backup", read: () => rest((chunk) => taken.push(chunk)) });
  await file.close();
  async function* all(): AsyncGenerator<Uint8Array> {
    yield* taken;
    yield* rest();
  }
  return { index: file.header.appliedIndex, revision: file.header.revision, all: all() };
}
