/**
 * @module
 * The ingress actor on a real port, with a mock raft and store. Channels and frames are real. Proposals are applied to
 * an in-memory state at once, unless the test intercepts them.
 */

import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { IngressConfig } from "../../../src/actors/protocol/config.ts";
import type {
  IngressToRaft,
  LeadershipChanged,
  Propose,
  RaftToIngress,
  Relayed,
} from "../../../src/actors/protocol/ingress-raft.ts";
import type { IngressToStore, StoreToIngress, WireResult } from "../../../src/actors/protocol/store-ingress.ts";
import { ActorChannel } from "../../../src/actors/runtime/channel.ts";
import { monotonicMs } from "../../../src/actors/runtime/clock.ts";
import type { ActorContext, LogFields, RunningActor } from "../../../src/actors/runtime/context.ts";
import { createCounterMemory, SharedCounters } from "../../../src/actors/runtime/shared-counters.ts";
import { changedMetadataMessage } from "../../../src/actors/store/state.ts";
import type { Command } from "../../../src/kv/command.ts";
import type { ChangedMetadataItem, MetadataChange } from "../../../src/kv/metadata.ts";
import { resultToWire } from "../../../src/kv/result.ts";
import type { Configuration, ConfigurationStep, Member } from "../../../src/raft/types.ts";
import { startIngressWith } from "../../../src/server/run-ingress.ts";
import { decodeRelayFrame } from "../../../src/server/service/relay/frame.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { decodeCommand, encodeCommand } from "../../../src/storage/format/command.ts";
import { currentTls } from "./connection-modes.ts";
import { MemoryView } from "./memory-view.ts";

export const baseConfig: IngressConfig = {
  identity: { nodeId: "n1", clusterId: "c1", incarnation: "i1" },
  addresses: {
    httpListen: "127.0.0.1:0",
    raftListen: "127.0.0.1:0",
    httpAdvertise: "127.0.0.1:8091",
    raftAdvertise: "127.0.0.1:9091",
  },
  get httpTls() {
    return currentTls();
  },
  peerTls: { mode: "off" },
  origin: 77,
  version: "0.0.0",
  startedAtMs: Date.now(),
  keyBytesMax: 4096,
  valueBytesMax: 1024 * 1024,
  bodyBytesMax: 2 * 1024 * 1024,
  headerBytesMax: 32 * 1024,
  connectionsMax: 100,
  refusedConnectionsMax: 20,
  watchesMax: 100,
  pendingRequestsMax: 1000,
  proposalsInFlightMax: 100,
  allowedHosts: [],
  corsOrigins: [],
  tokens: "off",
  cacheOrigins: [],
  programCaches: [],
  localTokenHash: new Uint8Array(32),
  hasProgram: false,
  cacheConnectionsMax: 64,
  stateAgeMsMax: 1000,
  defaultTimeoutMs: 5000,
  slowRequestMs: 0,
  leaseReads: false,
  peersAwaited: 0,
};

export function memberAt(port: number, standing: "voter" | "learner" = "voter"): Member {
  return { httpAddr: `127.0.0.1:${port}`, raftAddr: `127.0.0.1:${port + 1000}`, incarnation: "", standing };
}

const threeVoters: Configuration = {
  voters: ["n1", "n2", "n3"],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
  level: clusterVersionMax,
  members: { n1: memberAt(8091), n2: memberAt(8092), n3: memberAt(8093) },
};

export class FakeNode {
  readonly view: MemoryView = new MemoryView();
  readonly counters: SharedCounters = new SharedCounters(createCounterMemory());
  /** The messages from ingress to raft, in order, without the empty frames that the relay sends every second. */
  readonly sentToRaft: (IngressToRaft | Relayed)[] = [];
  readonly failures: unknown[] = [];
  /** The log lines. */
  readonly logged: { readonly level: string; readonly message: string; readonly fields: LogFields }[] = [];
  configuration: Configuration = threeVoters;
  leaderId: string | null = "n1";
  term = 1;
  /** Members that the leader cannot reach. Learners among them are never promoted. */
  readonly unreachable: Set<string> = new Set();
  /** Intercepts a message to raft. Returns true if it handled the message. */
  onMessage: (message: IngressToRaft) => boolean = () => false;
  /** While true, raft has not started: `start` sends no leadership. */
  isStarting = false;
  port = 0;
  readonly #channels = { raft: new MessageChannel(), store: new MessageChannel() };
  readonly #raft: ActorChannel<IngressToRaft, RaftToIngress>;
  readonly #store: ActorChannel<IngressToStore, StoreToIngress>;
  #actor: RunningActor | undefined;
  #appliedIndex = 0;
  #entered: (() => void) | undefined;

  private constructor() {
    this.#raft = new ActorChannel(this.#channels.raft.port1, this.counters, { own: "raft", peer: "ingress" });
    this.#store = new ActorChannel(this.#channels.store.port1, this.counters, { own: "store", peer: "ingress" });
  }

  /** Resolves once the listener is bound, the state is open and leadership is announced. */
  static async start(
    changes: Partial<IngressConfig> = {},
    prepare: (node: FakeNode) => void = () => undefined,
  ): Promise<FakeNode> {
    const node = new FakeNode();
    prepare(node);
    const entered = new Promise<void>((resolve) => {
      node.#entered = resolve;
    });
    node.#raft.onMessages((messages) => {
      for (const message of messages) node.#onMessage(message);
    });
    node.#store.onMessages(() => node.#entered?.());
    const start = startIngressWith(() => Promise.resolve(node.view));
    node.#actor = await start(node.#context({ ...baseConfig, ...changes }));
    if (!node.isStarting) node.sendLeadership();
    node.toIngressFromStore({ kind: "generationReady", generation: 1, path: "/memory", overtakenTerm: 0 });
    node.toIngressFromStore({ kind: "metadataChanged", isComplete: true, items: [], appliedIndex: 0 });
    await entered;
    // Drops the read index by which ingress catches up with its first leader.
    node.sentToRaft.length = 0;
    return node;
  }

  #context(config: IngressConfig): ActorContext<IngressConfig> {
    const ports: Record<string, MessagePort> = {
      raft: this.#channels.raft.port2,
      store: this.#channels.store.port2,
      main: new MessageChannel().port2,
    };
    return {
      name: "ingress",
      config,
      counters: this.counters,
      channel: <Received, Sent>(peer: string): ActorChannel<Received, Sent> => {
        const port = ports[peer];
        if (port === undefined) throw new RangeError(peer);
        return new ActorChannel<Received, Sent>(port, this.counters, { own: "ingress", peer });
      },
      supervisor: {
        acquire: () => Promise.resolve(),
        release: () => Promise.resolve(),
        listening: (port) => {
          this.port = port;
        },
        log: (level, message, fields = {}) => void this.logged.push({ level, message, fields }),
      },
      fail: (cause) => {
        this.failures.push(cause);
      },
    };
  }

  async stop(requestsMsMax?: number): Promise<void> {
    await this.#actor?.stop(requestsMsMax);
    this.#raft.close();
    this.#store.close();
  }

  toIngress(...messages: RaftToIngress[]): void {
    this.#raft.send(messages);
  }

  toIngressFromStore(...messages: StoreToIngress[]): void {
    this.#store.send(messages);
  }

  sendLeadership(): void {
    const { term, leaderId, configuration } = this;
    const role: LeadershipChanged["role"] = leaderId === "n1" ? "leader" : "follower";
    this.toIngress({ kind: "leadershipChanged", role, term, leaderId, configuration, removed: false });
  }

  /** Marks the state as up to date as of `ageMs` ago. */
  markFresh(ageMs = 0): void {
    this.counters.set("freshAtMs", Math.floor(monotonicMs() - ageMs));
  }

  #onMessage(message: IngressToRaft | Relayed): void {
    if (message.kind === "relayed") {
      if (decodeRelayFrame(message.bytes).pieces.length > 0) this.sentToRaft.push(message);
      return;
    }
    this.sentToRaft.push(message);
    if (this.onMessage(message)) return;
    switch (message.kind) {
      case "propose":
        return this.acceptAndApply(message);
      case "proposeConfiguration":
        this.toIngress({ kind: "proposalAccepted", proposalId: message.proposalId, term: this.term });
        return this.changeMembers(message.change.steps);
      case "readIndex":
      case "leaseRead":
        return this.grantRead(message.readId);
      case "transferLeadership":
        this.leaderId = message.transferee;
        this.term++;
        return this.sendLeadership();
      case "publishConfiguration":
        return this.toIngress({ kind: "configurationPublished", appliedIndex: message.appliedIndex });
      case "expireRequest": {
        const operation = { kind: "keysExpire", wallTime: Date.now(), keys: message.keys } as const;
        const command = encodeCommand({ origin: 0, sequence: Number.MAX_SAFE_INTEGER, operation });
        this.applyNow({ kind: "propose", proposalId: 0, commands: [command] });
        return this.toIngress({ kind: "expireResponse", requestId: message.requestId, index: this.#appliedIndex });
      }
      case "inspect":
        return this.toIngress({
          kind: "inspected",
          inspectId: message.inspectId,
          progress: Object.keys(this.configuration.members).map((id) => {
            const reached = !this.unreachable.has(id);
            return { id, matchIndex: reached ? 7 : 0, healthy: reached };
          }),
        });
    }
  }

  /** Grants a read at the current applied index, which ingress may not have seen yet. */
  grantRead(readId: number): void {
    this.toIngress({ kind: "readGranted", readId, readIndex: this.#appliedIndex });
  }

  acceptAndApply(message: Propose): void {
    this.toIngress({ kind: "proposalAccepted", proposalId: message.proposalId, term: this.term });
    this.applyNow(message);
  }

  applyNow(message: Propose): void {
    const changes: ChangedMetadataItem[] = [];
    const results = commandsOf(message).map((command): WireResult => {
      const { revision, result, settings } = this.view.apply(command);
      changes.push(...settings);
      this.#appliedIndex++;
      return [command.sequence, revision, resultToWire(result)];
    });
    this.counters.set("appliedIndex", this.#appliedIndex);
    this.counters.set("appliedAtUs", Math.round(monotonicMs() * 1000));
    this.counters.set("commitIndex", this.#appliedIndex);
    this.counters.set("revisionApplied", this.view.revision());
    if (changes.length > 0) this.toIngressFromStore(changedMetadataMessage(changes, this.#appliedIndex));
    this.toIngressFromStore({
      kind: "batchApplied",
      appliedIndex: this.#appliedIndex,
      appliedTerm: this.term,
      revision: this.view.revision(),
      results,
    });
  }

  /** Applies a metadata change as if another node had proposed it. */
  applyMetadata(change: MetadataChange): void {
    const { settings } = this.view.apply({ origin: 1, sequence: 1, operation: { kind: "metadata", ...change } });
    this.#appliedIndex++;
    this.counters.set("metadataIndex", this.#appliedIndex);
    this.counters.set("appliedIndex", this.#appliedIndex);
    this.toIngressFromStore(changedMetadataMessage(settings, this.#appliedIndex));
  }

  /** Like `applyNow`, but without notifying ingress, as when a snapshot brings the change. */
  applySilently(message: Propose): void {
    for (const command of commandsOf(message)) this.view.apply(command);
  }

  /** A learner whose intended role is voter is promoted at once. */
  changeMembers(steps: readonly ConfigurationStep[]): void {
    const members = new Map(Object.entries(this.configuration.members));
    let voters = [...this.configuration.voters];
    let learners = [...this.configuration.learners];
    for (const step of steps) {
      voters = voters.filter((id) => id !== step.nodeId);
      learners = learners.filter((id) => id !== step.nodeId);
      members.delete(step.nodeId);
      if (step.kind === "remove") continue;
      members.set(step.nodeId, step.member);
      const votes = step.member.standing === "voter" && !this.unreachable.has(step.nodeId);
      (votes ? voters : learners).push(step.nodeId);
    }
    this.configuration = { ...this.configuration, voters, learners, members: Object.fromEntries(members) };
    this.sendLeadership();
  }
}

export function commandsOf(message: Propose): Command[] {
  return message.commands.map((command) => decodeCommand(command));
}
