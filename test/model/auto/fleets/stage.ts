/**
 * @module
 * The fleets of one run on their shared destination, and the moves that stories are made of.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import { Cores } from "../deploys/cores.ts";
import type { Ending } from "../deploys/plan.ts";
import type { SimProcess } from "../deploys/process.ts";
import { Store } from "../deploys/store.ts";
import { type Disk, tickMs, type Work, type World } from "../deploys/world.ts";
import { Checker } from "./checker.ts";
import { Fleet } from "./fleet.ts";
import type { Ledger } from "./ledger.ts";
import { Operator } from "./operator.ts";
import type { FleetsPlan } from "./plan.ts";

/** How long the operator watches a fleet that does not serve before each command. */
const patienceMs = 15_000;
const servingMsMax = 400_000;
const skewMsMax = 3_600_000;

export class Stage {
  readonly random: Random;
  readonly cores: Cores = new Cores();
  readonly store: Store;
  readonly ledger: Ledger;
  readonly checker: Checker;
  readonly operator: Operator;
  production: Fleet;
  /** Whether the apps write. */
  isBusy = true;
  nowMs = 0;
  readonly log: (line: string) => void;
  readonly #plan: FleetsPlan;
  readonly #fleets: Fleet[] = [];

  constructor(plan: FleetsPlan, random: Random, ledger: Ledger, log?: (line: string) => void) {
    this.random = random;
    this.ledger = ledger;
    this.#plan = plan;
    this.log = (line) => log?.(`${this.nowMs} ${line}`);
    this.store = new Store(plan, random, this.log);
    this.checker = new Checker(ledger, this.store, this.cores);
    this.operator = new Operator(this.store, ledger, random);
    this.production = this.newFleet("production", false);
  }

  /** The time by which a line names a loss. A voter lists once a minute, and folds change files 30 s after it saw them. */
  get reportMs(): number {
    return this.#plan.continuous === true ? 100_000 : 65_000;
  }

  newFleet(name: string, isAlone: boolean): Fleet {
    const { random, cores, store, checker, log } = this;
    const plan = this.#plan;
    const alone = { replicas: 1, expect: 1, hasFixedList: true, reusesAddresses: true } as const;
    const skewMs = plan.hasSkew ? random.below(2 * skewMsMax) - skewMsMax : 0;
    const world: World = {
      nowMs: this.nowMs,
      isDeploying: true,
      plan: isAlone ? { ...plan, ...alone } : plan,
      random,
      cores,
      backups: { plan: { ...plan, isAlone, skewMs }, store, witness: checker },
      instances: new Map(),
      listings: [],
      warnings: [],
      counts: { copies: 0, displacements: 0 },
      log,
    };
    const fleet = new Fleet(`${name}${this.#fleets.length}-`, world, plan.listsStopping);
    this.#fleets.push(fleet);
    return fleet;
  }

  tick(): void {
    this.nowMs += tickMs;
    const { nowMs, cores } = this;
    const worlds = this.#fleets.map(({ world }) => world);
    for (const world of worlds) world.nowMs = nowMs;
    this.store.tick(nowMs);
    for (const fleet of this.#fleets) fleet.tick();
    if (this.isBusy && nowMs % (5 * tickMs) === 0) cores.write();
    cores.tick(nowMs, this.#plan.hopsPerTick);
    this.checker.tick(nowMs, worlds);
  }

  /** Production's voters, in a random order. */
  voters(): SimProcess[] {
    const voters = this.production.running.filter(({ instance }) => instance?.shown?.node?.state === "voter");
    return this.#shuffled(voters);
  }

  mayStartFault(): void {
    const { random } = this;
    const { faults, faultRate } = this.#plan;
    if (random.next() >= faultRate) return;
    const fleet = random.pick([undefined, this.production.world]);
    this.store.startFault(random.pick(faults), random.pick([1_000, 8_000, 45_000, 70_000]), fleet);
  }

  *pause(ms: number): Work<void> {
    yield* this.until(() => false, ms);
  }

  /** Returns whether the condition came true in time. */
  *until(isMet: () => boolean, msMax: number): Work<boolean> {
    for (const endMs = this.nowMs + msMax; this.nowMs < endMs; yield) if (isMet()) return true;
    return false;
  }

  /** The operator helps meanwhile. Returns whether production serves. */
  *untilServing(): Work<boolean> {
    const { production } = this;
    for (const endMs = this.nowMs + servingMsMax; this.nowMs < endMs;) {
      if (yield* this.until(() => production.isServing, patienceMs)) return true;
      const processes = this.operator.attend(production);
      if (processes.length === 0) continue;
      yield* this.stop(production, { processes, ending: "kill" });
      production.start({ count: processes.length });
    }
    return false;
  }

  /** Stops the processes at about the same time, and returns their disks once all have ended. */
  *stop(fleet: Fleet, how: { processes?: readonly SimProcess[]; ending?: Ending } = {}): Work<Disk[]> {
    const { random } = this;
    const { processes = fleet.running, ending = random.pick(this.#plan.endings) } = how;
    const stopped = this.#shuffled(processes);
    const gapMsMax = random.pick([1, 300, 1_500]);
    this.mayStartFault();
    for (const process of stopped) {
      if (process.stop === null) process.requestStop(ending, this.#plan.graceMs, false);
      yield* this.pause(random.below(gapMsMax));
    }
    yield* this.until(() => stopped.every((process) => !fleet.running.includes(process)), Infinity);
    return stopped.map(({ disk }) => disk);
  }

  #shuffled(processes: readonly SimProcess[]): SimProcess[] {
    const keyed = processes.map((process) => ({ process, key: this.random.next() }));
    return keyed.sort((a, b) => a.key - b.key).map(({ process }) => process);
  }
}
