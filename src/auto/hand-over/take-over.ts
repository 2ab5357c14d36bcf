/**
 * @module
 * A process that exits while it takes over a directory has no running node, and so nothing that could hand over. Its
 * main thread cannot finish the start, so another thread starts the node again, and then closes it as `close()` does.
 */

import { type LogLine, loggerOf } from "../../base/logger.ts";
import { leaveMsMax } from "../../cluster/options/defaults.ts";
import type { CacheOptions, NodeOptions } from "../../cluster/options/options.ts";
import type { CheckedBackups } from "../backups/check-options.ts";
import { failureLine } from "../backups/final-backup.ts";
import type { DnsSource } from "../discovery.ts";
import { pollTask } from "../offline/task-thread.ts";
import type { AbandonedStart, InstanceRunner, Resumed, RunnerConfig } from "../runner.ts";
import { takeOverMsMax } from "./deadlines.ts";
import { stillSavingMs } from "./ending.ts";
import { type ExitPoll, reportUnusableStore, slackMs } from "./exit.ts";
import { type Portable, toPortable } from "./portable.ts";

/** A `RunnerConfig` without the program's functions, and what the main thread has left behind. Plain data. */
export interface TakeOverPlan
  extends AbandonedStart,
    Pick<RunnerConfig, "cluster" | "isAlone" | "given" | "startedAtMs"> {
  /** Null without the option, and for a store that only the main thread can use. */
  readonly backups: Portable<CheckedBackups> | null;
  readonly root: string;
  readonly options: Omit<NodeOptions, "log" | "signal" | "caches">;
  readonly caches: Readonly<Record<string, Omit<CacheOptions, "load">>>;
  /** Null if the list comes from a function. `addresses` then stands for it. */
  readonly peers: DnsSource | { readonly kind: "list"; readonly addresses: readonly string[] } | null;
  readonly hasProgram: boolean;
  readonly localToken: string | undefined;
  readonly isPrivate: boolean;
}

export function startTakeOver(config: RunnerConfig, runner: InstanceRunner, write: (line: LogLine) => void): ExitPoll {
  const log = loggerOf(write);
  const plan = planOf(config, runner.abandon());
  const silenceMsMax = Math.max(takeOverMsMax + leaveMsMax, stillSavingMs) + slackMs;
  const poll = pollTask<Resumed>({ thread: "take-over", plan }, silenceMsMax, write);
  const final = runner.describeFinalBackup();
  return () => {
    const result = poll();
    if (result === null) return null;
    if (result.kind === "failed") {
      log.error(`the node in ${plan.root} may still be a member: ${result.reason}`);
      if (final !== null) log.error(failureLine(final, result.reason));
      return final === null ? "none" : "failed";
    }
    const { isHandedOver, backup } = result.value;
    return isHandedOver || final === null || plan.backups !== null ? backup : reportUnusableStore(final);
  };
}

function planOf(config: RunnerConfig, abandoned: AbandonedStart): TakeOverPlan {
  const { cluster, peers, isAlone = false, backups, given, startedAtMs } = config;
  const { log: _log, signal: _signal, caches = {}, ...options } = config.options;
  const limitsOf = ({ load: _load, ...limits }: Partial<CacheOptions>): Omit<CacheOptions, "load"> => limits;
  return {
    ...abandoned,
    ...{ cluster, isAlone, given, startedAtMs, options },
    root: config.directory.root,
    caches: Object.fromEntries(
      Object.entries(caches).map(([name, cache]) => [name, typeof cache === "function" ? {} : limitsOf(cache)]),
    ),
    peers: peers.kind === "function" ? null : peers,
    backups: backups === undefined ? null : toPortable(backups),
    hasProgram: config.environment.hasProgram,
    localToken: config.environment.localToken,
    isPrivate: config.environment.isPrivate === true,
  };
}
