/**
 * @module
 * The I/O around `stepLeaving`. It runs on the main thread for `close()`, and on a thread of its own while the process
 * exits.
 */

import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { type Logger } from "../../base/logger.ts";
import type { DepartingNode } from "../decide/departure.ts";
import type { Poll } from "../decide/types.ts";
import type { PeerList } from "../discovery.ts";
import type { HostedNode } from "../hosted-node.ts";
import {
  type LeaveOutcome,
  type LeavingInput,
  type LeavingTask,
  newLeaving,
  pollMsMax,
  stepLeaving,
} from "../loop/leaving.ts";
import { type OwnProcess, surveyedPolls } from "../loop/poll-book.ts";
import type { Polls } from "../polls.ts";
import type { LeaveLimits } from "./deadlines.ts";
import type { Siblings } from "./siblings.ts";

/** How long an aborted backup may take to remove its unfinished file. */
const backupAbortMsMax = 250;

export interface LeaveDependencies {
  readonly node: Pick<HostedNode, "observation" | "isRunning" | "observe" | "leave">;
  readonly siblings: Pick<Siblings, "passOn" | "hasLiveOffer">;
  readonly limits: LeaveLimits;
  /** Saves the backup that covers a kill during the wait. */
  readonly saveBackup: (signal: AbortSignal) => Promise<void>;
  /** Saves the backup that covers a kill of the sibling that takes over. Undefined without `restore`. */
  readonly saveBeforePassingOn?: ((msMax: number) => Promise<void>) | undefined;
  /** Polls the other listed instances again. */
  readonly poll: () => Promise<readonly Poll[]>;
  readonly log: Logger;
}

export async function pollOthers(list: PeerList, polls: Polls, own: OwnProcess): Promise<readonly Poll[]> {
  await sleep(pollMsMax, undefined, { until: list.refresh() });
  await sleep(pollMsMax, undefined, { until: polls.refresh(list.addresses) });
  return surveyedPolls(polls.book, list.addresses, own);
}

/** The request for the node's removal. */
interface Removal {
  readonly cancellation: AbortController;
  /** Resolves with whether the node has left; null until the request is made. */
  ended: Promise<boolean> | null;
}

/** Logs the outcome. */
export async function leave(departing: DepartingNode, dependencies: LeaveDependencies): Promise<LeaveOutcome> {
  const state = newLeaving(departing, dependencies.limits);
  const removal: Removal = { cancellation: new AbortController(), ended: null };
  const backupEnd = new AbortController();
  let backup: Promise<void> = Promise.resolve();
  let input: LeavingInput = { kind: "start" };
  try {
    while (true) {
      const { lines, task, startsBackup } = stepLeaving(state, input, realClock.monotonic());
      for (const { level, message } of lines) dependencies.log[level](message);
      if (startsBackup === true) backup = dependencies.saveBackup(backupEnd.signal).catch(() => undefined);
      if (task.kind === "end") return task.outcome;
      input = await perform(task, removal, dependencies);
    }
  } finally {
    // Either others have the data now, or a final backup follows.
    backupEnd.abort();
    await sleep(backupAbortMsMax, undefined, { until: backup });
  }
}

/** The node still serves during the backup. The offer follows it, since the sibling may be asked to stop meanwhile. */
async function passOn({ node, siblings, limits, saveBeforePassingOn }: LeaveDependencies): Promise<LeavingInput> {
  const startMs = realClock.monotonic();
  let backupMs = 0;
  if (saveBeforePassingOn !== undefined && node.observation.state !== "standby" && (await siblings.hasLiveOffer())) {
    await saveBeforePassingOn(limits.passOnMsMax ?? limits.waitMsMax);
    backupMs = realClock.monotonic() - startMs;
  }
  return { kind: "offered", isPassedOn: await siblings.passOn(), backupMs };
}

async function perform(
  task: Exclude<LeavingTask, { kind: "end" }>,
  removal: Removal,
  dependencies: LeaveDependencies,
): Promise<LeavingInput> {
  const { node, poll } = dependencies;
  const { cancellation } = removal;
  switch (task.kind) {
    case "passOn":
      return await passOn(dependencies);
    case "survey": {
      if (task.requestsRemoval) removal.ended = node.leave(cancellation.signal).finally(() => cancellation.abort());
      if (task.afterMs > 0) await sleep(task.afterMs, cancellation.signal);
      if (cancellation.signal.aborted) break;
      const [polls] = await Promise.all([poll(), node.observe()]);
      return { kind: "surveyed", polls, view: node.observation, isRunning: node.isRunning };
    }
    case "cancelRemoval":
      cancellation.abort();
      break;
    case "poll":
      if (task.afterMs > 0) await sleep(task.afterMs);
      return { kind: "polled", polls: await poll() };
  }
  return { kind: "removalEnded", hasLeft: (await removal.ended) === true };
}
