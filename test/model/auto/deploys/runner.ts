/**
 * @module
 * Performs the tasks of `stepRunner` and the effects of `stepStop` for a simulated process.
 */

import type { Deadlines } from "../../../../src/auto/hand-over/deadlines.ts";
import type { FinalOutcome } from "../../../../src/auto/hand-over/ending.ts";
import {
  deadlinesAt,
  isSuspended,
  type StopContext,
  type StopEffect,
  type StopInput,
  type StopPlan,
  type StopState,
  stepStop,
} from "../../../../src/auto/hand-over/stop.ts";
import type { LogEffect } from "../../../../src/auto/loop/leaving.ts";
import {
  isTakingOver,
  newRunner,
  type RunnerInput,
  type RunnerState,
  type RunnerTask,
  stepRunner,
} from "../../../../src/auto/runner-step.ts";
import { newDirectory, SimSiblings } from "./siblings.ts";
import { pause, type SimDirectory, type Work, type World } from "./world.ts";

/** The pause between two attempts at the lock. */
const retryMs = 200;

export interface RunnerHost {
  readonly context: () => Omit<StopContext, "isOwner" | "hasCutJobs" | "isPassedOn" | "openTasks">;
  readonly isStarting: () => boolean;
  /** Whether the process that runs the instance is ready. */
  readonly isOwnerReady: () => boolean;
  readonly markClosing: () => void;
  readonly startLeaving: () => void;
  readonly endLoop: () => void;
  /** The next loop is not interrupted. */
  readonly restart: () => void;
  readonly saveFinal: () => Work<FinalOutcome>;
  readonly log: (line: LogEffect) => void;
}

export class SimRunner {
  readonly state: RunnerState;
  readonly stop: StopState;
  readonly siblings: SimSiblings;
  /** The work that runs beside the loop, such as the backups that cover a wait. */
  readonly background: Set<Work<unknown>> = new Set();
  readonly #world: World;
  readonly #host: RunnerHost;
  readonly #isShared: boolean;
  #saving: Work<void> | null = null;
  #isResuming = false;

  constructor(world: World, shared: SimDirectory | undefined, plan: StopPlan, host: RunnerHost) {
    this.state = newRunner(plan);
    this.stop = this.state.stop;
    this.siblings = new SimSiblings(world, shared ?? newDirectory());
    this.#world = world;
    this.#host = host;
    this.#isShared = shared !== undefined;
    this.notify({ kind: "tick" });
  }

  get context(): StopContext {
    const isOwner = this.state.lock !== "foreign";
    const isPassedOn = (): boolean => this.siblings.directory.isPassedOn;
    return { ...this.#host.context(), isOwner, hasCutJobs: false, isPassedOn, openTasks: () => [] };
  }

  get deadlines(): Deadlines {
    return deadlinesAt(this.stop, this.context);
  }

  get #isTakingOver(): boolean {
    const isInterrupted = this.stop.mode === "stopped" || isSuspended(this.stop);
    const facts = { isInterrupted, isLone: false, isStarting: this.#host.isStarting() };
    return this.#isShared && isTakingOver(this.state, { ...facts, isPassedOn: this.context.isPassedOn });
  }

  notify(input: StopInput): void {
    for (const effect of stepStop(this.stop, input, this.context)) this.#performEffect(effect);
  }

  /** Starts background work at once. */
  spawn(work: Work<unknown>): void {
    if (work.next().done !== true) this.background.add(work);
  }

  advance(): void {
    for (const work of this.background) if (work.next().done === true) this.background.delete(work);
  }

  close(): void {
    this.notify({ kind: "closing" });
    this.spawn(this.#stopAfterTakeOver());
  }

  /** Whether an exit has to finish a take-over first. A thread then ends the process as `close()` does. */
  resumesAtExit(): boolean {
    this.siblings.withdraw();
    if (this.#isResuming || !this.#isTakingOver) return this.#isResuming;
    this.#isResuming = true;
    this.close();
    return true;
  }

  /** From the start, or from the end of a loop. Returns true when a loop has to run, and false after the last task. */
  *untilRun(): Work<boolean> {
    const context = { replacement: () => null, absence: () => null, hasNewerOffer: () => this.siblings.hasNewerOffer };
    for (let input: RunnerInput = { kind: this.state.phase === "running" ? "done" : "round" }; ;) {
      const task = stepRunner(this.state, input, context);
      if (task.kind === "run") return true;
      input = yield* this.#performTask(task);
      if (task.kind === "end") return false;
    }
  }

  *save(): Work<void> {
    this.notify({ kind: "backupEnded", outcome: yield* this.#host.saveFinal() });
  }

  *#performTask(task: Exclude<RunnerTask, { kind: "run" }>): Work<RunnerInput> {
    switch (task.kind) {
      case "tryLock":
        return { kind: "lockTried", hasLock: this.siblings.tryLock() };
      case "follow":
        if (this.#host.isOwnerReady()) this.state.readyAtMs ??= this.context.wallMs;
        if (this.state.readyAtMs !== null) this.siblings.offer();
        break;
      case "prepare":
        if (this.siblings.directory.holder !== this.siblings) throw new Error("an instance starts without the lock");
        return { kind: "prepared" };
      case "backOff":
        throw task.cause;
      case "idle":
        yield* this.#idle();
        if (isSuspended(this.stop)) yield;
        break;
      case "pause":
        if (this.state.phase === "following") yield* pause(this.#world, retryMs);
        return { kind: "round" };
      case "end":
        if (task.savesBackup) yield* this.#idle();
        break;
    }
    return { kind: "done" };
  }

  *#idle(): Work<void> {
    this.notify({ kind: "idle" });
    if (this.#saving !== null) yield* this.#saving;
    this.#saving = null;
  }

  *#stopAfterTakeOver(): Work<void> {
    const endMs = this.#world.nowMs + this.deadlines.takeOverMs;
    while (this.#isTakingOver && this.#world.nowMs < endMs) yield;
    this.notify({ kind: "stop" });
  }

  *#checkSiblings(): Work<void> {
    this.notify({ kind: "siblingsChecked", hasLiveOffer: yield* this.siblings.hasLiveOffer() });
  }

  #performEffect(effect: StopEffect): void {
    const host = this.#host;
    switch (effect.kind) {
      case "markClosing":
        this.siblings.withdraw();
        return host.markClosing();
      case "startLeaving":
        return host.startLeaving();
      case "checkSiblings":
        return this.spawn(this.#checkSiblings());
      case "suspend":
      case "stop":
        return host.endLoop();
      case "saveBackup":
        this.#saving = this.save();
        return;
      case "unlock":
        if (this.state.lock === "held") this.state.lock = "released";
        return this.siblings.unlock();
      case "restart":
        return host.restart();
      case "log":
        return host.log(effect);
      case "releaseFailures":
        return;
    }
  }
}
