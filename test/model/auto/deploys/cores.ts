/**
 * @module
 * The real Raft cores of a deploy, their network, and a write load. A snapshot takes time to arrive, and starts again
 * if its sender stops leading. Nodes reach each other by id.
 */

import type { Election } from "../../../../src/auto/backups/state.ts";
import { type LogPosition, type NodeIncarnation } from "../../../../src/auto/decide/types.ts";
import { entryBeforeLastTerm, lastTermOf } from "../../../../src/raft/log/term-runs.ts";
import { applyChange } from "../../../../src/raft/members/configuration.ts";
import type { Message } from "../../../../src/raft/message.ts";
import { hasCommittedInTerm } from "../../../../src/raft/replication/commit.ts";
import { found } from "../../../../src/raft/start.ts";
import {
  type Configuration,
  type ConfigurationStep,
  type Entry,
  emptyConfiguration,
} from "../../../../src/raft/types.ts";
import type { ClusterPosition } from "../../../../src/storage/directory/data-directory.ts";
import { bytesOfText, CoreNode, compactsAll, optionsOf } from "../../../support/core-node.ts";

export class Core extends CoreNode {
  clusterId = "";
  /** The writes that it has proposed since it started, until it applies them. */
  readonly proposed: Set<string> = new Set();
  checkedEntries = 0;
  /** False for a first voter. */
  hasJoined = false;
  /** When it last had nearly all that its leader has committed. */
  freshAtMs: number = -Infinity;
  startedAtMs = 0;
  /** Its applied index at that time. The metadata counts as changed by then. */
  startedAtIndex = 0;
  /** When it last ran without knowing a leader. */
  leaderlessAtMs = 0;
  /** The first that it has won since it started. */
  election: Election | null = null;
  recoveredFrom: ClusterPosition | undefined;

  /** The end of the log on its disk. */
  get storedEnd(): LogPosition {
    const { entries, startTerm, startIndex } = this.disk;
    return { term: entries.at(-1)?.term ?? startTerm, index: startIndex + entries.length };
  }

  get appliedEnd(): LogPosition {
    const { entries, startTerm, startIndex, appliedIndex } = this.disk;
    return { term: entries[appliedIndex - startIndex - 1]?.term ?? startTerm, index: appliedIndex };
  }

  get unapplied(): Entry[] {
    return this.disk.entries.filter(({ index }) => index > this.disk.appliedIndex);
  }

  /** As of the last entry on its disk. */
  get lastConfiguration(): Configuration {
    const changes = this.unapplied.flatMap((entry) => (entry.kind === "configuration" ? [entry.change] : []));
    return changes.reduce((configuration, change) => applyChange(configuration, change), this.disk.configuration);
  }

  get logEnd(): LogPosition {
    const { log } = this.state;
    return { term: lastTermOf(log), index: log.lastIndex };
  }
}

export class Cores {
  /** By cluster id: the revision up to which an operator has compacted the history. */
  readonly compactedRevisions: Map<string, number> = new Map();
  /** The time that a snapshot takes. */
  copyMs = 0;
  readonly acknowledged: { readonly clusterId: string; readonly write: string }[] = [];
  readonly #running = new Map<string, Core>();
  readonly #states = new Map<string, readonly Entry[]>();
  /** The writes that each cluster has started with. */
  readonly #inherited = new Map<string, ReadonlySet<string>>();
  readonly #known = new Map<string, Core>();
  #network: Message[] = [];
  #copies: { readonly message: Message; readonly dueAtMs: number }[] = [];
  #proposals = 0;
  #nowMs = 0;

  /** The core is stopped until `start`. */
  create(
    { nodeId, incarnation }: NodeIncarnation,
    clusterId: string,
    standbysMax: number,
    founding: Parameters<typeof found>[1] | null,
  ): Core {
    const options = optionsOf(nodeId, { ...compactsAll, incarnation, standbysMax, clusterVersionLimit: 18 });
    const core = new Core(options, emptyConfiguration);
    core.clusterId = clusterId;
    core.stateOf = ({ lastIncludedIndex }) => this.#states.get(`${clusterId}.${lastIncludedIndex}`) ?? [];
    this.#known.set(nodeId, core);
    core.hasJoined = founding === null;
    if (founding !== null) {
      found(core.state, founding);
      core.collect();
      work(core);
    }
    core.crash();
    return core;
  }

  /** A first voter of a cluster that starts from a snapshot with these writes. */
  createFrom(
    identity: NodeIncarnation,
    clusterId: string,
    standbysMax: number,
    configuration: Configuration,
    writes: ReadonlySet<string>,
  ): Core {
    const core = this.create(identity, clusterId, standbysMax, null);
    const snapshot = { lastIncludedIndex: 1, lastIncludedTerm: 1, lastIncludedTime: 0, configuration };
    const hardState = { currentTerm: 1, votedFor: null };
    core.disk = { ...core.disk, hardState, startIndex: 1, startTerm: 1, snapshot, appliedIndex: 1, configuration };
    core.hasJoined = false;
    this.#inherited.set(clusterId, writes);
    return core;
  }

  writesOf(core: Core, extent: "applied" | "logged" = "applied"): Set<string> {
    const writes = new Set(this.#inherited.get(core.clusterId));
    for (const entry of [...core.disk.applied, ...(extent === "logged" ? core.unapplied : [])])
      if (entry.kind === "command") writes.add(writeIn(entry.command));
    return writes;
  }

  writesAfter({ disk }: Core, revision: number): string[] {
    return disk.applied.flatMap((entry) =>
      entry.kind === "command" && entry.index > revision ? writeIn(entry.command) : [],
    );
  }

  /** Changes with every applied write. */
  revisionOf({ disk }: Core): number {
    return disk.applied.findLast(({ kind }) => kind === "command")?.index ?? 0;
  }

  /** The latest core with this id, also if it has stopped. */
  known(id: string): Core | undefined {
    return this.#known.get(id);
  }

  get all(): Core[] {
    return [...this.#running.values()];
  }

  start(core: Core): void {
    core.startedAtMs = this.#nowMs;
    core.restart();
    core.startedAtIndex = core.disk.appliedIndex;
    core.proposed.clear();
    core.election = null;
    core.freshAtMs = -Infinity;
    this.#running.set(core.id, core);
  }

  stop(core: Core): void {
    core.crash();
    if (!this.#running.delete(core.id)) return;
    for (const other of this.#running.values()) other.step({ kind: "peerDisconnected", peer: core.id });
  }

  /** A paused core keeps its memory and its connections, but gets no ticks or messages. */
  setPaused(core: Core, isPaused: boolean): void {
    if (isPaused) this.#running.delete(core.id);
    else this.#running.set(core.id, core);
  }

  running(id: string | null): Core | undefined {
    return this.#running.get(id ?? "");
  }

  /** The leaders that could confirm a read. */
  get leaders(): Core[] {
    return [...this.#running.values()].filter(({ state, clusterId }) => {
      if (state.role !== "leader" || !hasCommittedInTerm(state)) return false;
      const { voters } = state.configuration;
      const isCurrent = (core: Core | undefined): boolean =>
        core?.clusterId === clusterId && core.state.currentTerm === state.currentTerm;
      return 2 * voters.filter((id) => isCurrent(this.running(id))).length > voters.length;
    });
  }

  /** From now on, a newcomer needs a snapshot. */
  compact(): void {
    for (const core of this.#running.values()) {
      if (core.disk.appliedIndex <= core.disk.snapshot.lastIncludedIndex) continue;
      this.#states.set(`${core.clusterId}.${core.snapshot().lastIncludedIndex}`, [...core.disk.applied]);
    }
  }

  /** Returns the reason for a rejection. */
  change(leader: Core, step: ConfigurationStep): string | undefined {
    const proposal = { kind: "configuration", change: { steps: [step], transition: "auto" } } as const;
    leader.proposals.refused.length = 0;
    leader.step({ kind: "propose", proposalId: ++this.#proposals, proposal });
    this.#endStep(leader);
    return leader.proposals.refused.find(({ proposalId }) => proposalId === this.#proposals)?.reason;
  }

  write(): void {
    for (const core of this.#running.values()) {
      if (core.state.role !== "leader") continue;
      const write = `write ${++this.#proposals}`;
      const proposal = { kind: "commands", commands: [bytesOfText(write)] } as const;
      core.step({ kind: "propose", proposalId: this.#proposals, proposal });
      core.proposed.add(write);
    }
  }

  tick(nowMs: number, hops: number): void {
    this.#nowMs = nowMs;
    this.#advanceCopies();
    this.#noteFresh();
    let busy = new Set(this.#running.values());
    for (const core of busy) core.step({ kind: "tick" });
    for (let hop = 0; hop < hops && busy.size > 0; hop++) {
      for (const core of busy) {
        do this.#endStep(core);
        while (work(core));
        this.#acknowledge(core);
      }
      const arriving = this.#network;
      this.#network = [];
      busy = new Set(arriving.flatMap((message) => this.#deliver(message) ?? []));
    }
  }

  #noteFresh(): void {
    for (const core of this.#running.values()) if (core.state.leaderId === null) core.leaderlessAtMs = this.#nowMs;
    for (const leader of this.leaders) {
      // A read index is never below the leader's first entry.
      const freshIndex = Math.max(leader.state.log.commitIndex - 3, (leader.election?.inherited.index ?? 0) + 1);
      for (const id of Object.keys(leader.state.configuration.members)) {
        const core = this.running(id);
        if (core?.state.leaderId === leader.id && core.state.log.appliedIndex >= freshIndex)
          core.freshAtMs = this.#nowMs;
      }
    }
  }

  #advanceCopies(): void {
    this.#copies = this.#copies.filter(({ message, dueAtMs }) => {
      const sender = this.running(message.from);
      // A paused sender continues its transfer later, since its core waits for the result.
      if (sender === undefined) return this.known(message.from)?.alive === true;
      if (sender.state.role !== "leader") return false;
      const delivered = this.#running.has(message.to);
      if (delivered && this.#nowMs < dueAtMs) return true;
      this.#deliver(message);
      sender.step({ kind: "snapshotSent", to: message.to, delivered });
      return false;
    });
  }

  #endStep(core: Core): void {
    const { role, currentTerm, log } = core.state;
    if (role === "leader") core.election ??= { term: currentTerm, inherited: entryBeforeLastTerm(log) };
    const { messages, sendSnapshots } = core.collect();
    this.#network.push(...messages);
    for (const { message } of sendSnapshots) this.#copies.push({ message, dueAtMs: this.#nowMs + this.copyMs });
  }

  #deliver(message: Message): Core | undefined {
    const [sender, receiver] = [this.running(message.from), this.running(message.to)];
    if (sender === undefined || sender.clusterId !== receiver?.clusterId) return undefined;
    const { clusterVersionMax, incarnation = "" } = sender.options;
    receiver.step({ kind: "receive", message, clusterVersionMax, incarnation });
    return receiver;
  }

  #acknowledge(core: Core): void {
    const { disk, proposed, clusterId } = core;
    for (const entry of proposed.size === 0 ? [] : disk.applied.slice(core.checkedEntries)) {
      const write = entry.kind === "command" ? writeIn(entry.command) : "";
      if (proposed.delete(write)) this.acknowledged.push({ clusterId, write });
    }
    core.checkedEntries = disk.applied.length;
  }
}

const decoder = new TextDecoder();

function writeIn(command: Uint8Array): string {
  return decoder.decode(command);
}

/** Runs the pending work of a core's disk and state machine. Returns whether there was any. */
function work(core: Core): boolean {
  let hasWorked = false;
  while (core.persist() || core.read() || core.install() || core.apply()) hasWorked = true;
  return hasWorked;
}
