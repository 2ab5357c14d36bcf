/**
 * @module
 * The kills and deploys that runs go through. Each begins and ends with three instances that are ready.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { eventually } from "../../stage/stage.ts";
import { formatMs } from "../../stage/table.ts";
import { type AppInstance, inTurn } from "../../stage/workflows/instances.ts";
import { atLeast, atMost, type Check, note, same, withinMs } from "../experiment.ts";
import { byStep, checkResults, keyOf, runningAt } from "./audit.ts";
import { type Attempt, type Fleet, type Run, ttlMs } from "./fleet.ts";

const stepMs = 2_000;
const busyMsMax = 30_000;
const fatalMsMax = 180_000;
/** Far below the ten minutes for which a run may look for its code. */
const newWorkflowMsMax = 20_000;

export async function killLeader(fleet: Fleet): Promise<Check[]> {
  const leader = await fleet.leader();
  const runs = await startOrders(fleet, 30, [leader]);
  await fleet.kill([leader]);
  const killedAtMs = Date.now();
  const results = await checkResults(fleet, runs);
  const attempts = fleet.attemptsOf(runs);
  const interrupted = new Set(runningAt(attemptsAt([leader], attempts), killedAtMs).map(keyOf));
  const repeats = attempts.filter((attempt) => attempt.atMs > killedAtMs && interrupted.has(keyOf(attempt)));
  const runsAt = ({ atMs }: Attempt): number => new Set(runningAt(repeats, atMs).map(({ runId }) => runId)).size;
  await fleet.start([leader]);
  return [
    results,
    // One at a time, the two other instances would reach 2.
    atLeast("its runs that continue side by side", 3, Math.max(0, ...repeats.map(runsAt))),
    note("until its last step began again", formatMs(Math.max(...repeats.map(({ atMs }) => atMs)) - killedAtMs)),
  ];
}

export async function killAll(fleet: Fleet): Promise<Check[]> {
  const approve = await startApproval(fleet, "kill");
  const runs = await startOrders(fleet, 15, fleet.instances);
  await fleet.kill();
  await fleet.start();
  return [await checkResults(fleet, [...runs, await approve()])];
}

/** Other runs start all the time, so that each crash interrupts some. */
export async function fatalStep(fleet: Fleet): Promise<Check[]> {
  const runId = await fleet.any.call("start", "fatal", 500);
  const others: Run[] = [];
  const starts: Promise<unknown>[] = [];
  const startOther = async (number: number): Promise<void> =>
    void others.push({ runId: await fleet.any.call("start", "single", number, 1_000), wanted: number + 1 });
  let hasEnded = false;
  const ending = fleet.awaitEnds([{ runId, wanted: undefined }], fatalMsMax).then(() => (hasEnded = true));
  for (let number = 0; !hasEnded; number++) {
    // A start fails if its instance dies.
    starts.push(startOther(number).catch(() => undefined));
    await sleep(300);
    starts.push(fleet.start(fleet.instances.filter(({ process }) => !process.running)).catch(() => undefined));
  }
  await Promise.all([ending, ...starts]);
  const results = await checkResults(fleet, others);
  const lost = [...byStep(fleet.attemptsOf(others)).values()].map(({ length }) => length - 1);
  return [
    same("its run", "failed", await fleet.any.call("status", runId)),
    note("processes that it killed", String(fleet.attempts.filter(({ kind }) => kind === "fatal").length)),
    results,
    atLeast("other steps that it interrupted", 1, lost.filter((count) => count > 0).length),
    atMost("most attempts that one of them lost", 2, Math.max(...lost)),
  ];
}

export async function longStep(fleet: Fleet, ms: number): Promise<Check[]> {
  const runs = [{ runId: await fleet.any.call("start", "single", 0, ms), wanted: 1 }];
  await sleep(ms);
  const results = await checkResults(fleet, runs);
  return [results, same(`attempts, with a ttl of ${formatMs(ttlMs)}`, "1", String(fleet.attemptsOf(runs).length))];
}

/** The leader goes last, so the new workflow is at first on a follower alone. */
export async function rollingDeploy(fleet: Fleet, release: string): Promise<Check[]> {
  const leader = await fleet.leader();
  const order = [...fleet.instances.filter((instance) => instance !== leader), leader];
  const first = inTurn(order, 0);
  const runs: Run[] = [];
  const replace = async (instance: AppInstance): Promise<void> => {
    runs.push(...(await startOrders(fleet, 9, fleet.instances)));
    await fleet.stop([instance]);
    await fleet.start([instance]);
  };
  fleet.release = release;
  await replace(first);
  const startedAt = performance.now();
  const added = await Promise.all(
    Array.from({ length: 8 }, async (_, at) => {
      const numbers = Array.from({ length: 6 }, (_, step) => at + step);
      return { runId: await first.call("start", "squares", numbers), wanted: numbers.map((number) => number ** 2) };
    }),
  );
  await fleet.awaitEnds(added);
  const prompt = withinMs(
    "8 runs of a workflow that one instance has",
    newWorkflowMsMax,
    performance.now() - startedAt,
  );
  for (const instance of order.slice(1)) await replace(instance);
  return [prompt, await checkResults(fleet, [...runs, ...added])];
}

export async function emptyDisks(fleet: Fleet): Promise<Check[]> {
  const approve = await startApproval(fleet, "deploy");
  const runs = await startOrders(fleet, 15, fleet.instances);
  await fleet.stop();
  fleet.emptyDisks();
  await fleet.start();
  return [await checkResults(fleet, [...runs, await approve()])];
}

/** Resolves when `busy` are amid steps of four of these runs, including one that allows no retry. */
async function startOrders(fleet: Fleet, count: number, busy: readonly AppInstance[]): Promise<Run[]> {
  const runs: Run[] = [];
  const isBusy = (): boolean => {
    const attempts = attemptsAt(busy, fleet.attemptsOf(runs));
    const running = attempts.filter(({ atMs, ms }) => Date.now() < atMs + ms / 2);
    const { plain = [], once = [] } = Object.groupBy(running, ({ kind }) => kind);
    return new Set(plain.map(({ runId }) => runId)).size >= 4 && once.length > 0;
  };
  const startOne = async (_: unknown, at: number): Promise<Run> => ({
    runId: await fleet.any.call("start", "order", at, stepMs),
    wanted: 2 * at + 5,
  });
  for (const deadline = performance.now() + busyMsMax; performance.now() < deadline;) {
    runs.push(...(await Promise.all(Array.from({ length: count }, startOne))));
    if (await eventually(3 * stepMs, isBusy)) return runs;
  }
  throw new Error("the instances have begun too few steps");
}

/** Resolves when a run waits for its hook, with a function that resumes it. */
async function startApproval(fleet: Fleet, token: string): Promise<() => Promise<Run>> {
  const runId = await fleet.any.call("start", "approval", token);
  const waits = async () =>
    (await fleet.any.call("events", runId)).some(({ eventType }) => eventType === "hook_created");
  if (!(await eventually(busyMsMax, waits))) throw new Error("a run has not created its hook");
  return async () => ({ runId: await fleet.any.call("resume", token, 41), wanted: 42 });
}

function attemptsAt(instances: readonly AppInstance[], attempts: readonly Attempt[]): Attempt[] {
  return attempts.filter(({ instance }) => instances.includes(instance));
}
