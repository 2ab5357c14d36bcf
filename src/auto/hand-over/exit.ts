/**
 * @module
 * What an instance does while the process exits: it tries to leave, and otherwise saves a final backup if one is due.
 * Threads do both, while the main thread polls them, and keeps shipping.
 *
 * The main thread first sets the instance's status to `closing`, so that newcomers count the slot as free.
 */

import { existsSync, writeSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../base/errors/caught.ts";
import { type LogLine, loggerOf } from "../../base/logger.ts";
import { leaveMsMax } from "../../cluster/options/defaults.ts";
import { type FinalBackup, failureLine } from "../backups/final-backup.ts";
import { type LeaveOutcome } from "../loop/leaving.ts";
import { pollTask, type TaskResult } from "../offline/task-thread.ts";
import type { InstanceRunner } from "../runner.ts";
import { type FinalOutcome, stillSavingMs } from "./ending.ts";
import { ExitShipping } from "./exit-shipping.ts";
import { toPortable, unportableReason } from "./portable.ts";

type WriteLine = (line: LogLine) => void;

/** Neither blocks nor throws. Gives null until the process may end, and then how the final backup went. */
export type ExitPoll = () => FinalOutcome | null;

/** Covers the checks before and after a wait. */
export const slackMs = 5_000;

export function startExit(runner: InstanceRunner, write: WriteLine): ExitPoll {
  const pollLeave = startLeave(runner, write);
  const shipper = runner.exitShipper(loggerOf(write));
  const shipping = shipper && new ExitShipping(shipper, write);
  let outcome: LeaveOutcome | null = null;
  let isPrepared: (() => boolean) | undefined;
  let pollBackup: ExitPoll | null = null;
  let backup: FinalOutcome | null = null;
  return () => {
    if (pollBackup !== null) {
      backup ??= pollBackup();
      // The last change file may be the only copy of its writes.
      return backup === "failed" && shipping?.pollUploads() === false ? null : backup;
    }
    outcome ??= pollLeave();
    if (outcome === null) {
      shipping?.poll();
      return null;
    }
    if (outcome !== "left") isPrepared ??= runner.instance?.prepareExit();
    const final = runner.finalBackup(outcome);
    const isShipped = final === null || shipping === null || shipping.finish();
    if (isPrepared?.() === false || !isShipped) return null;
    if (final === null) return runner.finalOutcome;
    pollBackup = startFinalBackup(final, () => runner.terminateNow(), write);
    return null;
  };
}

function startLeave({ instance }: InstanceRunner, write: WriteLine): () => LeaveOutcome | null {
  const fail = (reason: string): LeaveOutcome => {
    loggerOf(write).error(`this instance could not hand over, and its node may still be a member: ${reason}`);
    return "stays";
  };
  try {
    const plan = instance?.exitPlan() ?? null;
    if (plan === null) return () => "stays";
    return orElse(pollTask<LeaveOutcome>({ thread: "hand-over", plan }, leaveMsMax + slackMs, write), fail);
  } catch (cause) {
    return () => fail(messageOf(cause));
  }
}

function startFinalBackup(final: FinalBackup, stopNode: () => void, write: WriteLine): ExitPoll {
  const portable = toPortable(final);
  if (portable === null) return () => reportUnusableStore(final);
  const fail = (reason: string): FinalOutcome => {
    loggerOf(write).error(failureLine(final, reason));
    return "failed";
  };
  try {
    stopNode();
    const plan = { kind: "finalBackup", final: portable } as const;
    return orElse(pollTask<FinalOutcome>({ thread: "offline", plan }, stillSavingMs + slackMs, write), fail);
  } catch (cause) {
    return () => fail(messageOf(cause));
  }
}

/** Gives the task's value, or else the result of `fail`. */
function orElse<Value>(poll: () => TaskResult<Value> | null, fail: (reason: string) => Value): () => Value | null {
  return () => {
    const result = poll();
    return result && (result.kind === "done" ? result.value : fail(result.reason));
  };
}

/** Writes to stderr, because the program's log may buffer, and then never writes this line. */
export function reportUnusableStore(final: FinalBackup): FinalOutcome {
  if (!existsSync(join(final.root, "identity.json"))) return "none";
  const reason = `${unportableReason(final.destination)}. Await close() before process.exit()`;
  try {
    writeSync(process.stderr.fd, `balsa: ${failureLine(final, reason)}\n`);
  } catch {
    // A closed stderr must not change how the process ends.
  }
  return "failed";
}
