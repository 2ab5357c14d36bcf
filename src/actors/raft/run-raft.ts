/**
 * @module
 * Runs the raft actor: feeds its mailbox into steps, and executes their effects.
 */

import { parseAddress, parseDialledAddress } from "../../base/address/address.ts";
import { sleep } from "../../base/async/timer.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import { ownCertificateFault } from "../../base/tls/node-identity.ts";
import { levelOf } from "../../raft/members/configuration.ts";
import { isRoutine } from "../../raft/replication/routine.ts";
import { emptyConfiguration, type NodeId } from "../../raft/types.ts";
import type { RaftConfig } from "../protocol/config.ts";
import type { IngressToRaft, RaftToIngress } from "../protocol/ingress-raft.ts";
import type { LogToRaft, RaftToLog } from "../protocol/raft-log.ts";
import type { RaftToStore, StoreToRaft } from "../protocol/raft-store.ts";
import type { Edge } from "../runtime/channel.ts";
import type { ActorContext, AdvertisedAddresses, LinkCuts, PeerPlace } from "../runtime/context.ts";
import { Pump } from "../runtime/mailbox.ts";
import { type HangLimits, Watchdog } from "../runtime/watchdog.ts";
import type { Sender } from "../transport/link-context.ts";
import { Links } from "../transport/links.ts";
import type { PeerMessage } from "../transport/wire/message-parser.ts";
import { deferralMs, type RaftActorEffects, type RaftActorInput, type Seen } from "./input.ts";
import { AlarmNews, SpaceNews, VoterAlarmLog } from "./report/alarm-log.ts";
import { ApplyLag } from "./report/apply-lag.ts";
import { HeartbeatGauge, showOnBoard } from "./report/publish.ts";
import { ReceiveGauge } from "./report/receive-gauge.ts";
import { InquiryNews } from "./report/rollback-log.ts";
import { StatusNews } from "./report/status-log.ts";
import { isBarred } from "./revoked-peers.ts";
import { SnapshotTraffic } from "./snapshot-traffic.ts";
import { createRaftActor, type RaftActorState, startedCore } from "./state.ts";
import { mayWait } from "./step/from-log.ts";
import { expectedIncarnation, hearsLeader } from "./step/known-incarnation.ts";
import { turn } from "./step/step.ts";

const inputsPerTurnMax = 4096;
/** Reading from peers pauses when the mailbox holds this many inputs. Raft resends whatever it needs. */
const mailboxMax = 16_384;
/** A leader that stops waits this long for another to take over. */
const handOverMs = 1_500;
const handOverPollMs = 5;
/** When the leader stops relying on this node. Shorter than the limits of `/livez`, because nothing is killed for it. */
const stallLimits: HangLimits = { blockedSeconds: 3, waitingSeconds: 5 };

export class RaftRunner {
  readonly #context: ActorContext<RaftConfig>;
  readonly #now: () => number;
  readonly #state: RaftActorState;
  readonly #links: Links;
  readonly #ingress: Edge<IngressToRaft, RaftToIngress>;
  readonly #log: Edge<LogToRaft, RaftToLog>;
  readonly #store: Edge<StoreToRaft, RaftToStore>;
  readonly #pump: Pump<RaftActorInput>;
  readonly #snapshots: SnapshotTraffic;
  readonly #heartbeats: HeartbeatGauge;
  readonly #applyLag: ApplyLag;
  readonly #news: StatusNews;
  readonly #alarms: AlarmNews;
  readonly #space: SpaceNews;
  readonly #inquiry: InquiryNews;
  readonly #voterAlarms: VoterAlarmLog;
  readonly #receiving: ReceiveGauge;
  #watchdog: Watchdog | undefined;
  #paused = false;
  #ticker: NodeJS.Timeout | undefined;
  #deferral: NodeJS.Timeout | undefined;

  constructor(context: ActorContext<RaftConfig>, now: () => number) {
    const { config, supervisor, board } = context;
    this.#context = context;
    this.#now = now;
    this.#state = createRaftActor(config);
    this.#ingress = context.edge("ingress");
    this.#log = context.edge("log");
    this.#store = context.edge("store");
    this.#pump = new Pump((inputs) => this.#turn(inputs), { inputsPerTurnMax });
    this.#heartbeats = new HeartbeatGauge(board);
    this.#applyLag = new ApplyLag(board);
    this.#news = new StatusNews(config, (level, message, fields) => supervisor.log(level, message, fields));
    this.#alarms = new AlarmNews((level, message, fields) => supervisor.log(level, message, fields));
    this.#space = new SpaceNews((level, message, fields) => supervisor.log(level, message, fields));
    this.#inquiry = new InquiryNews((level, message, fields) => supervisor.log(level, message, fields));
    this.#voterAlarms = new VoterAlarmLog((level, message, fields) => supervisor.log(level, message, fields));
    this.#receiving = new ReceiveGauge(board, now);
    this.#snapshots = new SnapshotTraffic((message) => this.#store.send([message]));
    const { identity, addresses, peerQueueBytesMax: queueBytesMax, frameBytesMax } = config;
    const { peerConnectionsMax: connectionsMax, peerStrangersMax: strangersMax } = config;
    this.#links = new Links(
      {
        ...identity,
        raftAddr: addresses.raftAdvertise,
        voteHoldMs: config.options.voteHoldMs,
        levelMax: config.options.levelMax,
      },
      {
        onMessages: (from, messages) => this.#onPeerMessages(from, messages),
        onDisconnected: (peer) => this.#pump.push({ kind: "peerDisconnected", peer }),
        onUnreachable: (peer) => this.#pump.push({ kind: "peerUnreachable", peer }),
        expectedIncarnation: (nodeId) => expectedIncarnation(this.#state, nodeId),
        clusterLevel: () => levelOf(this.#state.core?.configuration ?? emptyConfiguration),
        hearsLeader: () => hearsLeader(this.#state),
        onSnapshotChunk: (from, message, offset, bytes, last) =>
          isBarred(this.#state, from)
            ? Promise.reject(new Error(`${from} was removed from the cluster`))
            : this.#receiving.track(this.#snapshots.store({ from, snapshot: message.snapshot, offset, bytes, last })),
        onLog: (level, message, fields) => supervisor.log(level, message, fields),
      },
      { queueBytesMax, frameBytesMax, connectionsMax, strangersMax },
      config.peerTls,
    );
  }

  async start(): Promise<void> {
    const { config, supervisor } = this.#context;
    this.#hear();
    const address = parseAddress(config.addresses.raftListen);
    if (address === null) throw new RangeError(`${config.addresses.raftListen} is not host:port`);
    supervisor.listening(await this.#links.listen(address.host, address.port));
    this.#ticker = setInterval(() => this.#pump.push({ kind: "tick" }), config.options.tickMs);
    this.#watchdog = new Watchdog(this.#context.board, stallLimits, (hung) => {
      this.#pump.push({ kind: "stallChanged", isStalled: hung.length > 0 });
    });
  }

  /** A leader transfers leadership first. After that, no more messages are sent. */
  async stop(): Promise<void> {
    this.#pump.push({ kind: "handOver" });
    const giveUpAt = this.#now() + (this.#isLeaderOfOthers() ? handOverMs : 0);
    while (this.#isLeaderOfOthers() && this.#now() < giveUpAt) {
      await sleep(handOverPollMs);
    }
    clearInterval(this.#ticker);
    this.#watchdog?.stop();
    clearTimeout(this.#deferral);
    this.#pump.stop();
    await this.#links.close();
    for (const edge of [this.#ingress, this.#log, this.#store]) edge.close();
  }

  setCuts(cuts: LinkCuts): void {
    this.#links.setCuts(cuts);
  }

  setAddresses(advertised: AdvertisedAddresses): void {
    this.#links.advertise(advertised.raftAdvertise);
    this.#news.setAddresses(advertised);
    this.#pump.push({ kind: "addressed", advertised });
  }

  /** Replaces the peer port's credentials, unless other nodes would reject the certificate. */
  setCredentials(credentials: Credentials): void {
    const { config, supervisor } = this.#context;
    const fault = ownCertificateFault(config.identity.nodeId, credentials.cert);
    if (fault !== undefined) supervisor.log("error", `the former certificate stays: ${fault}`);
    else this.#links.setCredentials(credentials);
  }

  expectPeers(places: readonly PeerPlace[]): void {
    for (const { id, raftAddr } of places) this.#links.expectAt(id, raftAddr);
  }

  #hear(): void {
    this.#ingress.onMessages((messages) => {
      for (const message of messages) this.#pump.push({ kind: "fromIngress", message }, "prompt");
    });
    this.#log.onMessages((messages) => {
      for (const message of messages)
        this.#pump.push({ kind: "fromLog", message }, mayWait(this.#state, message) ? "patient" : "prompt");
    });
    this.#store.onMessages((messages) => {
      for (const message of messages) {
        if (message.kind === "snapshotInstalled") {
          this.#applyLag.onReplaced();
          this.#receiving.onInstalled();
        }
        if (message.kind === "snapshotChunk" || message.kind === "snapshotChunkStored") this.#snapshots.settle(message);
        else this.#pump.push({ kind: "fromStore", message });
      }
    });
  }

  #onPeerMessages({ nodeId: from, incarnation, levelMax }: Sender, messages: readonly PeerMessage[]): void {
    for (const peerMessage of messages) {
      if (peerMessage.kind === "service") {
        this.#pump.push({ kind: "serviceFromPeer", from, incarnation, message: peerMessage.message });
        continue;
      }
      const { message, entries } = peerMessage;
      if (message.kind === "heartbeatRequest") this.#heartbeats.onHeard(this.#now());
      const { core } = this.#state;
      const urgency = core !== null && isRoutine(core, message) ? "patient" : "prompt";
      this.#pump.push({ kind: "fromPeer", message, entries, incarnation, levelMax }, urgency);
    }
    if (this.#paused || this.#pump.waiting < mailboxMax) return;
    this.#paused = true;
    this.#links.pause();
  }

  #turn(inputs: readonly RaftActorInput[]): void {
    const { board } = this.#context;
    const appliedIndex = board.get("appliedIndex");
    this.#applyLag.onApplied(appliedIndex, board.get("appliedAtUs") / 1000);
    try {
      const seen: Seen = {
        nowMs: this.#now(),
        appliedIndex,
        applySteps: board.get("applySteps"),
        stateAwaited: board.get("stateAwaited") === 1,
        leases: board.get("leases"),
        logAllowanceBytes: board.get("logAllowanceBytes"),
      };
      this.#carryOut(turn(this.#state, inputs, seen));
    } catch (cause) {
      this.#context.fail(cause);
      return;
    }
    if (!this.#paused || this.#pump.waiting > mailboxMax / 2) return;
    this.#paused = false;
    this.#links.resume();
  }

  #carryOut(effects: RaftActorEffects): void {
    // Before anything is sent: a message for a member must not reach its previous incarnation.
    if (effects.peers !== null) this.#connectTo(effects.peers.members);
    // Peers first: a write to their disks takes longer than one to the local disk.
    this.#sendToPeers(effects);
    this.#log.send(effects.toLog);
    this.#store.send(effects.toStore);
    if (effects.toStore.some(({ kind }) => kind === "apply")) {
      this.#applyLag.onHandedOn(startedCore(this.#state).log.emittedIndex, this.#now());
    }
    // Before ingress is notified: it reads the shared counters as soon as it knows that the core has started.
    showOnBoard(this.#state, this.#context.board, this.#links.queuedBytes());
    this.#ingress.send(effects.toIngress);
    if (effects.beginsDeferral)
      this.#deferral = setTimeout(() => this.#pump.push({ kind: "deferralOver" }), deferralMs);
    for (const text of effects.notes) this.#context.supervisor.log("debug", text);
    for (const { to, transfer, message, snapshot } of effects.sendSnapshots) {
      const readPart = this.#snapshots.reader(to, snapshot);
      void this.#links.sendSnapshot(to, message, readPart).then((delivered) => {
        this.#pump.push({ kind: "snapshotSent", to, transfer, delivered });
      });
    }
    if (this.#state.shown?.role !== "leader") this.#heartbeats.onNotLeading();
    if (this.#state.core !== null) this.#inquiry.onTurn(this.#state.core);
    if (this.#state.shown !== null) this.#news.onStatus(this.#state.shown, startedCore(this.#state).log.commitIndex);
    this.#alarms.onAlarms(this.#state.comparison.alarms, this.#state.shown?.role === "leader");
    this.#space.onSpace(this.#state.space.shown, this.#state.shown?.role === "leader");
    this.#voterAlarms.onHealth(this.#state.health.published);
    this.#receiving.publish();
  }

  #sendToPeers({ toPeers, serviceToPeers }: RaftActorEffects): void {
    const byPeer = new Map<NodeId, PeerMessage[]>();
    const to = (peer: NodeId): PeerMessage[] => {
      const known = byPeer.get(peer);
      if (known !== undefined) return known;
      const made: PeerMessage[] = [];
      byPeer.set(peer, made);
      return made;
    };
    for (const { message, entries } of toPeers) to(message.to).push({ kind: "core", message, entries });
    for (const { to: peer, message } of serviceToPeers) to(peer).push({ kind: "service", message });
    if (toPeers.some(({ message }) => message.kind === "heartbeatRequest")) this.#heartbeats.onSent(this.#now());
    for (const [peer, messages] of byPeer) {
      if (!this.#links.sendMessages(peer, messages)) this.#pump.push({ kind: "peerUnreachable", peer });
    }
  }

  #connectTo(members: Readonly<Record<NodeId, { readonly raftAddr: string }>>): void {
    const peers = new Map<NodeId, { readonly host: string; readonly port: number }>();
    for (const [id, { raftAddr }] of Object.entries(members)) {
      const address = parseDialledAddress(raftAddr);
      if (address !== null) peers.set(id, address);
    }
    this.#links.setPeers(peers);
  }

  #isLeaderOfOthers(): boolean {
    const shown = this.#state.shown;
    return shown !== null && shown.role === "leader" && shown.configuration.voters.length > 1;
  }
}
