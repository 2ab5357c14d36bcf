/**
 * @module
 * The I/O around `decide`: reads the list, polls the peers, writes the record, and starts and stops the node. The HTTP
 * port belongs to the node while it runs, and to the status server otherwise.
 */

import { randomBytes } from "node:crypto";
import type { InstanceReport } from "../../actors/runtime/context.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { removeDurably } from "../../storage/disk/files.ts";
import { RemovedError } from "../heal/lost-member.ts";
import { isLoss, operatorErrorIn } from "../host/end-cause.ts";
import type { NodeCredentials } from "../host/node-credentials.ts";
import { isTestRunner } from "../host/process.ts";
import { etcdListenOf, localUrl } from "../options/addresses.ts";
import type { LogLine, NodeOptions } from "../options/options.ts";
import type { NodeEnvironment } from "../start-node-in.ts";
import { alarmOf, decide, statusOf } from "./decide/decide.ts";
import { awaitsOtherVoters, votersMax } from "./decide/founding.ts";
import type { Action, InstanceOptions, InstanceRecord, Poll, Situation } from "./decide/instance.ts";
import { listStableMs } from "./decide/survey.ts";
import type { InstanceDirectory, Owner } from "./directory.ts";
import type { PeerList } from "./discovery.ts";
import { HostedNode, type NodeHost } from "./hosted-node.ts";
import { leave } from "./leave.ts";
import { Polls } from "./polls.ts";
import { StatusServer } from "./status-server.ts";
import { WaitLog } from "./wait-log.ts";

export interface InstanceConfig {
  readonly cluster: InstanceOptions;
  /** With all addresses. Each node replaces the id with its own. */
  readonly options: NodeOptions;
  readonly environment: NodeEnvironment;
  readonly directory: InstanceDirectory;
  /** The record that is on disk. */
  readonly record: InstanceRecord;
  readonly list: PeerList;
  readonly credentials: NodeCredentials;
  /** Called once, when `auto` may resolve. */
  readonly onReady: (owner: Owner) => void;
}

/** After this long without a change, an instance that waits polls as slowly as a ready one. */
const eagerMs = 5_000;
const listReadMs = 250;
const retryMsMax = 30_000;
const noEtcdPortWarning =
  `etcd's port (--etcd) stays closed while this instance is a client: at most ${votersMax} instances run a node. ` +
  "Give etcd's clients the addresses of all instances";

export class Instance implements NodeHost {
  readonly environment: NodeEnvironment;
  readonly #config: InstanceConfig;
  readonly #polls: Polls;
  readonly #server: StatusServer;
  readonly #waitLog = new WaitLog((text) => this.#log(this.#isReady ? "warn" : "info", `waiting: ${text}`));
  readonly #alarmLog = new WaitLog((text) => this.#log("error", `alarm: ${text}`));
  #record: InstanceRecord;
  #node: HostedNode | null = null;
  #isNewcomer = true;
  #isReady = false;
  #isClosing = false;
  #waitsFor: string | null = "the instance is starting";
  /** The addresses of the members, while this instance is a client. */
  #memberAddresses: readonly string[] = [];
  #announced = { role: "", owner: "" };
  #recordAtMs = performance.now();
  #changedAtMs = performance.now();
  #noSlotAtMs = Number.NEGATIVE_INFINITY;
  #slotSeenAtMs: number | null = null;
  #listReadAtMs = Number.NEGATIVE_INFINITY;
  #polledAtMs = Number.NEGATIVE_INFINITY;
  #wake: () => void = () => undefined;

  constructor(config: InstanceConfig) {
    this.environment = config.environment;
    this.#config = config;
    this.#record = config.record;
    this.#polls = new Polls(config.credentials, () => this.onChange());
    this.#server = new StatusServer(config.options, config.credentials, () => this.#report());
  }

  get role(): "voter" | "client" {
    return this.#node?.observation.state === "voter" ? "voter" : "client";
  }

  /** The URLs at which nodes of this cluster were last seen, this instance's own first. */
  get endpoints(): readonly string[] {
    const seen = this.#nodePolls().map(({ status }) => status.httpAddr);
    const own = this.#node === null ? [] : [this.#config.cluster.httpAddr];
    return [...new Set([...own, ...seen, ...this.#memberAddresses])].map((address) => this.#polls.urlOf(address));
  }

  /**
   * Runs until `signal` aborts, then leaves the cluster. Rejects after a failure before the instance is ready. Later
   * failures are logged, and the instance tries again.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { directory, credentials } = this.#config;
    credentials.watch(() => this.#server.reloadCredentials());
    try {
      if (await directory.hasNode()) this.#node = await HostedNode.existing(this, directory, this.#record);
      this.#isNewcomer = this.#node === null;
      for (let failures = 0; !signal.aborted; ) {
        try {
          await this.#step(signal);
          if (this.#waitsFor === null) failures = 0;
        } catch (cause) {
          if (!signal.aborted) await this.#recover(cause, failures++, signal);
        }
      }
      this.#isClosing = true;
      await this.#server.close();
      await this.#leave();
    } finally {
      this.#polls.close();
      await this.#server.close();
      await this.#node?.stop();
    }
  }

  options(): NodeOptions {
    return this.#config.options;
  }

  /** The other nodes of this cluster; all other instances while none has responded. */
  peerUrls(): readonly string[] {
    const isOther = ({ address }: Poll): boolean => !this.#isOwn(address);
    const nodes = this.#nodePolls().filter(isOther);
    return (nodes.length > 0 ? nodes : this.#currentPolls().filter(isOther)).map(({ address }) =>
      this.#polls.urlOf(address),
    );
  }

  /** The pause grows with the number of instances, since each polls the voters. */
  pauseMs(): number {
    const { options, list } = this.#config;
    const count = list.addresses.length;
    const isEager = this.#waitsFor !== null && performance.now() - this.#changedAtMs < eagerMs;
    if (isEager) return Math.min(Math.max(50, 15 * count), 1_000);
    return Math.min(Math.max(Math.min(5 * options.tickMs, 500), 50 * count), 4_000);
  }

  onChange(): void {
    this.#changedAtMs = performance.now();
    this.#wake();
    // The loop has ended, but clients must still see the slot that this instance frees.
    if (this.#isClosing) this.#node?.publish(this.#report());
  }

  async #step(signal: AbortSignal): Promise<void> {
    const changed = new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    this.#node?.throwIfFailed();
    const situation = this.#situation();
    const action = this.#delayJoin(delayFounding(decide(situation), situation));
    if (action.kind === "reject") throw new StartError(action.message);
    // The record follows a node only once that has started, and thus exists on disk.
    if (this.#node?.isRunning === false) return await this.#startNode(this.#node, signal);
    if (this.#node === null && action.kind !== "found" && action.kind !== "join") await this.#server.open();
    this.#alarmLog.update(alarmOf(situation));
    this.#refresh();
    switch (action.kind) {
      case "write":
        return await this.#write(action.record);
      case "found":
      case "join":
        return this.#createNode(action);
      case "retire":
        return await this.#retire();
      case "client":
        this.#memberAddresses = action.addresses;
        break;
      case "wait":
      case "run":
        break;
    }
    await this.#announce(action.kind === "wait" ? action.reason : action.waitsFor);
    await sleep(this.pauseMs(), signal, { background: isTestRunner(), until: changed });
  }

  /** Among more instances than slots, delays a join while peers are silent, so that clients start no threads. */
  #delayJoin(action: Action): Action {
    const { addresses } = this.#config.list;
    const nowMs = performance.now();
    this.#slotSeenAtMs = action.kind === "join" ? (this.#slotSeenAtMs ?? nowMs) : null;
    if (action.kind !== "join" || addresses.length <= votersMax) return action;
    if (nowMs - (this.#slotSeenAtMs ?? nowMs) >= this.#polls.slotDelayMs(addresses)) return action;
    const waitsFor = this.#isReady ? null : "a peer that does not respond may be taking the free slot";
    return { kind: "client", addresses: action.addresses, waitsFor };
  }

  #situation(): Situation {
    const { cluster, list } = this.#config;
    const nowMs = performance.now();
    return {
      options: cluster,
      record: this.#record,
      recordAgeMs: nowMs - this.#recordAtMs,
      polls: this.#currentPolls(),
      listAgeMs: list.stableMs,
      node: this.#node?.view ?? null,
      isNewcomer: this.#isNewcomer && !this.#isReady,
      noSlotAgeMs: nowMs - this.#noSlotAtMs,
      unusedId: randomBytes(16).toString("hex"),
    };
  }

  #currentPolls(): readonly Poll[] {
    return this.#polls.of(this.#config.list.addresses);
  }

  /** The peers that run a node of this cluster. */
  #nodePolls(): readonly Extract<Poll, { status: unknown }>[] {
    const { stage } = this.#record;
    const clusterId = stage.kind === "settled" ? stage.clusterId : "";
    return this.#currentPolls().flatMap((poll) =>
      "status" in poll && poll.status.node?.clusterId === clusterId ? [poll] : [],
    );
  }

  #report(): InstanceReport {
    const situation = this.#situation();
    const [status, alarm] = [statusOf(situation), alarmOf(situation)];
    if (this.#isClosing) return { status: { ...status, wantsSlot: false }, alarm, waitsFor: "the instance is closing" };
    // A ready node has checks of its own. A client is ready while it sees a leader.
    return { status, alarm, waitsFor: this.#isReady && this.#node !== null ? null : this.#waitsFor };
  }

  /** Starts the reads and polls that are due. Their results wake the loop. */
  #refresh(): void {
    const { list } = this.#config;
    const [nowMs, pauseMs] = [performance.now(), this.pauseMs()];
    // The list counts as stable only up to its last read, so one is due as soon as it would allow a founding.
    const unprovenMs = list.stableMs < listStableMs ? listStableMs - list.stableMs : Number.POSITIVE_INFINITY;
    if (nowMs - this.#listReadAtMs >= Math.min(Math.max(listReadMs, 2 * pauseMs), unprovenMs)) {
      this.#listReadAtMs = nowMs;
      const describe = (): string => `${list.addresses.join()} ${list.stableMs >= listStableMs}`;
      const before = describe();
      void list.refresh().then(() => describe() === before || this.onChange());
    }
    if (nowMs - this.#polledAtMs >= 0.8 * pauseMs) {
      this.#polledAtMs = nowMs;
      // Instances without a node matter only to find a cluster, and to agree on who takes a free slot.
      const leading = this.#nodePolls().flatMap(({ status: { node } }) => (node?.hasLeader === true ? [node] : []));
      const needsAll = leading.length === 0 || (this.#node === null && leading.some(({ freeSlots }) => freeSlots > 0));
      void this.#polls.refresh(list.addresses, (poll) => needsAll || ("status" in poll && poll.status.node !== null));
    }
  }

  async #write(record: InstanceRecord): Promise<void> {
    await this.#config.directory.writeRecord(record);
    this.#record = record;
    this.#recordAtMs = performance.now();
    this.onChange();
  }

  #createNode(action: Extract<Action, { kind: "found" | "join" }>): void {
    const { nodeId, incarnation } = action.identity;
    if (action.kind === "found") {
      const { clusterId, expect, dropAfterMs } = action.founding;
      const voters = action.founding.voters.map((voter) => ({
        nodeId: voter.nodeId,
        incarnation: voter.incarnation,
        httpAddr: voter.httpAddr,
        raftAddr: voter.raftAddr,
      }));
      const begin = { kind: "found", voters, policy: { expect, dropAfterMs } } as const;
      this.#node = new HostedNode(this, { nodeId, clusterId }, { clusterId, incarnation, begin });
      this.#log("info", `founding the cluster ${clusterId} as ${nodeId}, one of ${voters.length} voters`);
    } else {
      const { clusterId, addresses } = action;
      const begin = { kind: "join", url: this.#polls.urlOf(addresses[0] ?? ""), learner: false } as const;
      this.#node = new HostedNode(this, { nodeId, clusterId }, { clusterId, incarnation, begin });
      this.#log("info", `joining the cluster ${clusterId} as ${nodeId}`);
    }
  }

  async #startNode(node: HostedNode, signal: AbortSignal): Promise<void> {
    await this.#server.close();
    try {
      await node.start(signal);
    } catch (cause) {
      if (!(cause instanceof RemovedError)) throw cause;
      return await this.#retire();
    }
    node.publish(this.#report());
    this.onChange();
  }

  async #retire(): Promise<void> {
    const node = this.#node;
    const hadNoSlot = node?.observation.state === "noFreeSlot";
    await node?.stop();
    const path = await this.#config.directory.retireNode();
    this.#node = null;
    this.#isNewcomer = true;
    this.#announced = { role: "", owner: "" };
    if (hadNoSlot) {
      this.#noSlotAtMs = performance.now();
      await removeDurably(path); // It was never a member, so it holds no data.
    } else if (!this.#isClosing) {
      this.#log("warn", `${node?.id} was dropped. Its files stay in ${path} until this instance is a voter again`);
    }
  }

  /** Tells the log, the peers, the other processes on the directory and the program where the instance stands. */
  async #announce(waitsFor: string | null): Promise<void> {
    const { cluster, options, directory, list, credentials, onReady } = this.#config;
    this.#waitLog.update([waitsFor, list.failure].filter((text) => text !== null).join("; ") || null);
    if (waitsFor === null) {
      const { role, endpoints } = this;
      if (role !== this.#announced.role) {
        if (role === "voter") await directory.removeRetiredNodes();
        this.#log("info", `this instance of "${cluster.name}" is a ${role}, at ${cluster.httpAddr}`);
        if (this.#node === null && etcdListenOf(options) !== undefined) this.#log("warn", noEtcdPortWarning);
      }
      const { name, expect, httpAddr, raftAddr } = cluster;
      const [id, url] = [this.#node?.id ?? this.#record.id, localUrl(options.http, credentials.of("http").mode)];
      const owner = { name, expect, id, url, httpAddr, raftAddr, endpoints };
      if (JSON.stringify(owner) !== this.#announced.owner) await directory.writeOwner(owner);
      this.#announced = { role, owner: JSON.stringify(owner) };
      if (!this.#isReady) onReady(owner);
      this.#isReady = true;
    }
    this.#waitsFor = waitsFor;
    this.#node?.publish(this.#report());
  }

  /** Throws if the instance is not ready yet, unless a restart resyncs the node. Otherwise waits before a retry. */
  async #recover(cause: unknown, failures: number, signal: AbortSignal): Promise<void> {
    const message = operatorErrorIn(cause);
    if (!this.#isReady && !isLoss(cause)) throw message === undefined ? cause : new StartError(message, { cause });
    const pauseMs = Math.min(250 * 2 ** failures, retryMsMax);
    this.#waitsFor = message ?? messageOf(cause);
    this.#log("error", `${this.#waitsFor}. The instance tries again in ${pauseMs / 1_000} s`);
    await sleep(pauseMs, signal, { background: isTestRunner() });
  }

  async #leave(): Promise<void> {
    const node = this.#node;
    if (node === null || !node.isRunning) return;
    const { cluster, options, list } = this.#config;
    node.publish(this.#report());
    const reason = await leave({
      ...cluster,
      node,
      electionTimeoutMs: options.tickMs * options.electionTimeoutTicks,
      poll: async () => {
        // A peer or a list that hangs must not delay the shutdown.
        await sleep(listReadMs, undefined, { until: list.refresh() });
        await sleep(listReadMs, undefined, { until: this.#polls.refresh(list.addresses) });
        return this.#currentPolls().filter(({ address }) => !this.#isOwn(address));
      },
    });
    this.#log("info", reason === null ? `${node.id} has left its cluster` : `${node.id} stays a member: ${reason}`);
    if (reason === null) await this.#retire();
  }

  #isOwn(address: string): boolean {
    const [poll] = this.#polls.of([address]);
    const isOwnStatus = poll !== undefined && "status" in poll && poll.status.id === this.#record.id;
    return isOwnStatus || address === this.#config.cluster.httpAddr;
  }

  #log(level: LogLine["level"], message: string): void {
    this.#config.options.log({ level, actor: "main", message, fields: {} });
  }
}

function delayFounding(action: Action, situation: Situation): Action {
  const isDelayed = action.kind === "found" && awaitsOtherVoters(situation, action.founding);
  return isDelayed ? { kind: "wait", reason: "the other voters have not seen the outcome of the founding" } : action;
}
