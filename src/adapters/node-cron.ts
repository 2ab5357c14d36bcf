/**
 * @module
 * The entry point of `balsa/node-cron`: lets one process run each tick of node-cron's distributed tasks.
 */

import { onAbort } from "../base/async/abort.ts";
import type { ClockTimer } from "../base/async/clock.ts";
import { cronPrefix } from "../base/recipe-keys.ts";
import { warn } from "../base/warn.ts";
import type { ClusterLink } from "../client/call/cluster-link.ts";
import { checkArguments } from "../client/check/arguments.ts";
import { checkBytes } from "../client/check/value.ts";
import { internalsOf } from "../client/internals.ts";
import { isTooFarAhead } from "../client/recipes/schedule/cluster-time.ts";
import type { StoreClient } from "../client/store-client.ts";
import { badRequest, runCall } from "../client/support/call-error.ts";
import { type AdapterOptions, adapterPrefixOf } from "./prefix.ts";
import { claimTick } from "./tick-claim.ts";

const clockCheckMs = 5_000;
/** By link, the function that compares the clock with its last reading. */
const clockChecks = new WeakMap<ClusterLink, () => void>();

/** Fits node-cron's interface of the same name. */
export interface RunCoordinator {
  /**
   * Claims a tick, and returns whether this process is to run it. `key` is `<task name>:<tick in ISO 8601>`. `ttlMs` is
   * ignored: a claim never expires.
   *
   * @example
   * if (await coordinator.shouldRun("report:2030-01-01T06:00:00.000Z")) await sendReport();
   */
  shouldRun(key: string, ttlMs?: number): Promise<boolean>;
}

/**
 * A run coordinator for node-cron. It stores each task's last tick below `prefix` (default `"cron/"`), and rejects a
 * tick that is not newer, or over a minute ahead of the cluster's clock.
 *
 * If a process's clock is set back by over a minute, the coordinator warns: restart the process, because node-cron
 * still waits for its planned tick.
 *
 * @example
 * cron.setRunCoordinator(runCoordinator(client));
 * cron.schedule("0 6 * * *", sendReport, { name: "report", distributed: true });
 */
export function runCoordinator(client: StoreClient, options?: AdapterOptions): RunCoordinator {
  checkArguments(arguments, 2, "runCoordinator(client, options)");
  const prefix = adapterPrefixOf(client, options, { adapter: "runCoordinator", prefix: cronPrefix });
  const link = internalsOf(client).link;

  return {
    shouldRun: (key, ttlMs) =>
      runCall("shouldRun", key, () => {
        // Only node-cron passes `ttlMs`. Other callers may follow a clock that is set back.
        if (ttlMs !== undefined) watchClock(link);
        const [name, tick] = parseKey(key);
        return claimTick(client, { prefix, name, tick });
      }),
  };
}

/** Warns whenever the clock is set back. node-cron then waits for the tick that it has planned, and calls nothing. */
function watchClock(link: ClusterLink): void {
  const { clock } = link;
  if (clock.isManual === true) return;
  // A clock may be ahead for less than the timer's period.
  if (clockChecks.has(link)) return clockChecks.get(link)?.();
  let beforeMs = clock.now();
  const check = (): void => {
    if (isTooFarAhead(beforeMs, clock.now()))
      warn(
        `the clock was set back from ${new Date(beforeMs).toISOString()}. ` +
          "node-cron may run no task in this process until that time, unless the process is restarted",
      );
    beforeMs = clock.now();
  };
  clockChecks.set(link, check);
  let timer: ClockTimer;
  const repeat = (): void => {
    check();
    timer = clock.setTimer(clockCheckMs, repeat).unref();
  };
  repeat();
  onAbort(link.closing, () => timer.cancel());
}

/** A task's name may contain colons. */
function parseKey(key: unknown): [name: string, tick: string] {
  checkBytes("the key", key);
  const [, name = "", tick = ""] = /^(.*):(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z)$/s.exec(String(key)) ?? [];
  if (Number.isNaN(Date.parse(tick)))
    throw badRequest('the key has to be a task\'s name and a tick, such as "report:2030-01-01T06:00:00.000Z"');
  return [name, tick];
}
