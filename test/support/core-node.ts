/**
 * @module
 * One core, with a disk that survives it and a state machine that lists what it applied. Every write, read and apply is
 * a call, so that a test decides their order.
 */

import { defaults as nodeDefaults, raftOptions } from "../../src/cluster/options/defaults.ts";
import { collect } from "../../src/raft/collect.ts";
import type { Append, Effects, PeerRecordsWrite, ReadEntries, ReadGrant } from "../../src/raft/effect.ts";
import type { Input } from "../../src/raft/input.ts";
import { applyChange } from "../../src/raft/members/configuration.ts";
import type { RaftOptions } from "../../src/raft/options.ts";
import type { PeerRecords } from "../../src/raft/rollback/record.ts";
import { createRaft } from "../../src/raft/start.ts";
import type { RaftState } from "../../src/raft/state.ts";
import { step } from "../../src/raft/step.ts";
import {
  type Configuration,
  type Entry,
  emptyConfiguration,
  type HardState,
  type Member,
  type NodeId,
  type SnapshotMetadata,
  type TermRun,
} from "../../src/raft/types.ts";
import { nextStart } from "../../src/storage/directory/peer-record-file.ts";
import { clusterVersionMax, clusterVersionMin } from "../../src/storage/format/cluster-version.ts";

export const noSnapshot: SnapshotMetadata = {
  lastIncludedIndex: 0,
  lastIncludedTerm: 0,
  lastIncludedTime: 0,
  configuration: emptyConfiguration,
};

/** The committed position of a newly bootstrapped node. */
export const noneCommitted = { index: 0, term: 0 } as const;

export function memberOf(id: NodeId, standing: Member["standing"] = "voter"): Member {
  return { httpAddr: `${id}:80`, raftAddr: `${id}:90`, incarnation: id, standing };
}

/** Voters and permanent learners, at the cluster version that this release reaches. */
export function configurationOf(voters: readonly NodeId[], learners: readonly NodeId[] = []): Configuration {
  return { ...version1ConfigurationOf(voters, learners), level: clusterVersionMax };
}

/** Like `configurationOf`, before any leader has raised the cluster version. */
export function version1ConfigurationOf(voters: readonly NodeId[], learners: readonly NodeId[] = []): Configuration {
  const members: Record<NodeId, Member> = {};
  for (const id of voters) members[id] = memberOf(id);
  for (const id of learners) members[id] = memberOf(id, "learner");
  return { ...emptyConfiguration, voters: [...voters].sort(), learners: [...learners].sort(), members };
}

/** For tests of compaction: a snapshot leaves none of its entries in the log, not even for members that lag. */
export const compactsAll = { trailingEntries: 0, laggardBytesMax: 0 } as const;

/** The production options, with limits low enough for tests to reach. */
export function optionsOf(id: NodeId, changes: Partial<RaftOptions> = {}): RaftOptions {
  // Nodes that draw the same timeouts would split every vote.
  const seed = Array.from(id).reduce((sum, letter) => sum * 31 + letter.charCodeAt(0), 7 + 7919 * (changes.seed ?? 0));
  const defaults: RaftOptions = {
    ...raftOptions(id, seed, { ...nodeDefaults, leaseReads: false }),
    // A node that reads less stands for an old release, which accepts any peer.
    clusterVersionMin: (changes.clusterVersionMax ?? clusterVersionMax) < clusterVersionMin ? 1 : clusterVersionMin,
    inflightMessagesMax: 64,
    inflightBytesMax: 1 << 20,
    appendBytesMax: 1 << 16,
    uncommittedBytesMax: 1 << 24,
    applyingBytesMax: 1 << 20,
    unappliedBytesMax: 1 << 24,
    tailBytesMax: 1 << 20,
    pendingReadsMax: 1000,
  };
  const idleHeartbeatTicks = changes.heartbeatTicks ?? defaults.idleHeartbeatTicks;
  return { ...defaults, idleHeartbeatTicks, ...changes, seed };
}

/** What survives the process of a node. */
export interface CoreDisk {
  hardState: HardState;
  startIndex: number;
  startTerm: number;
  startTime: number;
  entries: Entry[];
  snapshot: SnapshotMetadata;
  /** Every applied entry, in order: the state machine is a list. */
  applied: Entry[];
  appliedIndex: number;
  configuration: Configuration;
  /** The stored peer records; null before the first start. If omitted, none are stored. */
  witness?: PeerRecords | null;
}

export interface Propositions {
  readonly accepted: { readonly proposalId: number; readonly term: number }[];
  readonly refused: { readonly proposalId: number; readonly reason: string }[];
}

/** One node: its core, and its owner's work in flight. */
export class CoreNode {
  readonly id: NodeId;
  /** The options of the current process. A test may change them to restart as another release. */
  options: RaftOptions;
  disk: CoreDisk;
  state: RaftState;
  appends: Append[] = [];
  applying: Entry[] = [];
  reads: ReadEntries[] = [];
  installing: SnapshotMetadata | null = null;
  /** The state that a snapshot stands for. */
  stateOf: (snapshot: SnapshotMetadata) => readonly Entry[] = () => [];
  /** False: an install stays pending until the test calls `install`. */
  installs = true;
  /** False: the state machine is stalled. */
  executes = true;
  /** The write after which the log is reset to the snapshot being installed. */
  #resetAfter = 0;
  #isLogReset = false;
  granted: ReadGrant[] = [];
  readsRejected: number[] = [];
  proposals: Propositions = { accepted: [], refused: [] };
  alive = true;
  #boots = 0;
  /** The number of the unacknowledged write of peer records. 0: none. */
  #remembered = 0;
  readonly #founding: Configuration;

  constructor(options: RaftOptions, configuration: Configuration) {
    this.id = options.id;
    this.options = options;
    this.#founding = configuration;
    this.disk = {
      hardState: { currentTerm: 0, votedFor: null },
      startIndex: 0,
      startTerm: 0,
      startTime: 0,
      entries: [],
      snapshot: noSnapshot,
      applied: [],
      appliedIndex: 0,
      configuration,
    };
    this.state = this.#boot();
  }

  /** Crashes the process. Of the writes in flight, the first `writesKept` appends reach the disk. */
  crash(writesKept = 0): void {
    this.alive = false;
    for (const append of this.appends.slice(0, writesKept)) this.#write(append);
  }

  /** A new process on the same disk; its state may have to be rebuilt from the snapshot on. */
  restart({ rebuilt }: { readonly rebuilt: boolean } = { rebuilt: false }): void {
    const { snapshot, startIndex, appliedIndex } = this.disk;
    if (appliedIndex < startIndex) this.#replaceState(snapshot, this.stateOf(snapshot));
    if (rebuilt) this.#rebuild();
    Object.assign(this, { appends: [], applying: [], reads: [], installing: null, alive: true });
    this.#remembered = 0;
    this.state = this.#boot();
  }

  step(input: Input): void {
    step(this.state, input);
  }

  /** Collects the core's effects, queues the owner's work, and returns the effects to send. */
  collect(): Effects {
    const effects = collect(this.state);
    if (effects.append !== null) this.appends.push(effects.append);
    this.applying.push(...effects.apply);
    this.reads.push(...effects.readEntries);
    this.granted.push(...effects.readsGranted);
    this.readsRejected.push(...effects.readsRejected);
    this.proposals.accepted.push(...effects.proposalsAccepted);
    this.proposals.refused.push(...effects.proposalsRejected);
    if (effects.installSnapshot !== null) {
      this.installing = effects.installSnapshot;
      this.#resetAfter = this.state.writes.lastWriteId;
      this.#isLogReset = false;
    }
    if (effects.compactTo !== null) this.#compact(effects.compactTo);
    if (effects.savePeerRecords !== null) this.#remember(effects.savePeerRecords);
    return effects;
  }

  /** The oldest write becomes durable; false when there is none. */
  persist(): boolean {
    const append = this.appends.shift();
    if (append === undefined) return false;
    this.#write(append);
    const { writeId, term, lastIndex } = append;
    this.step({ kind: "persisted", writeId, term, lastIndex });
    return true;
  }

  /** Makes the pending peer records durable; false when there are none. */
  persistPeerRecords(): boolean {
    const id = this.#remembered;
    this.#remembered = 0;
    if (id > 0) this.step({ kind: "peerRecordsSaved", id });
    return id > 0;
  }

  /** Applies all entries sent to the state machine; false when there are none. */
  apply(): boolean {
    const last = this.applying.at(-1);
    if (last === undefined || !this.executes) return false;
    for (const entry of this.applying) {
      this.disk.applied.push(entry);
      this.disk.appliedIndex = entry.index;
      if (entry.kind === "configuration") this.disk.configuration = applyChange(this.disk.configuration, entry.change);
    }
    this.applying = [];
    this.step({ kind: "applied", index: last.index });
    return true;
  }

  /** Completes the oldest log read; false when there is none. */
  read(): boolean {
    const request = this.reads.shift();
    if (request === undefined) return false;
    const first = request.from - this.disk.startIndex - 1;
    const entries = first < 0 ? [] : this.disk.entries.slice(first, request.to - this.disk.startIndex - 1);
    this.step({ kind: "entriesRead", from: request.from, entries });
    return true;
  }

  /** Makes a snapshot of what is applied. */
  snapshot(): SnapshotMetadata {
    const last = this.disk.applied.at(-1);
    const snapshot: SnapshotMetadata = {
      lastIncludedIndex: this.disk.appliedIndex,
      lastIncludedTerm: last?.term ?? 0,
      lastIncludedTime: last?.time ?? 0,
      configuration: this.disk.configuration,
    };
    this.disk.snapshot = snapshot;
    this.step({ kind: "snapshotTaken", snapshot });
    return snapshot;
  }

  /** The pending snapshot replaces the log and the state; false when there is none. */
  install(): boolean {
    const snapshot = this.installing;
    if (snapshot === null || !this.installs || this.appends.some(({ writeId }) => writeId <= this.#resetAfter))
      return false;
    this.#resetLog(snapshot);
    this.installing = null;
    this.applying = [];
    this.#replaceState(snapshot, this.stateOf(snapshot));
    this.step({ kind: "snapshotInstalled", snapshot });
    return true;
  }

  /** Index and term of every entry on disk, as `term@index`. */
  get log(): string[] {
    return this.disk.entries.map(({ term, index }) => `${term}@${index}`);
  }

  /** The commands that were executed, as text. */
  get commands(): string[] {
    return this.disk.applied.flatMap((entry) => (entry.kind === "command" ? [textOf(entry.command)] : []));
  }

  #rebuild(): void {
    const { disk } = this;
    const { lastIncludedIndex, configuration } = disk.snapshot;
    disk.applied = disk.applied.filter(({ index }) => index <= lastIncludedIndex);
    disk.appliedIndex = lastIncludedIndex;
    disk.configuration = lastIncludedIndex === 0 ? this.#founding : configuration;
  }

  #write({ writeId, term, lastIndex, entries, hardState }: Append): void {
    const { disk, installing } = this;
    if (installing !== null && writeId > this.#resetAfter) this.#resetLog(installing);
    if (hardState !== null) disk.hardState = hardState;
    const first = entries[0];
    if (first !== undefined) {
      disk.entries.length = first.index - disk.startIndex - 1;
      disk.entries.push(...entries);
    }
    const last = disk.entries.at(-1) ?? { index: disk.startIndex, term: disk.startTerm };
    if (last.index === lastIndex && last.term === term) return;
    throw new Error(`the log ends at ${last.term}@${last.index}, the core says ${term}@${lastIndex}`);
  }

  #resetLog(snapshot: SnapshotMetadata): void {
    if (this.#isLogReset) return;
    this.#isLogReset = true;
    Object.assign(this.disk, {
      startIndex: snapshot.lastIncludedIndex,
      startTerm: snapshot.lastIncludedTerm,
      startTime: snapshot.lastIncludedTime,
      entries: [],
      snapshot,
    } satisfies Partial<CoreDisk>);
  }

  #replaceState({ lastIncludedIndex, configuration }: SnapshotMetadata, applied: readonly Entry[]): void {
    Object.assign(this.disk, {
      applied: [...applied],
      appliedIndex: lastIncludedIndex,
      configuration,
    } satisfies Partial<CoreDisk>);
  }

  #remember({ id, record }: PeerRecordsWrite): void {
    if (this.disk.witness === undefined) return;
    this.disk.witness = record;
    this.#remembered = id;
  }

  #compact(index: number): void {
    const { disk } = this;
    const dropped = disk.entries.splice(0, index - disk.startIndex).at(-1);
    if (dropped === undefined) return;
    Object.assign(disk, { startIndex: index, startTerm: dropped.term, startTime: dropped.time });
  }

  #boot(): RaftState {
    const { disk } = this;
    const runs: TermRun[] = [];
    for (const { term, index } of disk.entries) {
      if (runs.at(-1)?.term !== term) runs.push({ term, firstIndex: index });
    }
    this.#boots += 1;
    const options = { ...this.options, seed: this.options.seed + 1000 * this.#boots };
    const peerRecords = disk.witness === undefined ? undefined : nextStart(disk.witness, options.seed);
    if (peerRecords !== undefined) disk.witness = peerRecords;
    return createRaft(options, {
      hardState: disk.hardState,
      snapshot: disk.snapshot,
      logStart: { index: disk.startIndex, term: disk.startTerm },
      termRuns: runs,
      lastIndex: disk.startIndex + disk.entries.length,
      lastTime: disk.entries.at(-1)?.time ?? disk.startTime,
      appliedIndex: disk.appliedIndex,
      configuration: disk.configuration,
      ...(peerRecords === undefined ? {} : { peerRecords }),
    });
  }
}

export function bytesOfText(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}
