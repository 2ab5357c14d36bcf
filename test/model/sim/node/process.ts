/**
 * @module
 * One process of a simulated node: the four production actors, joined by simulated channels, on its machine's disk.
 */

import { ingressDefaults } from "../../../../src/actors/ingress/context.ts";
import type { RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import { createIngress, type Ingress, type IngressInput } from "../../../../src/actors/ingress/step.ts";
import type { RaftConfig } from "../../../../src/actors/protocol/config.ts";
import { deferralMs, type RaftActorEffects, type RaftActorInput } from "../../../../src/actors/raft/input.ts";
import { SnapshotTraffic } from "../../../../src/actors/raft/snapshot-traffic.ts";
import { createRaftActor, type RaftActorState } from "../../../../src/actors/raft/state.ts";
import { mayDeferLogMessage } from "../../../../src/actors/raft/step/from-log.ts";
import { stepRaftActor as turnRaft } from "../../../../src/actors/raft/step/step.ts";
import { PendingRows } from "../../../../src/storage/state/level-state-view.ts";
import { RowStateView } from "../../../../src/storage/state/read/row-state-view.ts";
import type { RedoBatch } from "../../../../src/storage/state/redo-file.ts";
import { Wiring } from "../../../support/actors/wiring.ts";
import { numberOf } from "../../../support/numbered-tickets.ts";
import type { Random } from "../random.ts";
import { rowViewOf } from "../row-view.ts";
import type { World } from "../world.ts";
import { SimulatedLogActor } from "./log-actor.ts";
import { Hardware } from "./machine.ts";
import { type Lifecycle, SimulatedChannel, SimulatedMailbox } from "./mailbox.ts";
import { SimulatedRuns } from "./scan-caches.ts";
import { SimulatedStoreActor } from "./store-actor.ts";

/** The callbacks through which a process reports to the cluster and its checkers. */
export interface ProcessHooks {
  beforeRaftStep(process: SimulatedProcess, inputs: readonly RaftActorInput[]): void;
  afterRaftStep(process: SimulatedProcess, effects: RaftActorEffects): void;
  /** Sends messages and snapshots to other nodes. */
  sendToPeers(process: SimulatedProcess, effects: RaftActorEffects): void;
  respond(process: SimulatedProcess, requestId: number, outcome: RequestOutcome): void;
  onApplied: StoreListener<"onApplied">;
  onInstalled: StoreListener<"onInstalled">;
  /** The process exits because its disk or its code has failed. */
  onFailed(process: SimulatedProcess, cause: unknown): void;
}

type StoreListeners = Pick<ConstructorParameters<typeof SimulatedStoreActor>[0], "onApplied" | "onInstalled">;
type StoreListener<Name extends keyof StoreListeners> = (
  process: SimulatedProcess,
  ...args: Parameters<StoreListeners[Name]>
) => void;

export const actorNames = ["ingress", "raft", "log", "store"] as const;

/** The maximum staleness of a shared counter, in microseconds. */
const counterLagUsMax = 20_000;

/** Simulated snapshots are tiny. Seeds that have a `snapshotCost` take them to be this large, and so oversized. */
const oversizedBytes = 2 ** 30;
/** What each step of raft adds to the time for which a state has been small. */
const shrinkGainMs = 200;

/** A machine and the process that currently runs on it. */
export class Machine extends Hardware {
  process: SimulatedProcess | null = null;
}

export class SimulatedProcess implements Lifecycle {
  /** The id of its machine. */
  readonly id: string;
  readonly machine: Machine;
  /** Counts the processes of its machine, from 1. */
  readonly number: number;
  isAlive = true;
  pausedUntil = 0;
  readonly raft: RaftActorState;
  readonly ingress: Ingress;
  readonly log: SimulatedLogActor;
  readonly store: SimulatedStoreActor;
  readonly raftMailbox: SimulatedMailbox<RaftActorInput>;
  readonly ingressMailbox: SimulatedMailbox<IngressInput>;
  readonly snapshots: SnapshotTraffic;
  view: RowStateView | null = null;
  #viewOpensAtUs = 0;
  readonly #world: World;
  readonly #random: Random;
  readonly #hooks: ProcessHooks;
  readonly #wiring: Wiring;
  #seenApplied = { appliedIndex: 0, revision: 0, sinceUs: 0 };

  constructor(world: World, machine: Machine, config: RaftConfig, origin: number, hooks: ProcessHooks) {
    this.#world = world;
    this.machine = machine;
    this.id = machine.id;
    this.number = machine.starts;
    this.#hooks = hooks;
    const random = world.random(`process of ${this.id}`);
    this.#random = random;
    this.raft = createRaftActor(config);
    const limits = {
      ...ingressDefaults,
      nodeId: machine.nodeId,
      origin,
      pendingRequestsMax: 1000,
      proposalsInFlightMax: world.swarm.proposalsInFlightMax,
      // A simulation has few clients, so two are enough for a group commit.
      groupCommit: { ...ingressDefaults.groupCommit, writersMin: 2 },
      leaseReads: world.swarm.leaseReads,
      clusterVersionMin: machine.clusterVersionMin,
    };
    this.ingress = createIngress(limits, { view: () => this.view ?? undefined, now: () => machine.wallMs() });
    const fail = (cause: unknown): void => this.fail(cause);
    this.raftMailbox = new SimulatedMailbox(world, random, this, (inputs) => this.#stepRaft(inputs));
    this.ingressMailbox = new SimulatedMailbox(world, random, this, (inputs) => this.#stepIngress(inputs));
    const wiring = this.#wire(random);
    this.#wiring = wiring;
    this.log = new SimulatedLogActor({
      world,
      lifecycle: this,
      identity: machine.identity,
      files: machine.log,
      slots: machine.slots,
      peerRecords: machine.peerRecords,
      reply: wiring.logToRaft,
      fail,
    });
    this.store = new SimulatedStoreActor({
      world,
      lifecycle: this,
      nodeId: machine.nodeId,
      origin,
      disk: machine.disk,
      states: machine.states,
      nowMs: () => machine.nowMs(),
      toRaft: wiring.storeToRaft,
      toIngress: wiring.storeToIngress,
      onApplied: (meta) => hooks.onApplied(this, meta),
      onInstalled: (meta, rows) => hooks.onInstalled(this, meta, rows),
      fail,
    });
    this.snapshots = new SnapshotTraffic((message) => wiring.raftToStore([message]));
  }

  start(): void {
    this.#world.requestDrain();
    this.log.start().catch((cause: unknown) => this.fail(cause));
    this.store.start().catch((cause: unknown) => this.fail(cause));
    const { tickMs } = this.raft.config.options;
    this.#every(tickMs, this.raftMailbox);
    this.#every(2 * ingressDefaults.tickMs, this.ingressMailbox);
  }

  stall(actor: (typeof actorNames)[number], untilUs: number): void {
    const mailboxes = {
      ingress: this.ingressMailbox,
      raft: this.raftMailbox,
      log: this.log.mailbox,
      store: this.store.mailbox,
    };
    mailboxes[actor].stall(untilUs);
  }

  /** Schedules an actor's ticks. After a pause or a stall, all missed ticks collapse into one. */
  #every(intervalMs: number, mailbox: SimulatedMailbox<RaftActorInput> | SimulatedMailbox<IngressInput>): void {
    const { schedule } = this.#world;
    const next = (): void => {
      const intervalUs = (intervalMs * 1000) / this.machine.clockRate;
      schedule.after(intervalUs + this.#random.below(1000), fire);
    };
    const fire = (): void => {
      if (!this.isAlive) return;
      if (mailbox.blockedUntil > this.#world.now) return schedule.at(mailbox.blockedUntil, fire);
      mailbox.push({ kind: "tick" });
      next();
    };
    schedule.after(this.#random.below(intervalMs * 1000), next);
  }

  #wire(random: Random): Wiring {
    return new Wiring(
      {
        raft: (input) => this.#deliverToRaft(input),
        log: (input) => this.log.mailbox.push(input),
        store: (input) => this.store.mailbox.push(input),
        ingress: (input) => this.ingressMailbox.push(input),
      },
      (deliver) => {
        const channel = new SimulatedChannel(this.#world, random, this, deliver);
        return (messages) => channel.send(messages);
      },
    );
  }

  #deliverToRaft(input: RaftActorInput): void {
    const fromStore = input.kind === "fromStore" ? input.message : undefined;
    if (fromStore?.kind === "snapshotChunk" || fromStore?.kind === "snapshotChunkStored") {
      this.#world.requestDrain();
      this.snapshots.settle(fromStore);
    } else {
      this.raftMailbox.push(input, input.kind === "fromLog" && mayDeferLogMessage(this.raft, input.message));
    }
  }

  #stepRaft(inputs: readonly RaftActorInput[]): void {
    this.#hooks.beforeRaftStep(this, inputs);
    const { counters } = this.store;
    const effects = turnRaft(this.raft, inputs, {
      nowMs: this.machine.nowMs(),
      wallMs: this.machine.wallMs(),
      appliedIndex: counters.get("appliedIndex"),
      applySteps: counters.get("applySteps"),
      logAllowanceBytes: 0,
      snapshotCost: this.#world.swarm.snapshotCost,
      largestSnapshotBytes: oversizedBytes,
      stateAwaited: counters.get("stateAwaited") === 1,
      leases: counters.get("leases"),
    });
    this.#hastenShrink();
    this.#hooks.afterRaftStep(this, effects);
    this.#wiring.fromRaft(effects, () => this.#hooks.sendToPeers(this, effects));
    if (!effects.startsDeferral) return;
    this.#world.schedule.after(deferralMs * 1000, () => {
      if (this.isAlive) this.raftMailbox.push({ kind: "deferralOver" });
    });
  }

  /** Lets the wait for a snapshot of a shrunken state pass faster, so that such snapshots meet the faults. */
  #hastenShrink(): void {
    const { shrink } = this.raft;
    if (shrink.isInFlight) this.#world.coverage.sometimes("a snapshot was taken of a state that had shrunk");
    if (shrink.elapsedMs > 0) shrink.elapsedMs += shrinkGainMs;
  }

  #stepIngress(inputs: readonly IngressInput[]): void {
    const { appliedIndex, revision } = this.#readCounters();
    const effects = this.ingress.step(inputs, { nowMs: this.machine.nowMs(), appliedIndex, revision });
    this.#publishAwaiting(appliedIndex);
    this.#wiring.fromIngress(effects);
    for (const { ticket, outcome } of effects.responses) this.#hooks.respond(this, numberOf(ticket), outcome);
    if (effects.openView !== null) this.#openView(effects.openView.generation);
    this.#wakeIngressAt(this.ingress.wakeAtMs);
  }

  #wakeIngressAt(wakeAtMs: number): void {
    if (wakeAtMs === 0) return;
    const waitUs = Math.max(1, Math.ceil((wakeAtMs - this.machine.nowMs()) * 1000));
    this.#world.schedule.after(waitUs, () => {
      if (this.isAlive && this.ingress.wakeAtMs === wakeAtMs) this.ingressMailbox.push({ kind: "woken" });
    });
  }

  /** Publishes whether ingress waits for the state, as the real ingress thread does. */
  #publishAwaiting(seenIndex: number): void {
    const { awaitsState } = this.ingress;
    const { counters } = this.store;
    if (awaitsState === (counters.get("stateAwaited") === 1)) return;
    counters.set("stateAwaited", awaitsState ? 1 : 0);
    if (awaitsState && counters.get("appliedIndex") > seenIndex) this.ingressMailbox.push({ kind: "stateMoved" });
  }

  /** Reads the shared counters. Their values may be stale, but never decrease. */
  #readCounters(): { readonly appliedIndex: number; readonly revision: number } {
    const { counters } = this.store;
    const world = this.#world;
    const isFresh = world.now - this.#seenApplied.sinceUs > counterLagUsMax || !world.hits("staleCounters");
    if (isFresh) {
      const [appliedIndex, revision] = [counters.get("appliedIndex"), counters.get("revisionApplied")];
      this.#seenApplied = { appliedIndex, revision, sinceUs: world.now };
    }
    return this.#seenApplied;
  }

  /** Views open one after the other, as on the real ingress thread. */
  #openView(generation: number): void {
    this.#viewOpensAtUs = Math.max(this.#viewOpensAtUs, this.#world.now) + 50 + this.#random.below(500);
    this.#world.schedule.at(this.#viewOpensAtUs, () => {
      if (!this.isAlive) return;
      const written = this.store.rows(generation);
      const { counters } = this.store;
      const load = (): RedoBatch | null => {
        this.#world.coverage.sometimes("a pending batch was read");
        return written.redo;
      };
      const rows = new PendingRows(
        { get: (key) => written.get(key), view: () => rowViewOf(written) },
        { number: () => counters.get("pendingBatch"), load },
      );
      this.view = new RowStateView(
        (key) => rows.get(key),
        counters,
        () => Promise.resolve(),
        () => rows.view(),
        new SimulatedRuns(this.#world.coverage),
      );
      this.ingressMailbox.push({ kind: "viewOpened", generation });
    });
  }

  fail(cause: unknown): void {
    if (this.isAlive) this.#hooks.onFailed(this, cause);
  }
}
