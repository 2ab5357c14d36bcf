/**
 * @module
 * Whether a deploy was within the promise (docs/operate/deploys.md, "Deploying"). Only the plan and the platform's
 * actions count, never the state of the cluster.
 */

import { leaveMsMax } from "../../../../src/cluster/options/defaults.ts";
import { copyMsOf, type Plan } from "./plan.ts";
import type { SimProcess, Stop } from "./process.ts";

/** The time for polls, admission, and the changes of members. */
const handOverMs = 6_000;

export function isWithinPromise(plan: Plan, history: readonly SimProcess[]): boolean {
  if (plan.keepsDisks) return true;
  if (plan.target < plan.expect) return false;
  const stops = history.flatMap(({ stop, bootedAtMs }) => (stop !== null && stop.atMs >= bootedAtMs ? [stop] : []));
  if (plan.hasProbe && plan.expect > 1 && stops.every(({ isOnlyOneDown }) => isOnlyOneDown)) return true;
  const abrupt = stops.filter((stop) => !isOrderly(stop, plan, history));
  return 2 * abrupt.length < plan.expect;
}

function isOrderly(stop: Stop, plan: Plan, history: readonly SimProcess[]): boolean {
  const deadlineMs = Math.min(stop.atMs + leaveMsMax, stop.killAtMs);
  if (deadlineMs - stop.atMs < handOverMs) return false;
  if (isGuardedByProbe(plan)) return true;
  const successors = history.filter(
    (one) =>
      (one.stop?.atMs ?? Infinity) > deadlineMs &&
      stop.listed.includes(one.address) &&
      // A list cannot show a process that has not started, even if it has its address.
      one.startedAtMs <= stop.atMs &&
      caughtUpAtMs(one, stop, plan) <= deadlineMs,
  );
  return successors.length >= plan.expect;
}

/** Whether the probe keeps `expect` instances with a copy, however large the data is. */
function isGuardedByProbe({ shape, hasProbe, standbys, replicas, unavailable, expect }: Plan): boolean {
  return shape !== "scale" && hasProbe && standbys === 5 && Math.min(replicas, 10) - unavailable >= expect;
}

/** When a process has the data at the latest, if it starts to copy only once a slot is free. */
function caughtUpAtMs({ startedAtMs, bootedAtMs }: SimProcess, stop: Stop, plan: Plan): number {
  const startMs = Math.max(stop.atMs, bootedAtMs, startedAtMs + plan.dnsCacheMs);
  return startMs + plan.nodeStartMs + copyMsOf(plan) + handOverMs;
}
