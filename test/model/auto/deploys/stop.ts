/**
 * @module
 * Performs the effects of `stepStop` for a simulated process, which has no siblings.
 */

import type { Deadlines } from "../../../../src/auto/hand-over/deadlines.ts";
import type { FinalOutcome } from "../../../../src/auto/hand-over/ending.ts";
import {
  deadlinesAt,
  newStop,
  type StopContext,
  type StopEffect,
  type StopInput,
  type StopPlan,
  type StopState,
  stepStop,
} from "../../../../src/auto/hand-over/stop.ts";
import type { LogEffect } from "../../../../src/auto/loop/leaving.ts";
import type { Work } from "./world.ts";

export interface StoppedHost {
  readonly context: () => Omit<StopContext, "isOwner" | "hasCutJobs" | "isPassedOn" | "openTasks">;
  readonly markClosing: () => void;
  readonly startLeaving: () => void;
  readonly endLoop: () => void;
  readonly restartLoop: () => void;
  readonly saveFinal: () => Work<FinalOutcome>;
  readonly log: (line: LogEffect) => void;
}

export class SimStop {
  readonly state: StopState;
  readonly #host: StoppedHost;
  #saving: Work<void> | null = null;

  constructor(plan: StopPlan, host: StoppedHost) {
    this.state = newStop(plan);
    this.#host = host;
    this.step({ kind: "tick" });
  }

  get context(): StopContext {
    return { ...this.#host.context(), isOwner: true, hasCutJobs: false, isPassedOn: () => false, openTasks: () => [] };
  }

  get deadlines(): Deadlines {
    return deadlinesAt(this.state, this.context);
  }

  step(input: StopInput): void {
    for (const effect of stepStop(this.state, input, this.context)) this.#perform(effect);
  }

  /** Follows the end of the loop. Returns true once the instance has ended for good, and false after a restart. */
  *idle(): Work<boolean> {
    for (; ; yield) {
      const isLast = this.state.mode === "stopped";
      this.step({ kind: "idle" });
      if (this.#saving !== null) yield* this.#saving;
      this.#saving = null;
      if (isLast || this.state.phase === "running") return isLast;
    }
  }

  *save(): Work<void> {
    this.step({ kind: "backupEnded", outcome: yield* this.#host.saveFinal() });
  }

  #perform(effect: StopEffect): void {
    const host = this.#host;
    switch (effect.kind) {
      case "markClosing":
        return host.markClosing();
      case "startLeaving":
        return host.startLeaving();
      case "checkSiblings":
        return this.step({ kind: "siblingsChecked", hasLiveOffer: false });
      case "suspend":
      case "stop":
        return host.endLoop();
      case "saveBackup":
        this.#saving = this.save();
        return;
      case "restart":
        return host.restartLoop();
      case "log":
        return host.log(effect);
      case "releaseFailures":
      case "unlock":
        return;
    }
  }
}
