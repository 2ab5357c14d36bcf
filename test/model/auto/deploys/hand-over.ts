/**
 * @module
 * Performs the tasks of `stepLeaving` for a simulated process.
 */

import type { DepartingNode } from "../../../../src/auto/decide/departure.ts";
import type { Poll } from "../../../../src/auto/decide/types.ts";
import type { LeaveLimits } from "../../../../src/auto/hand-over/deadlines.ts";
import {
  type LeaveOutcome,
  type LeavingInput,
  type LeavingTask,
  type LogEffect,
  newLeaving,
  stepLeaving,
} from "../../../../src/auto/loop/leaving.ts";
import { type OwnProcess, startRound, surveyedPolls } from "../../../../src/auto/loop/poll-book.ts";
import type { Observation } from "../../../../src/cluster/join/observation.ts";
import type { SimMember } from "./member.ts";
import type { Network } from "./network.ts";
import type { SimSiblings } from "./siblings.ts";
import type { Sender } from "./store.ts";
import { pause, type Work, type World } from "./world.ts";

export interface HandOver {
  readonly world: World;
  readonly member: SimMember;
  readonly network: Network;
  readonly siblings: SimSiblings;
  readonly own: OwnProcess;
  readonly observe: () => Observation;
  readonly limits: LeaveLimits;
  readonly startBackup: (sender: Sender) => void;
  readonly log: (line: LogEffect) => void;
}

export function* handOver(departing: DepartingNode, host: HandOver): Work<LeaveOutcome> {
  const state = newLeaving(departing, host.limits);
  const backup = { fleet: host.world, isAborted: false };
  let input: LeavingInput = { kind: "start" };
  while (true) {
    const { lines, task, startsBackup } = stepLeaving(state, input, host.world.nowMs);
    for (const line of lines) host.log(line);
    if (startsBackup === true) host.startBackup(backup);
    backup.isAborted = task.kind === "end";
    if (task.kind === "end") return task.outcome;
    input = yield* perform(task, host);
  }
}

function* perform(task: Exclude<LeavingTask, { kind: "end" }>, host: HandOver): Work<LeavingInput> {
  const { world, member } = host;
  const hasLeft = (): boolean => member.state.isAwaited && member.state.outcome !== null;
  switch (task.kind) {
    case "passOn":
      return { kind: "offered", isPassedOn: yield* host.siblings.passOn() };
    case "survey": {
      if (task.requestsRemoval) member.startLeaving();
      member.state.isAwaited ||= task.requestsRemoval;
      for (const untilMs = world.nowMs + task.afterMs; world.nowMs < untilMs && !hasLeft();) yield;
      if (hasLeft()) return { kind: "removalEnded", hasLeft: true };
      const polls = yield* pollOthers(host);
      return { kind: "surveyed", polls, view: host.observe(), isRunning: member.core.alive };
    }
    case "cancelRemoval":
      return { kind: "removalEnded", hasLeft: hasLeft() };
    case "poll":
      yield* pause(world, task.afterMs);
      return { kind: "polled", polls: yield* pollOthers(host) };
  }
}

function* pollOthers({ network, own }: HandOver): Work<readonly Poll[]> {
  const { list, book } = network;
  network.readList();
  network.request(startRound(book, list.addresses));
  yield;
  return surveyedPolls(book, list.addresses, own);
}
