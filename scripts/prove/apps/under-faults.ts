/**
 * @module
 * Runs the app while its processes and the cluster's leader are killed and paused, and checks what it has done.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaClient, textOf } from "../../../src/client/index.ts";
import type { NodeProcess } from "../../../src/cluster/launch/node-process.ts";
import { eventually, leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { type Check, none, note } from "../experiment.ts";
import { AppProcesses } from "./app-processes.ts";
import { checksOf, type Outcome, ofKind, type Report } from "./reports.ts";
import { count, donePrefix, queueName, schedules, sharedCounter, ttlMs } from "./work.ts";

export const appCount = 4;
/** Its callers are never killed and wait out every fault, so its total is known exactly. */
const ownCounter = "counter of the experiment";
const addedAtOnce = 4;
const addEveryMs = 200;
/** A lease may end up to 2 s late. */
const appPauseMs = ttlMs + 2_500;
/** Passes in full only if the paused process had already sent a `done`. */
const handOverMsMax = 4_000;
const leaderPauseMs = 2_500;
const drainMsMax = 30_000;

const targets = ["the singleton's holder", "the leader", "a queue worker", "the runner of a tick"] as const;
const faults = ["pause", "kill -9"].flatMap((how) => targets.map((target) => ({ how, target })));

/** Injects every fault once, and repeats them until `forMs` has passed. */
export async function underFaults(stage: Stage, nodes: readonly StagedNode[], forMs: number): Promise<Check[]> {
  await using client = new BalsaClient({ endpoints: nodes.map(({ url }) => url), timeoutMs: 60_000 });
  const apps = new AppProcesses(stage, nodes, "working");
  await apps.start(appCount);
  const ending = new AbortController();
  stage.defer(() => ending.abort());
  const { signal } = ending;
  const own: Report[] = [];
  const counting = Array.from({ length: 4 }, () =>
    count(client, ownCounter, (report) => own.push(report), { pauseMs: 1, signal }),
  );
  const [added, injected] = await Promise.all([
    addItems(client, signal),
    injectFaults(stage, nodes, apps, forMs).finally(() => ending.abort()),
    ...counting,
  ]);
  stage.log("the queue drains");
  for (const name of schedules) await apps.next(`a tick of ${name}`, "tick", ({ schedule }) => schedule === name);
  const queue = client.queue(queueName);
  await eventually(drainMsMax, async () => {
    const { waiting, running } = await queue.counts();
    return waiting + running === 0;
  });
  const { waiting, running, dead } = await queue.counts();
  const outcome = await outcomeOf(client, apps, added);
  return [
    note("faults", `${injected}, with ${ofKind(apps.reports, "turn").length} turns of the singleton`),
    ...checksOf([...apps.reports, ...own], outcome),
    none("items left in the queue", waiting + running + dead),
    none("processes that ended by themselves", apps.crashes.length, apps.crashes[0]),
  ];
}

async function addItems(client: BalsaClient, signal: AbortSignal): Promise<readonly string[]> {
  const queue = client.queue<string>(queueName);
  const added: string[] = [];
  while (!signal.aborted) {
    const ids = Array.from({ length: addedAtOnce }, (_, at) => `item-${added.length + at}`);
    await Promise.all(ids.map((id) => queue.add(id)));
    added.push(...ids);
    await sleep(addEveryMs);
  }
  return added;
}

/** Returns the number of faults. */
async function injectFaults(
  stage: Stage,
  nodes: readonly StagedNode[],
  apps: AppProcesses,
  forMs: number,
): Promise<number> {
  const endsAt = performance.now() + forMs;
  let injected = 0;
  for (let round = 0; round === 0 || performance.now() < endsAt; round++) {
    for (const { how, target } of faults) {
      if (round > 0 && performance.now() >= endsAt) break;
      const holder = await apps.next("a write of the singleton", "write", ({ revision }) => revision !== null);
      stage.log(`${how} of ${target}`);
      if (target === "the leader") await disturbLeader(await leaderOf(nodes), how);
      else if (target === "the singleton's holder") await disturbApp(apps, holder.from, how);
      else await disturbApp(apps, (await apps.next(target, target === "a queue worker" ? "job" : "tick")).from, how);
      injected += 1;
    }
  }
  await apps.next("a write of the singleton after the faults", "write", ({ revision }) => revision !== null);
  return injected;
}

async function disturbLeader(leader: StagedNode, how: string): Promise<void> {
  if (how === "pause") return await leader.pause(leaderPauseMs);
  await leader.kill();
  await leader.start();
}

async function disturbApp(apps: AppProcesses, app: NodeProcess, how: string): Promise<void> {
  if (how === "pause") {
    app.signal("SIGSTOP");
    await sleep(appPauseMs);
    await eventually(handOverMsMax, () => !holdsJob(apps, app));
    app.signal("SIGCONT");
    // It must get to use its former turn before the next fault can end it.
    await apps.next("the paused process to resume", "incremented", ({ from }) => from === app);
    await sleep(500);
  } else {
    await apps.kill(app);
    await apps.start(1);
  }
}

/** Whether a job that the process has not finished still waits for its next holder. */
function holdsJob({ reports }: AppProcesses, app: NodeProcess): boolean {
  const newest = new Map(ofKind(reports, "job").map((job) => [job.id, job]));
  for (const { id, committed } of ofKind(reports, "done")) if (committed) newest.delete(id);
  return [...newest.values()].some(({ from }) => from === app);
}

/** Ends the app first, so that the counters stand still. */
async function outcomeOf(client: BalsaClient, apps: AppProcesses, added: readonly string[]): Promise<Outcome> {
  await apps.killAll();
  const counters = new Map<string, number>();
  for (const key of [ownCounter, sharedCounter]) counters.set(key, Number((await client.getText(key)) ?? 0));
  const commits = new Map(added.map((id) => [id, 0]));
  for await (const { key, version } of client.list({ prefix: donePrefix }))
    commits.set(textOf(key).slice(donePrefix.length), version);
  return { counters, commits };
}
