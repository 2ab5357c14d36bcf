/**
 * @module
 * One seeded run of instances of `auto`: a time of faults, and then a time without them in which the cluster must form.
 */

import { Random } from "../../../scripts/stage/random.ts";
import * as realLogic from "../../../src/auto/decide/decide.ts";
import type { Expect, FoundingProposal, Participant, Poll } from "../../../src/auto/decide/types.ts";
import { Checker, type Invariant } from "./checker.ts";
import { Host, type Logic, noResponse, type World } from "./host.ts";
import { isMajority, Nodes } from "./nodes.ts";

const tickMs = 100;
const recoveryMsMax = 90_000;
/** A response may be this many statuses old, and arrive after a newer one. */
const stalenessMax = 40;

export interface RunOptions {
  readonly logic?: Logic;
  /** The only check to make. Default: all. */
  readonly only?: Invariant | undefined;
  /** Ends the run when every instance knows its cluster, and never ticks a node. Much faster. */
  readonly foundingOnly?: boolean;
  /** The number of hosts in a run without faults. */
  readonly calmHosts?: number;
  readonly log?: (line: string) => void;
}

export interface RunResult {
  /** The time from the last fault until all instances were ready. Null if the cluster has lost its majority. */
  readonly recoveryMs: number | null;
  readonly writes: number;
  readonly abandoned: number;
  readonly disksLost: number;
}

/** Throws a Violation if a check fails. */
export function simulate(seed: number, options: RunOptions = {}): RunResult {
  return new Run(seed, options).run();
}

class Run {
  readonly #options: RunOptions;
  readonly #random: Random;
  readonly #world: World;
  readonly #hosts: Host[];
  /** Chances. Each run draws its own, so that some runs have only one kind of fault. */
  readonly #rates: Record<"tick" | "step" | "stale" | "slow" | "alias" | "jump", number>;
  readonly #faults: ((host: Host) => void)[];
  /** The fewest hosts in a list. Any two lists share more hosts than may be without their disk at a time. */
  readonly #listedMin: number;
  /** The hosts that have lost a disk, and do not know the cluster yet. */
  readonly #amnesiacs = new Set<Host>();
  /** When each cut link, named `from>to`, is restored. */
  readonly #cutUntilMs = new Map<string, number>();
  /** The age of each link's responses, in statuses. Latency is no fault, so it never stops. */
  readonly #lags: number[][];
  #isFaulty = true;
  #disksLost = 0;

  constructor(seed: number, options: RunOptions) {
    const random = new Random(Math.imul(seed, 0x9e3779b1));
    this.#random = random;
    this.#options = options;
    const size = options.calmHosts ?? random.pick([2, 3, 3, 3, 4, 5, 5, 6, 7]);
    const expect = random.pick(([1, 3, 3, 3, 5] satisfies Expect[]).filter((fewest) => fewest <= size));
    const checker = new Checker(options.only);
    this.#world = {
      nowMs: 0,
      logic: options.logic ?? realLogic,
      random,
      expect,
      hasFixedLists: options.calmHosts === undefined && this.#chance(0.7),
      checker,
      nodes: new Nodes(checker, (a, b) => this.#reaches(a, b) && this.#reaches(b, a)),
      log: (line) => options.log?.(`${this.#world.nowMs} ${line}`),
      afterStep: (host) => this.#mayStrike(host, this.#rates.step),
    };
    this.#hosts = Array.from({ length: size }, (_, index) => new Host(index, this.#world));
    const majority = Math.floor(size / 2) + 1;
    this.#listedMin = random.pick([majority, majority, Math.min(size, majority + 1), size]);
    this.#rates = {
      tick: random.pick([options.foundingOnly ? 0 : 0.005, 0.01, 0.04]),
      step: random.pick([0.02, 0.15, 0.4]),
      stale: random.pick([0, 0.03, 0.3]),
      slow: random.pick([0, 0.5, 0.8]),
      jump: random.pick([0, 0.1, 0.4]),
      alias: random.pick([0, 0, 0.3]),
    };
    const lagBound = options.calmHosts === undefined ? random.pick([1, 1, 4, 15]) : 1;
    this.#lags = this.#hosts.map(() => this.#hosts.map(() => random.below(lagBound)));
    this.#faults = this.#allFaults().filter(() => this.#chance(0.6));
  }

  run(): RunResult {
    const world = this.#world;
    const { calmHosts, foundingOnly } = this.#options;
    // Faults delay a founding, so most runs with nodes let the cluster form first.
    if (!foundingOnly && this.#chance(0.7)) this.#recover();
    this.#isFaulty = true;
    const faultyMs = calmHosts === undefined ? this.#random.pick([3_000, 10_000, 25_000]) : 0;
    const endMs = world.nowMs + faultyMs;
    for (const host of this.#hosts) host.list(this.#addressesOf(this.#someHosts()));
    this.#share(this.#someHosts());
    while (world.nowMs < endMs && !(foundingOnly && this.#isDone())) {
      for (const host of this.#hosts) {
        if (this.#chance(0.2)) host.start();
        this.#mayStrike(host, this.#rates.tick);
        this.#mayJumpClock(host);
      }
      if (this.#chance(0.03)) this.#share(this.#someHosts());
      this.#tick();
    }
    const recoveryMs = this.#recover();
    const { acknowledged, outcomes } = world.checker;
    const abandoned = [...outcomes.values()].filter((outcome) => outcome === "abandon").length;
    return { recoveryMs, writes: acknowledged.length, abandoned, disksLost: this.#disksLost };
  }

  #recover(): number | null {
    const world = this.#world;
    const startMs = world.nowMs;
    world.log("faults stop");
    this.#isFaulty = false;
    this.#cutUntilMs.clear();
    for (const host of this.#hosts) {
      host.start();
      host.list(this.#hosts.map(({ address }) => address));
      if (host.node !== null) host.node.isLeaving = false;
    }
    const writes = world.checker.acknowledged.length;
    const hasWritten = (): boolean => this.#options.foundingOnly === true || world.checker.acknowledged.length > writes;
    do {
      if (world.nowMs - startMs > recoveryMsMax) {
        if (world.nodes.hasLostMajority) {
          const survivors = world.nodes.all.map(({ core }) => core);
          world.checker.requireSurvival(survivors);
          return null;
        }
        const states = this.#hosts.map(({ index, action }) => `host ${index}: ${JSON.stringify(action)}`);
        world.checker.fail("forms when faults stop", states.join("\n"));
        break;
      }
      this.#tick();
    } while (!this.#isDone() || !hasWritten());
    return world.nowMs - startMs;
  }

  #isDone(): boolean {
    const hosts = this.#hosts;
    if (this.#options.foundingOnly) return hosts.every(({ record }) => record.stage.kind === "settled");
    const voters = hosts.filter(({ action }) => action.kind === "run");
    return hosts.every(({ isReady }) => isReady) && voters.length === Math.min(5, hosts.length);
  }

  #tick(): void {
    const world = this.#world;
    world.nowMs += tickMs;
    // All poll before any acts, so that news takes a tick to travel.
    for (const host of this.#hosts) {
      if (!host.isUp) continue;
      for (const address of host.polls.keys()) {
        if (!this.#isFaulty || !this.#chance(this.#rates.slow)) host.polls.set(address, this.#poll(host, address));
      }
    }
    for (const host of this.#hosts) {
      host.step();
      if (host.record.stage.kind === "settled") this.#amnesiacs.delete(host);
    }
    if (this.#options.foundingOnly) return;
    world.nodes.tick(!this.#isFaulty || this.#chance(0.2));
    for (const { core } of world.nodes.all) world.checker.requireVoterCount(core, world.expect);
  }

  #poll(from: Host, address: string): Poll {
    const to = this.#hosts.find((host) => address.endsWith(host.address));
    if (to === undefined || !to.isUp || !this.#reaches(from.index, to.index)) return noResponse(address);
    const age =
      this.#isFaulty && this.#chance(this.#rates.stale)
        ? this.#random.below(stalenessMax)
        : (this.#lags[from.index]?.[to.index] ?? 0);
    const status = to.shown.at(-1 - age);
    return status === undefined ? noResponse(address) : { address, status };
  }

  #reaches(from: number, to: number): boolean {
    return from === to || (this.#cutUntilMs.get(`${from}>${to}`) ?? 0) <= this.#world.nowMs;
  }

  #mayStrike(host: Host, chance: number): void {
    if (this.#isFaulty && this.#faults.length > 0 && this.#chance(chance)) this.#random.pick(this.#faults)(host);
  }

  /** Early timeouts make ballots compete. A proposer that has not voted would only give up, so it is mostly spared. */
  #mayJumpClock(host: Host): void {
    const { id, stage } = host.record;
    if (stage.kind !== "promised") return;
    const isSpared = stage.founding.voters[0]?.id === id && stage.vote === null;
    if (this.#chance(this.#rates.jump / (isSpared ? 10 : 1))) host.jumpClock();
  }

  #allFaults(): ((host: Host) => void)[] {
    return [
      (host) => host.crash(),
      (host) => this.#cut(host, this.#hosts, true),
      (host) => this.#cut(host, this.#hosts, false),
      (host) => this.#cut(host, [this.#random.pick(this.#hosts)], true),
      () => this.#share(this.#someHosts()),
      (host) => {
        host.move();
        this.#share(this.#hosts);
      },
      (host) => {
        if (!this.#mayLoseDisk(host)) return;
        this.#world.nodes.noteLoss(host.node);
        host.loseDisk();
        this.#amnesiacs.add(host);
        this.#disksLost += 1;
      },
      (host) => {
        const { stage } = host.record;
        if (stage.kind !== "settled" || !stage.hadNode || !this.#mayLoseDisk(host)) return;
        this.#world.nodes.noteLoss(host.node);
        host.loseNode();
      },
      ({ node }) => {
        if (node !== null) node.isLeaving = true;
      },
    ];
  }

  /** Hides the host from the others, and if `both`, the others from it. */
  #cut({ index }: Host, others: readonly Host[], both: boolean): void {
    const untilMs = this.#world.nowMs + this.#random.pick([500, 2_500, 5_000, 9_000]);
    this.#world.log(
      `host ${index} is ${both ? "cut" : "hidden"} from ${others.map((o) => o.index).join()} until ${untilMs}`,
    );
    for (const other of others) {
      this.#cutUntilMs.set(`${other.index}>${index}`, untilMs);
      if (both) this.#cutUntilMs.set(`${index}>${other.index}`, untilMs);
    }
  }

  /** The guarantees hold while lists overlap in a surviving disk, and a majority of the voters' disks survives. */
  #mayLoseDisk(victim: Host): boolean {
    const overlap = 2 * this.#listedMin - this.#hosts.length;
    if (new Set([...this.#amnesiacs, victim]).size >= overlap) return false;
    const others = this.#hosts.filter((host) => host !== victim).map(({ record }) => record);
    const foundings = this.#hosts.flatMap(({ record: { stage } }) =>
      stage.kind === "empty" ? [] : (stage.founding ?? []),
    );
    const survives = [...foundings, ...this.#openOffers()].every(({ voters }) => {
      const left = voters.filter((voter) => others.some(({ id, round }) => id === voter.id && round === voter.round));
      return isMajority(left.length, voters);
    });
    return survives && this.#world.nodes.survivesLossOf(victim.node);
  }

  /** The foundings that a host may still promise, because a stale status shows them. */
  #openOffers(): FoundingProposal[] {
    const statuses = this.#hosts.flatMap(({ shown, polls }) => [
      ...shown.slice(-stalenessMax),
      ...[...polls.values()].flatMap((poll) => ("status" in poll ? poll.status : [])),
    ]);
    const empty = this.#hosts.map(({ record }) => record).filter(({ stage }) => stage.kind === "empty");
    const mayPromise = ({ id, round }: Participant): boolean =>
      empty.some((record) => record.id === id && record.round === round);
    return statuses
      .flatMap(({ stage }) => (stage.kind === "promised" ? stage.founding : []))
      .filter(({ voters, clients }) => [...voters, ...clients].some(mayPromise));
  }

  #someHosts(): Host[] {
    const hosts = [...this.#hosts];
    const size = this.#chance(0.6) ? this.#listedMin : hosts.length;
    while (hosts.length > size) hosts.splice(this.#random.below(hosts.length), 1);
    return hosts;
  }

  /** Most of these hosts now list each other. The rest keep a stale list. */
  #share(hosts: readonly Host[]): void {
    const list = this.#addressesOf(hosts);
    for (const host of hosts) if (this.#chance(0.95)) host.list(list);
  }

  #addressesOf(hosts: readonly Host[]): string[] {
    return hosts.flatMap(({ address }) => (this.#chance(this.#rates.alias) ? [address, `alias-${address}`] : address));
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability;
  }
}
