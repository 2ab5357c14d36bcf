/**
 * @module
 * One simulated machine: a disk, an address, and the supervisor loop around the decision function.
 */

import type { Random } from "../../../scripts/stage/random.ts";
import type * as decision from "../../../src/auto/decide/decide.ts";
import { formatRecord, parseRecord } from "../../../src/auto/decide/format.ts";
import {
  type Expect,
  emptyRecord,
  type InstanceAction,
  type InstanceRecord,
  type InstanceStatus,
  type Poll,
  type Situation,
} from "../../../src/auto/decide/types.ts";
import { type Checker, Violation } from "./checker.ts";
import type { Nodes, SimNode } from "./nodes.ts";

export type Logic = Pick<typeof decision, "decide" | "instanceStatusOf">;

/** What the hosts of one run share. */
export interface World {
  nowMs: number;
  readonly logic: Logic;
  readonly random: Random;
  readonly expect: Expect;
  /** Whether a list may be used at once. Safety must not depend on the wait for a stable list. */
  readonly hasFixedLists: boolean;
  readonly checker: Checker;
  readonly nodes: Nodes;
  readonly log: (line: string) => void;
  /** Called after each durable step, so that a fault can strike between two of them. */
  readonly afterStep: (host: Host) => void;
}

/** More steps than this without new input are an endless loop. */
const stepsMax = 10;

export class Host {
  readonly index: number;
  record: InstanceRecord;
  node: SimNode | null = null;
  isUp = false;
  /** Increases when the host gets a new address. */
  generation = 0;
  /** The latest response from each listed address. */
  polls: Map<string, Poll> = new Map();
  /** The statuses that it has shown at its current address, oldest first. */
  shown: InstanceStatus[] = [];
  action: InstanceAction = { kind: "wait", code: "no-peers", reason: "not started" };
  readonly #world: World;
  #unusedId: string;
  #recordAtMs = 0;
  #listAtMs = 0;
  #noSlotAtMs = -Infinity;
  #isNewcomer = true;

  constructor(index: number, world: World) {
    this.index = index;
    this.#world = world;
    this.#unusedId = this.#randomId();
    this.record = emptyRecord("app", this.#randomId());
  }

  get address(): string {
    return `host-${this.index}-${this.generation}:8091`;
  }

  get isReady(): boolean {
    return this.isUp && "waitsFor" in this.action && this.action.waitsFor === null;
  }

  start(): void {
    if (this.isUp) return;
    this.#log("starts");
    this.isUp = true;
    this.#isNewcomer = this.node === null;
    this.#recordAtMs = this.#listAtMs = this.#world.nowMs;
    this.#noSlotAtMs = -Infinity;
    this.polls = new Map([...this.polls.keys()].map((address) => [address, noResponse(address)]));
    if (this.node === null) return;
    this.node.core.restart();
    this.node.raftAddr = this.#addresses.raftAddr;
    this.node.end = null;
  }

  crash(): void {
    if (this.isUp) this.#log("crashes");
    this.isUp = false;
    this.node?.core.crash();
  }

  /** The clock jumps, as after a long pause, so that a timeout expires early. */
  jumpClock(): void {
    this.#recordAtMs -= 30_000;
  }

  move(): void {
    this.crash();
    this.generation += 1;
    this.shown = [];
  }

  loseDisk(): void {
    this.loseNode();
    this.#log("loses its record");
    this.record = emptyRecord("app", this.#randomId());
  }

  /** The node's files are lost, and the record survives. */
  loseNode(): void {
    this.crash();
    this.#deleteNode();
  }

  list(addresses: readonly string[]): void {
    if (addresses.length === this.polls.size && addresses.every((address) => this.polls.has(address))) return;
    this.#log(`lists ${addresses.join(" ")}`);
    this.#listAtMs = this.#world.nowMs;
    this.polls = new Map(addresses.map((address) => [address, this.polls.get(address) ?? noResponse(address)]));
  }

  /** Decides and acts until only new input can change the decision. */
  step(): void {
    const { logic, afterStep } = this.#world;
    for (let steps = 0; this.isUp; steps++) {
      if (steps > stepsMax)
        throw new Violation("forms when faults stop", `host ${this.index} repeats ${JSON.stringify(this.action)}`);
      const situation = this.#situation();
      this.action = logic.decide(situation);
      const isDone = !this.#act(this.action);
      this.shown.push(logic.instanceStatusOf(isDone ? situation : this.#situation()));
      if (isDone) return;
      afterStep(this);
    }
  }

  /** Returns whether the action changed the disk. */
  #act(action: InstanceAction): boolean {
    const { checker, nodes, nowMs } = this.#world;
    const place = { host: this.index, ...this.#addresses };
    switch (action.kind) {
      case "write":
        this.#log(`writes ${describeRecord(action.record)}`);
        checker.recordWritten(this.record, action.record);
        this.record = parseRecord(formatRecord(action.record));
        this.#recordAtMs = nowMs;
        this.#unusedId = this.#randomId();
        return true;
      case "found":
        this.#log(`founds as ${action.identity.nodeId}`);
        this.node = nodes.create(action.identity, { ...place, clusterId: action.founding.clusterId }, action.founding);
        return true;
      case "join":
        this.#log(`joins as ${action.identity.nodeId}`);
        this.node = nodes.create(action.identity, { ...place, clusterId: action.clusterId });
        return true;
      case "retire":
        if (this.node?.end === "noFreeSlot") this.#noSlotAtMs = nowMs;
        this.#deleteNode();
        return true;
      case "reject":
      case "halt":
        throw new Error(action.message);
      case "wait":
      case "client":
      case "run":
        return false;
    }
  }

  #situation(): Situation {
    const { nowMs, expect, nodes } = this.#world;
    return {
      options: { name: "app", expect, dropAfterMs: 4_000, found: true, standbys: 0, ...this.#addresses },
      process: { processId: this.#processId, mode: "staying", startedAtMs: 0, readyAtMs: null, clusterVersionMax: 18 },
      ageMs: nowMs - this.#recordAtMs,
      wallMs: nowMs,
      twinAgeMs: 0,
      leaderlessMs: 0,
      record: this.record,
      recordAgeMs: nowMs - this.#recordAtMs,
      polls: [...this.polls.values()],
      listAgeMs: this.#world.hasFixedLists ? Infinity : nowMs - this.#listAtMs,
      node: this.node === null ? null : nodes.viewOf(this.node),
      isNewcomer: this.#isNewcomer,
      noSlotAgeMs: nowMs - this.#noSlotAtMs,
      unusedId: this.#unusedId,
    };
  }

  /** The same across restarts, because a stale status of this host would otherwise look like a copy. */
  get #processId(): string {
    return String(this.index).padStart(32, "0");
  }

  get #addresses(): { httpAddr: string; raftAddr: string } {
    return { httpAddr: this.address, raftAddr: `host-${this.index}-${this.generation}:8092` };
  }

  #deleteNode(): void {
    if (this.node === null) return;
    this.#log(`deletes ${this.node.core.id} (${this.node.end ?? "lost"})`);
    this.#world.nodes.delete(this.node);
    this.node = null;
  }

  #randomId(): string {
    const part = (): string =>
      this.#world.random
        .below(2 ** 32)
        .toString(16)
        .padStart(8, "0");
    return part() + part() + part() + part();
  }

  #log(text: string): void {
    this.#world.log(`host ${this.index} ${text}`);
  }
}

export function noResponse(address: string): Poll {
  return { address, failure: "does not respond" };
}

function describeRecord({ id, round, stage }: InstanceRecord): string {
  const start = `${id.slice(0, 6)} round ${round} ${stage.kind}`;
  if (stage.kind === "empty") return start;
  if (stage.kind === "settled") return `${start} ${stage.clusterId.slice(0, 6)}`;
  return `${start} ${stage.founding.clusterId.slice(0, 6)} ballot ${stage.ballot} vote ${JSON.stringify(stage.vote)}`;
}
