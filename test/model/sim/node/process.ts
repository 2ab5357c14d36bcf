/**
 * @module
 * One process of a simulated node: the four production actors, joined by simulated channels, on its machine's disk.
 */

import { ingressDefaults } from "../../../../src/actors/ingress/limits.ts";
import type { Outcome } from "../../../../src/actors/ingress/request.ts";
import { createIngress, type Ingress, type IngressInput } from "../../../../src/actors/ingress/step.ts";
import type { RaftConfig } from "../../../../src/actors/protocol/config.ts";
import { deferralMs, type RaftActorEffects, type RaftActorInput } from "../../../../src/actors/raft/input.ts";
import { SnapshotTraffic } from "../../../../src/actors/raft/snapshot-traffic.ts";
import { createRaftActor, type RaftActorState } from "../../../../src/actors/raft/state.ts";
import { mayWait } from "../../../../src/actors/raft/step/from-log.ts";
import { turn as turnRaft } from "../../../../src/actors/raft/step/step.ts";
import { RowStateView } from "../../../../src/storage/state/level-state-view.ts";
import { PendingRows } from "../../../../src/storage/state/pending-rows.ts";
import type { RedoBatch } from "../../../../src/storage/state/redo-file.ts";
import { Wiring } from "../../../support/actors/wiring.ts";
import { numberOf } from "../../../support/numbered-tickets.ts";
import { momentOf } from "../moment.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import { LogPart } from "./log-part.ts";
import { Hardware } from "./machine.ts";
import { type Life, Mailbox, SimulatedEdge } from "./mailbox.ts";
import { StorePart } from "./store-part.ts";

/** The callbacks through which a process reports to the cluster and its checkers. */
export interface Surroundings {
  beforeRaftTurn(process: SimulatedProcess, inputs: readonly RaftActorInput[]): void;
  afterRaftTurn(process: SimulatedProcess, effects: RaftActorEffects): void;
  /** Sends messages and snapshots to other nodes. */
  carry(process: SimulatedProcess, effects: RaftActorEffects): void;
  answer(process: SimulatedProcess, requestId: number, outcome: Outcome): void;
  onApplied: StorePartListener<"onApplied">;
  onInstalled: StorePartListener<"onInstalled">;
  /** The process exits because its disk or its code has failed. */
  onFailed(process: SimulatedProcess, cause: unknown): void;
}

type StoreListeners = Pick<ConstructorParameters<typeof StorePart>[0], "onApplied" | "onInstalled">;
type StorePartListener<Name extends keyof StoreListeners> = (
  process: SimulatedProcess,
  ...said: Parameters<StoreListeners[Name]>
) => void;

export const actorNames = ["ingress", "raft", "log", "store"] as const;

/** The maximum staleness of a shared counter, in microseconds. */
const boardLagUsMax = 20_000;

/** A machine and the process that currently runs on it. */
export class Machine extends Hardware {
  process: SimulatedProcess | null = null;
}

export class SimulatedProcess implements Life {
  /** The id of its machine. */
  readonly id: string;
  readonly machine: Machine;
  /** Counts the processes of its machine, from 1. */
  readonly number: number;
  isAlive = true;
  pausedUntil = 0;
  readonly raft: RaftActorState;
  readonly ingress: Ingress;
  readonly log: LogPart;
  readonly store: StorePart;
  readonly raftMailbox: Mailbox<RaftActorInput>;
  readonly ingressMailbox: Mailbox<IngressInput>;
  readonly snapshots: SnapshotTraffic;
  view: RowStateView | null = null;
  readonly #world: World;
  readonly #random: Random;
  readonly #surroundings: Surroundings;
  readonly #wiring: Wiring;
  #seenApplied = { appliedIndex: 0, revision: 0, sinceUs: 0 };

  constructor(world: World, machine: Machine, config: RaftConfig, origin: number, surroundings: Surroundings) {
    this.#world = world;
    this.machine = machine;
    this.id = machine.id;
    this.number = machine.starts;
    this.#surroundings = surroundings;
    const random = world.random(`process of ${this.id}`);
    this.#random = random;
    this.raft = createRaftActor(config);
    this.ingress = createIngress({
      ...ingressDefaults,
      nodeId: machine.nodeId,
      origin,
      pendingRequestsMax: 1000,
      proposalsInFlightMax: world.swarm.proposalsInFlightMax,
      // A simulation has few clients, so two are enough for a group commit.
      gathering: { ...ingressDefaults.gathering, writersMin: 2 },
      leaseReads: world.swarm.leaseReads,
    });
    const fail = (cause: unknown): void => this.fail(cause);
    this.raftMailbox = new Mailbox(world, random, this, (inputs) => this.#turnRaft(inputs));
    this.ingressMailbox = new Mailbox(world, random, this, (inputs) => this.#turnIngress(inputs));
    const wiring = this.#wire(random);
    this.#wiring = wiring;
    this.log = new LogPart({
      world,
      life: this,
      identity: machine.identity,
      files: machine.log,
      slots: machine.slots,
      witness: machine.witness,
      reply: wiring.logToRaft,
      fail,
    });
    this.store = new StorePart({
      world,
      life: this,
      nodeId: machine.nodeId,
      origin,
      disk: machine.disk,
      states: machine.states,
      nowMs: () => machine.nowMs(),
      toRaft: wiring.storeToRaft,
      toIngress: wiring.storeToIngress,
      onApplied: (meta) => surroundings.onApplied(this, meta),
      onInstalled: (meta, rows) => surroundings.onInstalled(this, meta, rows),
      fail,
    });
    this.snapshots = new SnapshotTraffic((message) => wiring.raftToStore([message]));
  }

  start(): void {
    this.#world.touch();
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
  #every(intervalMs: number, mailbox: Mailbox<RaftActorInput> | Mailbox<IngressInput>): void {
    const { schedule } = this.#world;
    const next = (): void => {
      const intervalUs = (intervalMs * 1000) / this.machine.clockRate;
      schedule.after(intervalUs + this.#random.below(1000), fire);
    };
    const fire = (): void => {
      if (!this.isAlive) return;
      if (mailbox.freeFrom > this.#world.now) return schedule.at(mailbox.freeFrom, fire);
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
        const channel = new SimulatedEdge(this.#world, random, this, deliver);
        return (messages) => channel.send(messages);
      },
    );
  }

  #deliverToRaft(input: RaftActorInput): void {
    const fromStore = input.kind === "fromStore" ? input.message : undefined;
    if (fromStore?.kind === "snapshotChunk" || fromStore?.kind === "snapshotChunkStored") {
      this.#world.touch();
      this.snapshots.settle(fromStore);
    } else {
      this.raftMailbox.push(input, input.kind === "fromLog" && mayWait(this.raft, input.message));
    }
  }

  #turnRaft(inputs: readonly RaftActorInput[]): void {
    this.#surroundings.beforeRaftTurn(this, inputs);
    const { board } = this.store;
    const effects = turnRaft(this.raft, inputs, {
      nowMs: this.machine.nowMs(),
      appliedIndex: board.get("appliedIndex"),
      applySteps: board.get("applySteps"),
      logAllowanceBytes: 0,
      stateAwaited: board.get("stateAwaited") === 1,
      leases: board.get("leases"),
    });
    this.#surroundings.afterRaftTurn(this, effects);
    this.#wiring.fromRaft(effects, () => this.#surroundings.carry(this, effects));
    if (!effects.beginsDeferral) return;
    this.#world.schedule.after(deferralMs * 1000, () => {
      if (this.isAlive) this.raftMailbox.push({ kind: "deferralOver" });
    });
  }

  #turnIngress(inputs: readonly IngressInput[]): void {
    const { appliedIndex, revision } = this.#seen();
    const effects = this.ingress.turn(inputs, { nowMs: this.machine.nowMs(), appliedIndex, revision });
    this.#showAwaiting(appliedIndex);
    this.#wiring.fromIngress(effects);
    for (const { ticket, outcome } of effects.answers) this.#surroundings.answer(this, numberOf(ticket), outcome);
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
  #showAwaiting(seenIndex: number): void {
    const { awaitsState } = this.ingress;
    const { board } = this.store;
    if (awaitsState === (board.get("stateAwaited") === 1)) return;
    board.set("stateAwaited", awaitsState ? 1 : 0);
    if (awaitsState && board.get("appliedIndex") > seenIndex) this.ingressMailbox.push({ kind: "stateMoved" });
  }

  /** Reads the shared counters. Their values may be stale, but never decrease. */
  #seen(): { readonly appliedIndex: number; readonly revision: number } {
    const { board } = this.store;
    const world = this.#world;
    const isFresh = world.now - this.#seenApplied.sinceUs > boardLagUsMax || !world.hits("lateBoard");
    if (isFresh) {
      const [appliedIndex, revision] = [board.get("appliedIndex"), board.get("revisionApplied")];
      this.#seenApplied = { appliedIndex, revision, sinceUs: world.now };
    }
    return this.#seenApplied;
  }

  #openView(generation: number): void {
    this.#world.schedule.after(50 + this.#random.below(500), () => {
      if (!this.isAlive) return;
      const written = this.store.rows(generation);
      const { board } = this.store;
      const load = (): RedoBatch | null => {
        this.#world.coverage.sometimes("a pending batch was read");
        return written.redo;
      };
      const rows = new PendingRows(
        { get: (key) => written.get(key), moment: () => momentOf(written) },
        { number: () => board.get("pendingBatch"), load },
      );
      this.view = new RowStateView(
        (key) => rows.get(key),
        board,
        () => Promise.resolve(),
        () => rows.moment(),
      );
      this.ingressMailbox.push({ kind: "viewOpened", generation });
    });
  }

  fail(cause: unknown): void {
    if (this.isAlive) this.#surroundings.onFailed(this, cause);
  }
}
