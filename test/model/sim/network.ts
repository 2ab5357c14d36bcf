/**
 * @module
 * The network between simulated nodes. A step's messages for one peer form one frame, which the sender encodes and the
 * receiver parses as untrusted input. A link is one direction between two processes, and reconnects when it breaks.
 */

import { expectedIncarnation, hasLeaderContact } from "../../../src/actors/raft/step/known-incarnation.ts";
import { defaultLinkLimits } from "../../../src/actors/transport/wire/limits.ts";
import {
  type PeerMessage,
  parsePeerMessage,
  peerMessageToWire,
} from "../../../src/actors/transport/wire/message-parser.ts";
import { decodeUntrusted, encodePooled } from "../../../src/base/cbor/codec.ts";
import { acceptsContact, contactTerm } from "../../../src/raft/election/contact.ts";
import { requiredClusterVersion } from "../../../src/raft/members/cluster-version.ts";
import { isRoutine } from "../../../src/raft/replication/routine.ts";
import { emptyConfiguration } from "../../../src/raft/types.ts";
import type { Machine, SimulatedProcess } from "./node/process.ts";
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

/** Both ends drop a link that has been silent for this long. */
const linkDeadUs = 5_000_000;
/** A frame that takes longer than this may arrive in parts. */
const slowFrameUs = 1000 * defaultLinkLimits.receiptIntervalMs;

interface Frame {
  readonly from: SimulatedProcess;
  /** The process that the link led to. */
  readonly to: SimulatedProcess;
  readonly bytes: Uint8Array;
  /**
   * Whether the frame may be dropped on its own or reordered. A forwarded proposal may not, because it travels within
   * one connection.
   */
  readonly isMovable: boolean;
}

interface Link {
  readonly from: string;
  readonly to: string;
  /** The result of `linkName`. */
  readonly name: string;
  epoch: number;
  lastArrival: number;
  /** The link is connecting until this time, and accepts no frames. */
  openFrom: number;
  /** Frames that wait for the partition to end. */
  held: Frame[];
  heldSince: number;
}

export class Network {
  readonly #world: World;
  readonly #random: Random;
  readonly #machines: ReadonlyMap<string, Machine>;
  readonly #links: Link[] = [];
  /** By sender, then by receiver. */
  readonly #linksFrom = new Map<string, Map<string, Link>>();
  /** The number of active cuts, by link name. */
  readonly #cuts = new Map<string, number>();
  /** For each process, the machine that last sent under the id of a replaced node. Responses go to that machine. */
  readonly #lastSenders = new WeakMap<SimulatedProcess, Map<string, Machine>>();
  /** Extra latency in microseconds, by link name. */
  readonly #extraLatencies = new Map<string, number>();
  /** Whether slow frames arrive in parts, as on thin links, instead of late and at once. */
  readonly #hasPartialFrames: boolean;

  constructor(world: World, machines: ReadonlyMap<string, Machine>) {
    this.#world = world;
    this.#random = world.random("network");
    this.#machines = machines;
    this.#hasPartialFrames = world.random("partialFrames").chance(1 / 3);
  }

  isCut(from: string, to: string): boolean {
    return this.#isCut(linkName(from, to));
  }

  /** Cuts these links, and returns a function that restores them. */
  cut(directions: readonly (readonly [from: string, to: string])[]): () => void {
    for (const [from, to] of directions)
      this.#cuts.set(linkName(from, to), (this.#cuts.get(linkName(from, to)) ?? 0) + 1);
    return () => {
      for (const [from, to] of directions) {
        const remaining = (this.#cuts.get(linkName(from, to)) ?? 1) - 1;
        this.#cuts.set(linkName(from, to), remaining);
        if (remaining === 0) this.#onRestored(this.#link(from, to));
      }
    };
  }

  /** Adds latency to these links, and returns a function that removes it. */
  addLatency(directions: readonly (readonly [from: string, to: string])[], extraUs: number): () => void {
    for (const [from, to] of directions) this.#extraLatencies.set(linkName(from, to), extraUs);
    return () => {
      for (const [from, to] of directions) this.#extraLatencies.delete(linkName(from, to));
    };
  }

  /** The machine that a process reaches under a node id, which several machines may share. */
  resolve(from: SimulatedProcess, nodeId: string): Machine | null {
    if (!this.#isReplaced(nodeId)) return this.#machines.get(nodeId) ?? null;
    const known = [...this.#machines.values()].filter((machine) => machine.nodeId === nodeId);
    const expected = expectedIncarnation(from.raft, nodeId);
    const own = known.find(({ identity }) => identity.incarnation === expected);
    const received = this.#lastSenders.get(from)?.get(nodeId);
    const isOwnUp = (own?.process ?? null) !== null;
    return (isOwnUp ? own : (received ?? own)) ?? known.at(-1) ?? null;
  }

  send(from: SimulatedProcess, nodeId: string, messages: readonly PeerMessage[]): void {
    const machine = this.resolve(from, nodeId);
    if (machine === null) return this.#notifyUnreachable(from, nodeId);
    const link = this.#link(from.id, machine.id);
    const target = machine.process;
    const isOpen = target !== null && link.openFrom <= this.#world.now && canRead(target, from);
    if (!isOpen) return this.#notifyUnreachable(from, nodeId);
    const bytes = encodePooled(messages.map(peerMessageToWire));
    const isMovable = !messages.some(({ kind, message }) => kind === "core" && message.kind === "forwardedProposal");
    const frame: Frame = { from, to: target, bytes, isMovable };
    if (this.#isCut(link.name)) return this.#hold(link, frame);
    this.#transmit(link, frame);
  }

  /** The latency of one snapshot chunk; null if it is lost. */
  travelUs(from: string, to: string): number | null {
    if (this.isCut(from, to) || this.isCut(to, from) || this.#world.hits("drop")) return null;
    return this.#delay(linkName(from, to));
  }

  /** Resets the connection. Frames in flight may be lost. */
  reset(from: string, to: string): void {
    const link = this.#link(from, to);
    link.epoch += 1;
    link.held = [];
    const { now } = this.#world;
    link.lastArrival = now;
    link.openFrom = now + this.#random.between(1_000, 60_000);
    const sender = this.#machines.get(from)?.process;
    const peer = this.#machines.get(to)?.nodeId;
    if (sender !== null && sender !== undefined && peer !== undefined) {
      this.#world.schedule.after(this.#random.between(50, 2_000), () => {
        if (sender.isAlive) sender.raftMailbox.push({ kind: "peerDisconnected", peer });
      });
    }
  }

  /** A process has exited. After a power cut, its peers get no connection reset. */
  onEnded(id: string, withPower: boolean): void {
    for (const other of this.#machines.keys()) {
      if (other === id) continue;
      if (withPower) this.reset(other, id);
      const link = this.#link(id, other);
      link.held = [];
      link.openFrom = 0;
    }
  }

  heal(): void {
    this.#cuts.clear();
    this.#extraLatencies.clear();
    for (const link of this.#links) this.#onRestored(link);
  }

  #transmit(link: Link, frame: Frame): void {
    const world = this.#world;
    if (frame.isMovable && world.hits("drop")) {
      world.trace.note("lost", frame.from.id, "bytes", frame.bytes.byteLength);
      return;
    }
    const arrival = world.now + this.#delay(link.name);
    if (this.#hasPartialFrames && arrival - world.now > slowFrameUs) {
      this.#drawContact(frame.from, frame.to, arrival - world.now);
      this.#drawContact(frame.to, frame.from, arrival - world.now);
    }
    if (frame.isMovable && world.hits("reorder")) this.#arriveAt(arrival + this.#random.below(50_000), link, frame);
    else {
      link.lastArrival = Math.max(link.lastArrival, arrival);
      this.#arriveAt(link.lastArrival, link, frame);
    }
    if (world.hits("duplicate")) {
      this.#noteRepeated(frame);
      this.#arriveAt(link.lastArrival + this.#random.below(20_000), link, frame);
    }
    if (world.hits("replay")) this.#replayLater(link, frame);
  }

  /** Delivers a receipt for a partial frame. Its term may be outdated by then. */
  #drawContact(from: SimulatedProcess, to: SimulatedProcess, withinUs: number): void {
    const world = this.#world;
    const random = world.random("partialFrames");
    const { nodeId: peer, incarnation } = from.machine.identity;
    const term = from.raft.core === null ? 0 : contactTerm(from.raft.core, to.machine.nodeId);
    const contact = { kind: "peerContact", peer, incarnation, term, ageMs: random.below(200) } as const;
    world.schedule.after(random.below(withinUs), () => {
      if (!world.isFaultPhase || !to.isAlive || to.raft.core === null) return;
      if (acceptsContact(to.raft.core, contact)) world.coverage.sometimes("a partial frame counted as contact");
      to.raftMailbox.push(contact, true);
    });
  }

  #arriveAt(time: number, link: Link, frame: Frame): void {
    const { epoch } = link;
    const { schedule } = this.#world;
    schedule.at(time, () => {
      const isCutOff = link.epoch !== epoch && this.#random.chance(0.5);
      if (!isCutOff) this.#deliver(link, frame, frame.to);
    });
  }

  /** Delivers the frame again later, possibly after its sender or receiver has restarted. */
  #replayLater(link: Link, frame: Frame): void {
    this.#world.schedule.after(this.#random.logUniform(10_000, 5_000_000), () => {
      const target = this.#machines.get(frame.to.id)?.process;
      if (target === null || target === undefined) return;
      if (target !== frame.to || !frame.from.isAlive) {
        this.#world.coverage.sometimes("an input came from before a restart");
      }
      this.#noteRepeated(frame);
      this.#deliver(link, frame, target);
    });
  }

  #noteRepeated({ isMovable }: Frame): void {
    if (!isMovable) this.#world.coverage.sometimes("a forwarded proposal was sent twice");
  }

  #noteRejection(toMember: string): void {
    const { rejections } = this.#world;
    rejections.set(toMember, (rejections.get(toMember) ?? 0) + 1);
  }

  #deliver(link: Link, frame: Frame, target: SimulatedProcess): void {
    if (!target.isAlive || !canRead(frame.from, target) || !this.#acceptsFrom(target, frame.from)) return;
    // After healing, a dead voter must look dead: a late frame would let the leader rightly count it as live.
    if (!this.#world.isFaultPhase && frame.from.machine.isAbandoned) return;
    const wires = decodeUntrusted(frame.bytes, defaultLinkLimits.codec) as readonly unknown[];
    const { nodeId: from, incarnation } = frame.from.machine.identity;
    const { clusterVersionMax } = frame.from.raft.config.options;
    for (const wire of wires) {
      const peerMessage = parsePeerMessage(wire, { from, to: target.machine.nodeId }, defaultLinkLimits);
      if (peerMessage.kind === "core") {
        const { message, entries } = peerMessage;
        this.#world.trace.note(message.kind, link.name, "term", message.term);
        if (message.kind === "appendEntriesRejected") this.#noteRejection(`${target.id}>${from}`);
        const { core } = target.raft;
        const isDeferred = core !== null && isRoutine(core, message);
        target.raftMailbox.push({ kind: "fromPeer", message, entries, incarnation, clusterVersionMax }, isDeferred);
      } else {
        target.raftMailbox.push({
          kind: "serviceFromPeer",
          from,
          incarnation,
          message: peerMessage.message,
        });
      }
    }
  }

  /**
   * Two machines may use one node id. As in the real handshake, an unexpected incarnation is accepted while the
   * receiver has contact with neither a leader nor the expected incarnation. It is also accepted at random, because
   * established connections are revalidated only against the membership.
   */
  #acceptsFrom(by: SimulatedProcess, { machine: from }: SimulatedProcess): boolean {
    const { raft, machine } = by;
    const { nodeId } = from;
    if (!this.#isReplaced(nodeId)) return true;
    const expected = expectedIncarnation(raft, nodeId);
    const own = [...this.#machines.values()].find((other) => {
      return other.nodeId === nodeId && other.identity.incarnation === expected;
    });
    const isOwn = expected === "" || own === from;
    if (!isOwn) this.#world.coverage.sometimes("a replaced node sent a message");
    const isOwnReachable = own !== undefined && own.process !== null && !this.isCut(own.id, machine.id);
    const isAccepted = isOwn || (!isOwnReachable && !hasLeaderContact(raft));
    if (isAccepted) this.#recordSender(by, from);
    return isAccepted || (this.#world.isFaultPhase && this.#random.chance(0.5));
  }

  #recordSender(by: SimulatedProcess, machine: Machine): void {
    const received = this.#lastSenders.get(by) ?? new Map<string, Machine>();
    this.#lastSenders.set(by, received);
    received.set(machine.nodeId, machine);
  }

  #isReplaced(nodeId: string): boolean {
    return this.#machines.has(`${nodeId}.2`);
  }

  #hold(link: Link, frame: Frame): void {
    const { now } = this.#world;
    if (link.held.length === 0) link.heldSince = now;
    link.held.push(frame);
    if (now - link.heldSince < linkDeadUs) return;
    link.held = [];
    this.#notifyUnreachable(frame.from, frame.to.machine.nodeId);
  }

  /** Either the held frames arrive late, or the connection is reset. */
  #onRestored(link: Link): void {
    const held = link.held.splice(0);
    if (held.length === 0) return;
    if (this.#random.chance(0.5)) for (const frame of held) this.#transmit(link, frame);
    else this.reset(link.from, link.to);
  }

  #notifyUnreachable(from: SimulatedProcess, peer: string): void {
    from.raftMailbox.push({ kind: "peerUnreachable", peer });
  }

  #isCut(name: string): boolean {
    return (this.#cuts.get(name) ?? 0) > 0;
  }

  #delay(name: string): number {
    const usual = 60 + this.#random.below(400);
    const delay = this.#world.hits("delay") ? Math.round(this.#random.logUniform(500, 800_000)) : usual;
    return delay + (this.#extraLatencies.get(name) ?? 0);
  }

  #link(from: string, to: string): Link {
    let links = this.#linksFrom.get(from);
    if (links === undefined) this.#linksFrom.set(from, (links = new Map<string, Link>()));
    const known = links.get(to);
    if (known !== undefined) return known;
    const name = linkName(from, to);
    const link: Link = { from, to, name, epoch: 0, lastArrival: 0, openFrom: 0, held: [], heldSince: 0 };
    links.set(to, link);
    this.#links.push(link);
    return link;
  }
}

/** Whether the node supports the cluster version that `by` requires. If not, both sides reject the handshake. */
export function canRead({ raft }: SimulatedProcess, by: SimulatedProcess): boolean {
  const [own, other] = [raft.config.options, by.raft.config.options];
  const required = requiredClusterVersion(other, by.raft.core?.configuration ?? emptyConfiguration);
  return own.clusterVersionMax >= required && other.clusterVersionMax >= (own.clusterVersionMin ?? 1);
}

function linkName(from: string, to: string): string {
  return `${from}>${to}`;
}
