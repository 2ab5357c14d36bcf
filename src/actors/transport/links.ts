/**
 * @module
 * All connections of one node to its peers: each node dials each other for what it says, and hears on what it
 * accepted. Everything here belongs to the raft thread; no callback but the questions is called from within a call.
 */

import type { Socket } from "node:net";
import { type Address, formatAddress, parseDialledAddress } from "../../base/address/address.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { PortTls } from "../../base/tls/mode.ts";
import type { Message } from "../../raft/message.ts";
import type { NodeId } from "../../raft/types.ts";
import { IncomingLink } from "./incoming-link.ts";
import type { LinkCallbacks, LinkCuts, LinkIdentity } from "./link-callbacks.ts";
import { type LinkContext, type LinkCounters, noCounts } from "./link-context.ts";
import { Listener } from "./listener.ts";
import { PeerLink } from "./peer-link.ts";
import { PeerTls, wayOf } from "./peer-tls.ts";
import { QuietLog } from "./quiet-log.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import { type ReadSnapshotPart, sendSnapshot } from "./snapshot-sender.ts";
import { type Hello, incarnationRefusal, levelRefusal } from "./wire/handshake.ts";
import { defaultLinkLimits, type LinkLimits } from "./wire/limits.ts";
import type { PeerMessage } from "./wire/message-parser.ts";
import { framesOf } from "./wire/peer-frames.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";

interface SnapshotUnderWay {
  readonly peer: NodeId;
  readonly abort: AbortController;
}

/** Where a peer says that it is, and where the membership had it when it said so. */
interface Claim {
  readonly address: Address;
  readonly insteadOf: Address;
}

/** How often established connections are looked after. */
const tickIntervalMs = 500;

export class Links {
  readonly counters: LinkCounters = noCounts();
  readonly #identity: LinkIdentity;
  readonly #callbacks: LinkCallbacks;
  readonly #limits: LinkLimits;
  readonly #context: LinkContext;
  readonly #listener: Listener;
  readonly #outgoing = new Map<NodeId, PeerLink>();
  /** The newest connection of each peer; an older one is closed. */
  readonly #incoming = new Map<NodeId, IncomingLink>();
  readonly #receivers = new Map<NodeId, SnapshotReceiver>();
  readonly #senders = new Map<NodeId, SnapshotUnderWay>();
  #peers: ReadonlyMap<NodeId, Address> = new Map();
  /** Who was expected while the membership was not known. */
  readonly #expected = new Map<NodeId, Address>();
  /** Peers that say of themselves, mostly on a connection that stands, that they are not where the membership has them. */
  readonly #claims = new Map<NodeId, Claim>();
  #cuts: { readonly to: ReadonlySet<NodeId>; readonly from: ReadonlySet<NodeId> } = { to: new Set(), from: new Set() };
  #raftAddr: string;
  #paused = false;
  #closed = false;
  #tickedAtMs: number = performance.now();
  readonly #ticker: NodeJS.Timeout;

  constructor(
    identity: LinkIdentity,
    callbacks: LinkCallbacks,
    limits: Partial<LinkLimits> = {},
    tls: PortTls = { mode: "off" },
  ) {
    this.#identity = identity;
    this.#callbacks = callbacks;
    this.#limits = { ...defaultLinkLimits, ...limits };
    if (this.#limits.queueBytesMax < this.#limits.frameBytesMax + 4) {
      throw new RangeError("queueBytesMax must hold at least one frame of frameBytesMax");
    }
    this.#raftAddr = identity.raftAddr;
    this.#context = this.#makeContext(tls);
    this.#listener = new Listener(this.#context, {
      incarnation: identity.incarnation,
      establishedCount: () => this.#incoming.size + this.#receivers.size,
      onWelcome: (socket, hello) => this.#onWelcome(socket, hello),
    });
    this.#ticker = setInterval(() => this.#tick(), tickIntervalMs);
  }

  /** Listens for peers; port 0 takes any. Resolves with the port; rejects with `StartError`. */
  listen(host: string, port: number): Promise<number> {
    return this.#listener.listen({ host, port });
  }

  /**
   * That peer says elsewhere that it is at `raftAddr`, where nobody has told the membership: it is dialled there as if it
   * had said so in a hello. Nothing changes for one that has connected by itself, or that the membership does not have.
   *
   * A node that knows no membership yet believes a certificate without a node's URI by this alone.
   */
  expectAt(peer: NodeId, raftAddr: string): void {
    const [insteadOf, address] = [this.#peers.get(peer), parseDialledAddress(raftAddr)];
    if (this.#peers.size === 0 && address !== null) this.#expected.set(peer, address);
    if (insteadOf === undefined || address === null || this.#incoming.has(peer)) return;
    this.#claims.set(peer, { address, insteadOf });
    this.#outgoing.get(peer)?.moveTo(address);
  }

  /** Of the connections from now on; those that stand go on. Nothing changes for a node without TLS. */
  setCredentials(credentials: Credentials): void {
    this.#context.tls.setCredentials(credentials);
  }

  /** What the next hellos say of where this node is reached. */
  advertise(raftAddr: string): void {
    this.#raftAddr = raftAddr;
  }

  /**
   * Who there is to be connected with, this node itself aside. Links to others end, but for those that this node only
   * knows from their own hello, which end with the connection on which it came. A peer that said there that it is
   * elsewhere now is dialled where it said, until it is given another address here or that connection ends.
   *
   * Every connection that stands is judged again, as its hello was: its node may have been replaced, or been let in
   * before this one knew its members.
   */
  setPeers(peers: ReadonlyMap<NodeId, Address>): void {
    const before = this.#peers;
    this.#peers = new Map([...peers].filter(([peer]) => peer !== this.#identity.nodeId));
    this.#judgeAgain();
    for (const [peer, address] of this.#peers) if (!before.has(peer)) this.#believeHello(peer, address);
    for (const [peer, address] of this.#peers) {
      const link = this.#outgoing.get(peer);
      if (link === undefined) this.#outgoing.set(peer, new PeerLink(peer, address, this.#context));
      else link.moveTo(this.#addressOf(peer, address));
    }
    for (const peer of this.#outgoing.keys()) this.#dropUnwanted(peer);
  }

  /**
   * Sends frames that are encoded already; they must not change afterwards. False: it is lost (no connection, or the
   * queue is full), and the core should hear `peerUnreachable`. True promises nothing.
   */
  send(peer: NodeId, frame: Uint8Array): boolean {
    return this.#outgoing.get(peer)?.send([frame]) ?? false;
  }

  /** Encodes messages into as few frames as hold them, unless the peer is down, and sends them; see `send`. */
  sendMessages(peer: NodeId, messages: readonly PeerMessage[]): boolean {
    const link = this.#outgoing.get(peer);
    if (messages.length === 0 || this.#cuts.to.has(peer)) return true;
    if (link === undefined || !link.isOpen) {
      this.counters.framesDropped += 1;
      return false;
    }
    const frames = orProtocolError("frameTooLarge", () => framesOf(messages, this.#limits.frameBytesMax));
    if (frames instanceof PeerProtocolError) {
      const message = `a message for peer ${peer} cannot be sent: ${frames.message}`;
      this.#context.log.say("error", `too large ${peer}`, message, { peer });
      return false;
    }
    return link.send(frames);
  }

  /**
   * Moves a snapshot to `peer` over a connection of its own; `message` is its InstallSnapshotRequest, which the peer's core
   * gets after the last byte. Resolves with whether it arrived whole; a second one to the same peer replaces the first.
   */
  async sendSnapshot(peer: NodeId, message: Message, readPart: ReadSnapshotPart): Promise<boolean> {
    this.#senders.get(peer)?.abort.abort();
    const address = this.#outgoing.get(peer)?.address;
    if (this.#closed || address === undefined || this.#isCut(peer)) return false;
    const underWay: SnapshotUnderWay = { peer, abort: new AbortController() };
    this.#senders.set(peer, underWay);
    try {
      return await sendSnapshot(peer, address, message, readPart, this.#context, underWay.abort.signal);
    } finally {
      if (this.#senders.get(peer) === underWay) this.#senders.delete(peer);
    }
  }

  /** Reads no more messages until `resume`: the mailbox is full. Snapshots pace themselves. */
  pause(): void {
    this.#paused = true;
    for (const link of this.#incoming.values()) link.pause();
  }

  resume(): void {
    this.#paused = false;
    for (const link of this.#incoming.values()) link.resume();
  }

  /** Waiting to be written, over all peers. */
  queuedBytes(): number {
    let bytes = 0;
    for (const link of this.#outgoing.values()) bytes += link.queuedBytes;
    return bytes;
  }

  /** Can something be sent to that peer right now? */
  isConnected(peer: NodeId): boolean {
    return this.#outgoing.get(peer)?.isEstablished ?? false;
  }

  /**
   * Fault switch: nothing goes to the ids of `to`, and nothing that the ids of `from` say is heard, as on a network that
   * drops every packet. Replaces what was cut before. Connections are left hanging, nobody hears of a close, and
   * none is made to or from a node that is cut off in either direction. Those no longer cut are dialled at once.
   */
  setCuts(cuts: LinkCuts): void {
    const before = new Set([...this.#cuts.to, ...this.#cuts.from]);
    this.#cuts = { to: new Set(cuts.to), from: new Set(cuts.from) };
    this.#listener.dropHeld();
    for (const { peer, abort } of this.#senders.values()) if (this.#isCut(peer)) abort.abort();
    for (const receiver of this.#receivers.values()) if (this.#isCut(receiver.from)) receiver.close();
    for (const peer of before) if (!this.#isCut(peer)) this.#outgoing.get(peer)?.retryNow();
  }

  /** Closes everything; no callback comes after it. Resolves when nothing is open any more. */
  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#ticker);
    for (const { abort } of this.#senders.values()) abort.abort();
    for (const link of this.#outgoing.values()) link.close();
    this.#outgoing.clear();
    for (const link of this.#incoming.values()) link.close();
    for (const receiver of this.#receivers.values()) receiver.close();
    await this.#listener.close();
  }

  #judgeAgain(): void {
    const callbacks = this.#callbacks;
    for (const link of [...this.#incoming.values(), ...this.#receivers.values()]) {
      const { nodeId, incarnation, levelMax } = link.sender;
      const refusal =
        levelRefusal(nodeId, levelMax, callbacks.clusterLevel()) ??
        incarnationRefusal(nodeId, incarnation, callbacks.expectedIncarnation(nodeId));
      if (refusal === undefined) continue;
      const message = `the connection from peer ${link.from} is closed: ${refusal.detail}`;
      this.#context.log.say("warn", `judged ${link.from}`, message, { peer: link.from });
      link.close();
      if (link instanceof IncomingLink) this.#onIncomingClosed(link);
    }
    for (const [peer, link] of this.#outgoing) link.keepTo(this.#context.expectedIncarnation(peer) ?? "");
  }

  #isCut(peer: NodeId): boolean {
    return this.#cuts.to.has(peer) || this.#cuts.from.has(peer);
  }

  #makeContext(tls: PortTls): LinkContext {
    const { nodeId, clusterId, incarnation, voteHoldMs, levelMax } = this.#identity;
    const callbacks = this.#callbacks;
    const unlessClosed = (call: () => void): void => {
      if (!this.#closed) call();
    };
    const log = new QuietLog(callbacks.onLog, this.#limits.logIntervalMs);
    const hosts = (): Iterable<readonly [NodeId, string]> =>
      [...(this.#peers.size === 0 ? this.#expected : this.#peers)].map(([peer, { host }]) => [peer, host]);
    return {
      limits: this.#limits,
      counters: this.counters,
      log,
      tls: new PeerTls(tls, hosts, log),
      keeper: {
        nodeId,
        clusterId,
        voteHoldMs,
        levelMax,
        clusterLevel: () => callbacks.clusterLevel(),
        expectedIncarnation: (peer) => callbacks.expectedIncarnation(peer),
        mayBeReplaced: (peer) => !this.#incoming.has(peer) && !callbacks.hearsLeader(),
        runsElsewhere: ({ from, incarnation, raftAddr }) => {
          const link = this.#incoming.get(from);
          const isOther = link?.isAlive === true && !link.isPaused && link.raftAddr !== raftAddr;
          return isOther && link.sender.incarnation === incarnation ? link.raftAddr : undefined;
        },
      },
      helloTo: (peer, purpose): Hello => ({
        clusterId,
        from: nodeId,
        to: peer,
        incarnation,
        purpose,
        raftAddr: this.#raftAddr,
        voteHoldMs,
        levelMax,
        level: callbacks.clusterLevel(),
      }),
      // A node is answered where it speaks from.
      expectedIncarnation: (peer) =>
        this.#incoming.get(peer)?.sender.incarnation ?? callbacks.expectedIncarnation(peer),
      isCutTo: (peer) => this.#cuts.to.has(peer),
      isCutFrom: (peer) => this.#cuts.from.has(peer),
      isCut: (peer) => this.#isCut(peer),
      deliver: (from, messages) => unlessClosed(() => callbacks.onMessages(from, messages)),
      heardPing: (from) => this.#outgoing.get(from)?.redial(),
      disconnected: (peer) => unlessClosed(() => callbacks.onDisconnected(peer)),
      unreachable: (peer) => unlessClosed(() => callbacks.onUnreachable(peer)),
    };
  }

  #onWelcome(socket: Socket, hello: Hello): void {
    const { from, incarnation, levelMax } = hello;
    const sender = { nodeId: from, incarnation, levelMax };
    if (hello.purpose === "snapshot") {
      this.#receivers.get(from)?.close();
      const onClosed = (receiver: SnapshotReceiver): void => {
        if (this.#receivers.get(from) === receiver) this.#receivers.delete(from);
      };
      const receiver = new SnapshotReceiver(sender, socket, this.#context, this.#callbacks.onSnapshotChunk, onClosed);
      this.#receivers.set(from, receiver);
      return;
    }
    this.#incoming.get(from)?.close();
    const { raftAddr } = hello;
    const link = new IncomingLink({ sender, raftAddr }, socket, this.#context, (closed) => {
      this.#onIncomingClosed(closed);
    });
    this.#incoming.set(from, link);
    if (this.#paused) link.pause();
    this.#reach(hello, wayOf(socket));
    this.#outgoing.get(from)?.keepTo(incarnation);
  }

  /** A peer that has just dialled is up, and knows best where it is. */
  #reach({ from, raftAddr }: Hello, way: string): void {
    const known = this.#outgoing.get(from);
    const address = parseDialledAddress(raftAddr);
    if (address !== null) {
      const insteadOf = this.#peers.get(from);
      if (insteadOf !== undefined) this.#claims.set(from, { address, insteadOf });
      if (known === undefined) this.#outgoing.set(from, new PeerLink(from, address, this.#context));
      else known.moveTo(address);
    }
    known?.retryNow();
    const fields = { peer: from, address: address === null ? "" : formatAddress(address) };
    this.#context.log.say("info", `accepted ${from}`, `peer ${from} has connected${way}`, fields);
  }

  /** A membership that is new here may be an old one, as when a log is read from its beginning: the hello came later. */
  #believeHello(peer: NodeId, insteadOf: Address): void {
    const address = parseDialledAddress(this.#incoming.get(peer)?.raftAddr ?? "");
    if (address !== null) this.#claims.set(peer, { address, insteadOf });
  }

  #onIncomingClosed(link: IncomingLink): void {
    if (this.#incoming.get(link.from) !== link) return;
    this.#incoming.delete(link.from);
    this.#claims.delete(link.from);
    const address = this.#peers.get(link.from);
    if (address !== undefined) this.#outgoing.get(link.from)?.moveTo(address);
    this.#dropUnwanted(link.from);
  }

  /** Where to dial a peer that the membership has at `known`. */
  #addressOf(peer: NodeId, known: Address): Address {
    const claim = this.#claims.get(peer);
    if (claim !== undefined && formatAddress(claim.insteadOf) === formatAddress(known)) return claim.address;
    this.#claims.delete(peer);
    return known;
  }

  #dropUnwanted(peer: NodeId): void {
    if (this.#peers.has(peer) || this.#incoming.has(peer)) return;
    this.#outgoing.get(peer)?.close();
    this.#outgoing.delete(peer);
  }

  #tick(): void {
    const nowMs = performance.now();
    const resumedAfterPause = nowMs - this.#tickedAtMs > 4 * tickIntervalMs;
    this.#tickedAtMs = nowMs;
    // Without a leader, other data directories are let in, too. One that stayed would keep the member's own one out.
    if (this.#callbacks.hearsLeader()) this.#judgeAgain();
    for (const link of this.#outgoing.values()) link.tick(nowMs, resumedAfterPause);
    for (const link of this.#incoming.values()) link.tick(nowMs, resumedAfterPause);
    for (const receiver of this.#receivers.values()) receiver.tick(nowMs, resumedAfterPause);
  }
}
