/**
 * @module
 * Watches the grace period of an app with `restore` that survives its stop signal. If the app does not close in time,
 * the instance is suspended: its node stops, and the final backup is saved before the kill.
 */

import type { Clock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";

const checkMs = 100;
/** When the warning comes without `grace`. */
const warningMs = 10_000;
/** A kill may be late. A node that started just before it would outdate its final backup. */
const lateKillMs = 2_000;
/** Unlike a periodic backup, a final one first stops the node, replays its log, and writes a local file. */
const finalCostFactor = 2;
const namedTasksMax = 10;

/**
 * `voter`: `close()` would save a final backup. `follower`: another process runs the node, and this one would start it
 * again after that process's final backup. `none`: a kill costs no backup.
 */
export type KillRisk = "voter" | "follower" | "none";

export interface SlowShutdownDependencies {
  readonly graceMs: number | undefined;
  readonly clock: Clock;
  /** Aborts when the instance stops for good. */
  readonly stopped: AbortSignal;
  /** How long the slowest of the recent backups took; 0 if there was none. */
  readonly backupMs: () => number;
  readonly risk: () => Promise<KillRisk>;
  /** Stops the node, saves the final backup if one is due, and starts no node for this long. */
  readonly suspend: (ms: number) => void;
  /** The names of the tasks that still run. Null if the app has called `close()`. */
  readonly openTasks: () => readonly string[] | null;
  readonly warn: (message: string) => void;
}

export class SlowShutdown {
  readonly #dependencies: SlowShutdownDependencies;
  /** The earliest and latest time of the kill. They differ if an earlier event, such as SIGINT, has started the period. */
  #killAtMs = Number.NEGATIVE_INFINITY;
  #endAtMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: SlowShutdownDependencies) {
    this.#dependencies = dependencies;
  }

  /** The time until the final backup has to start. Infinity outside a watched grace period. */
  get msUntilBackup(): number {
    const { graceMs, clock, backupMs } = this.#dependencies;
    const nowMs = clock.monotonic();
    if (graceMs === undefined || nowMs >= this.#endAtMs) return Number.POSITIVE_INFINITY;
    const reservedMs = Math.min(Math.max(graceMs / 4, finalCostFactor * backupMs()), graceMs / 2);
    return Math.max(0, Math.ceil(this.#killAtMs - nowMs - reservedMs));
  }

  /** Call it for each signal on which the instance leaves. `msUntilKill` is null without `grace`. */
  watch(msUntilKill: number | null): void {
    const { clock, graceMs = Number.POSITIVE_INFINITY } = this.#dependencies;
    const nowMs = clock.monotonic();
    if (nowMs < this.#endAtMs) return;
    this.#endAtMs = nowMs + graceMs;
    this.#killAtMs = nowMs + (msUntilKill ?? graceMs);
    // Only the program's `log` can throw.
    (msUntilKill === null ? this.#warnLater() : this.#suspendBefore(this.#endAtMs)).catch(() => undefined);
  }

  async #suspendBefore(endAtMs: number): Promise<void> {
    const { clock, stopped, risk, suspend } = this.#dependencies;
    while (clock.monotonic() < endAtMs) {
      const current = this.msUntilBackup === 0 ? await risk() : "none";
      if (stopped.aborted) return;
      if (current !== "none") {
        const remainingMs = Math.max(0, endAtMs - clock.monotonic());
        suspend(remainingMs + lateKillMs);
        const when = `${Math.round(remainingMs / 100) / 10} s before the end of its grace period`;
        if (current === "voter") this.#warn(`${when}, so its node stops now for the final backup`);
        return;
      }
      await sleep(checkMs, stopped, { clock, background: true });
    }
  }

  async #warnLater(): Promise<void> {
    const { clock, stopped, risk } = this.#dependencies;
    await sleep(warningMs, stopped, { clock, background: true });
    if (stopped.aborted || (await risk()) !== "voter") return;
    const advice = "Set `grace` (BALSA_GRACE_PERIOD), so that it is saved in time";
    this.#warn(`${warningMs / 1_000} s after the stop signal, and a kill would prevent the final backup. ${advice}`);
  }

  #warn(detail: string): void {
    const tasks = this.#dependencies.openTasks();
    if (tasks !== null) this.#dependencies.warn(`the app had not closed ${detail}. ${describeTasks(tasks)}`);
  }
}

function describeTasks(tasks: readonly string[]): string {
  const names = [...new Set(tasks)];
  if (names.length === 0) return "No task of Balsa still runs: check what the app awaits before close()";
  const more = names.length > namedTasksMax ? `, and ${names.length - namedTasksMax} more` : "";
  return `These tasks still run: ${names.slice(0, namedTasksMax).join(", ")}${more}`;
}
