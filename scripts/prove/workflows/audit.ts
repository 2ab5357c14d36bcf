/**
 * @module
 * Compares what runs have recorded with the attempts that the instances have reported.
 */

import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { inLanes } from "../../stage/concurrency.ts";
import { type Check, noneOf } from "../experiment.ts";
import type { Attempt, Fleet, Run } from "./fleet.ts";

/** Waits for the runs to end. */
export async function checkResults(fleet: Fleet, runs: readonly Run[]): Promise<Check> {
  await fleet.awaitEnds(runs);
  const wrong: string[] = [];
  for (const { runId, wanted } of runs) {
    const result = (await fleet.hasEnded(runId))
      ? await fleet.any.call("result", runId).catch(messageOf)
      : "unfinished";
    if (!isDeepStrictEqual(result, wanted)) wrong.push(`${runId}: ${JSON.stringify(result)}`);
  }
  return noneOf("runs without the right result", wrong.length, runs.length, wrong[0]);
}

/** Covers every step that has begun in the experiment. */
export async function checkSteps(fleet: Fleet): Promise<Check[]> {
  const runIds = [...new Set(fleet.attempts.map(({ runId }) => runId))];
  const recordedAtMs = new Map<string, number[]>();
  await inLanes(4, runIds.length, async (at) => {
    const runId = runIds[at] ?? "";
    for (const { eventType, correlationId: stepId = "", createdAt } of await fleet.any.call("events", runId)) {
      if (eventType === "step_completed" || eventType === "step_failed")
        recordedAtMs.getOrInsert(keyOf({ runId, stepId }), []).push(Date.parse(createdAt));
    }
  });
  const steps = [...byStep(fleet.attempts)].map(([key, attempts]) => ({
    key,
    attempts,
    results: recordedAtMs.get(key) ?? [],
  }));
  const noneAmong = (what: string, all: typeof steps, isWrong: (step: (typeof steps)[number]) => boolean): Check => {
    const wrong = all.filter(isWrong);
    return noneOf(what, wrong.length, all.length, wrong[0]?.key);
  };
  const recorded = steps.filter(({ results }) => results.length > 0);
  const once = steps.filter(({ attempts }) => attempts[0]?.kind === "once");
  return [
    noneAmong("steps that began after their result was recorded", recorded, ({ attempts, results }) =>
      attempts.some(({ atMs }) => atMs > Math.min(...results)),
    ),
    noneAmong("steps that were recorded twice", recorded, ({ results }) => results.length > 1),
    noneAmong("steps with maxRetries = 0 that began twice", once, ({ attempts }) => attempts.length > 1),
  ];
}

export function byStep(attempts: readonly Attempt[]): Map<string, Attempt[]> {
  return Map.groupBy(attempts, keyOf);
}

export function keyOf({ runId, stepId }: Pick<Attempt, "runId" | "stepId">): string {
  return `${runId} ${stepId}`;
}

export function runningAt(attempts: readonly Attempt[], timeMs: number): Attempt[] {
  return attempts.filter(({ atMs, ms }) => atMs <= timeMs && timeMs < atMs + ms);
}
