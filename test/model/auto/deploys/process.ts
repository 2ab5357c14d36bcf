/**
 * @module
 * A simulated process of the app: it boots, calls `auto`, and ends in one of the ways in `endings`.
 */

import { keepsDirectory } from "../../../../src/auto/hand-over/ending.ts";
import { cancellingSignals, noSignal, stepSignal } from "../../../../src/auto/hand-over/signals.ts";
import { Host } from "./host.ts";
import type { Ending } from "./plan.ts";
import { type Disk, readList, type World } from "./world.ts";

export interface Stop {
  readonly atMs: number;
  readonly ending: Ending;
  /** Infinity if the process ends by itself. */
  readonly killAtMs: number;
  /** What the process's list showed then. */
  readonly listed: readonly string[];
  /** Whether the probes of all other replicas succeeded then. */
  readonly isOnlyOneDown: boolean;
}

export interface Launch {
  readonly version: number;
  readonly disk: Disk;
  /** Processes with different secrets cannot talk to each other. */
  readonly secret?: number;
  /** Whether it never calls `auto`. */
  readonly isStuck?: boolean;
}

/** When a platform repeats its SIGTERM. */
const repeatMs = 300;

export class SimProcess {
  readonly address: string;
  readonly version: number;
  readonly disk: Disk;
  readonly startedAtMs: number;
  readonly bootedAtMs: number;
  instance: Host | null = null;
  stop: Stop | null = null;
  endedAtMs: number = Infinity;
  readonly #world: World;
  readonly #dnsPhase: number;
  readonly #secret: number;
  #exitAtMs = Infinity;
  #signals = noSignal;
  #blockAtMs = Infinity;
  #hasReacted = false;
  readonly #blockedMs = { atSignal: 0, later: 0 };

  constructor(world: World, address: string, { version, disk, secret = 1, isStuck = false }: Launch) {
    const { nowMs, plan, random, isDeploying } = world;
    this.#world = world;
    this.#secret = secret;
    this.address = address;
    this.version = version;
    this.disk = disk;
    this.startedAtMs = nowMs;
    const bootMs = isDeploying ? plan.bootMs / 2 + random.below(plan.bootMs / 2) : random.below(1_000);
    this.bootedAtMs = isStuck ? Infinity : nowMs + bootMs;
    this.#dnsPhase = random.below(30_000);
  }

  /** Whether it throws as soon as `auto` resolves. */
  get isBad(): boolean {
    return this.#world.plan.shape === "badVersion" && this.version > 1;
  }

  /** Without a probe, a platform sees only that the process has run for a moment. */
  get isAvailable(): boolean {
    const { plan, nowMs } = this.#world;
    if (this.stop !== null) return false;
    return plan.hasProbe ? this.instance?.isReady === true && !this.isBad : nowMs - this.startedAtMs >= 1_000;
  }

  requestStop(ending: Ending, graceMs: number, isOnlyOneDown: boolean): void {
    const { nowMs, plan, log } = this.#world;
    log(`${this.address} stops: ${ending}`);
    const killAtMs = ending === "kill" ? nowMs : nowMs + graceMs + plan.lateKillMs;
    this.stop = { atMs: nowMs, ending, killAtMs, listed: readList(this.#world, this.#dnsPhase), isOnlyOneDown };
    if (ending === "kill") return;
    if (ending !== "exception") this.#blockAtMs = nowMs + plan.blockAtShare * graceMs;
    this.#blockIfDue();
    if (this.instance?.isBlocked !== true) this.#react(ending);
  }

  #blockIfDue(): void {
    const { nowMs, plan } = this.#world;
    if (plan.blockMs === 0 || nowMs < this.#blockAtMs || this.instance?.phase === "exiting") return;
    this.#blockAtMs = Infinity;
    this.#blockedMs[this.#hasReacted ? "later" : "atSignal"] = plan.blockMs;
    this.instance?.block(plan.blockMs);
  }

  #react(ending: Ending): void {
    const { nowMs, plan } = this.#world;
    this.#hasReacted = true;
    if (ending !== "exception") this.#signal(ending);
    if (ending === "close" || ending === "unawaitedClose") this.instance?.close();
    if (ending === "exit" || ending === "exception") this.#exitAtMs = nowMs;
    if (ending === "unawaitedClose" || ending === "drain") this.#exitAtMs = nowMs + plan.drainMs;
  }

  tick(): void {
    const { nowMs, instances } = this.#world;
    if (this.stop === null && this.instance === null && nowMs >= this.bootedAtMs) {
      const setup = { address: this.address, disk: this.disk, dnsPhase: this.#dnsPhase, secret: this.#secret };
      this.instance = new Host(this.#world, setup);
      if (!instances.has(this.address)) instances.set(this.address, this.instance);
    }
    if (this.stop === null && this.isBad && this.instance?.state.isReady)
      this.requestStop("exception", Infinity, false);
    if (this.stop === null) return;
    this.#blockIfDue();
    if (this.instance?.isBlocked !== true) this.#runApp(this.stop);
    const isClosed = this.instance === null || this.instance.phase === "ended";
    if (isClosed || nowMs >= this.stop.killAtMs) this.#end(this.stop, isClosed ? "ends" : "is killed");
  }

  #runApp({ ending, atMs }: Stop): void {
    const { nowMs, plan } = this.#world;
    if (!this.#hasReacted && ending !== "kill") this.#react(ending);
    if (plan.repeatsSignal && ending !== "exception" && nowMs === atMs + repeatMs) this.#signal(ending);
    if (nowMs >= this.#exitAtMs && this.#signals.isForced) this.instance?.end();
    if (nowMs >= this.#exitAtMs) this.instance?.exit();
  }

  #signal(ending: Ending): void {
    const { nowMs } = this.#world;
    const { instance } = this;
    if (instance?.phase === "exiting") {
      if (cancellingSignals(this.#signals, nowMs, false).includes("SIGTERM")) instance.end();
      return;
    }
    const isClosing = instance?.runner.stop.mode === "stopped";
    const input = { signal: "SIGTERM", nowMs, isHandled: ending !== "signal", isClosing, isTerminal: false } as const;
    const { state, effect } = stepSignal(this.#signals, input);
    this.#signals = state;
    if (effect === "leave") instance?.runner.notify({ kind: "stopRequested" });
    if (effect === "end") this.#exitAtMs = nowMs;
    if (effect === "raise") instance?.end();
  }

  #end({ atMs, ending, killAtMs }: Stop, text: string): void {
    const { instances, nowMs, log, backups } = this.#world;
    const { address, instance, disk } = this;
    log(`${address} ${text}`);
    instance?.end();
    if (instances.get(address) === instance) instances.delete(address);
    this.endedAtMs = nowMs;
    // On a shared directory, only the last process owes a backup, and the story checks that.
    if (instance === null || ending === "kill" || disk.shared !== undefined) return;
    backups?.witness.ended(this.#world, {
      address,
      voter: instance.hasLeft || disk.core?.lastConfiguration.voters.includes(disk.core.id) !== true ? null : disk.core,
      stopAtMs: atMs,
      closeAtMs: instance.closeAtMs,
      periodEndMs: killAtMs - this.#world.plan.lateKillMs,
      killAtMs,
      hasExited: nowMs >= this.#exitAtMs,
      blockedMs: this.#blockedMs,
      hasFailed: instance.runner.stop.backup === "failed",
      unretried: instance.unretried,
      keepsDirectory: keepsDirectory(instance.runner.stop.backup),
    });
  }
}
