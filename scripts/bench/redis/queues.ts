/**
 * @module
 * The workloads of the queues. The instances generate the load, and a slice is a period in which all of them are busy.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { orderOf, type Slice, type Subject, type Timing } from "../measure.ts";
import { processorMsOf, settle } from "../settle.ts";
import type { Sample } from "./queue-server.ts";
import type { App } from "./workloads.ts";

export interface QueueWorkload {
  /** Also that of its queue. */
  readonly name: string;
  readonly title: string;
  readonly action: "add" | "work";
  /** Of all instances together. A worker counts with its `concurrency`. */
  readonly callers: number;
  /** Operations before the first slice. */
  readonly warmUp: number;
}

export const queueWorkloads: readonly QueueWorkload[] = [
  { name: "add", title: "add, 16 callers per instance", action: "add", callers: 48, warmUp: 15_000 },
  { name: "work", title: "work, `concurrency` 16", action: "work", callers: 48, warmUp: 15_000 },
  { name: "work-alone", title: "work, `concurrency` 1", action: "work", callers: 3, warmUp: 3_000 },
];

/** The load runs for this long before a slice, so that workers have connected and registered. */
const leadMs = 250;
const warmUpSeconds = 2;
const firstLength = 4_000;

/** A workload on one setup. */
interface Run {
  readonly setup: Subject<App>;
  readonly workload: QueueWorkload;
  readonly slices: Slice[];
  /** The items that wait before a slice of work. */
  length: number;
}

/** Returns the slices of each setup. Throws if a call fails, or no operation completes. */
export async function measureQueue(
  setups: readonly Subject<App>[],
  workload: QueueWorkload,
  { rounds, seconds }: Timing,
): Promise<readonly (readonly Slice[])[]> {
  const runs = setups.map((setup): Run => ({ setup, workload, slices: [], length: firstLength }));
  const measure = workload.action === "add" ? measureLoad : measureWork;
  for (const run of runs) {
    for (let done = 0; done < workload.warmUp;) done += (await measure(run, warmUpSeconds)).latenciesMs.length;
  }
  for (let round = 0; round < rounds; round++) {
    for (const run of orderOf(runs, round)) {
      const slice = await measure(run, seconds);
      run.slices.push(slice);
    }
  }
  return runs.map(({ slices }) => slices);
}

/** Fills the queue first. If the workers have emptied it, repeats the slice with a queue of twice the length. */
async function measureWork(run: Run, seconds: number): Promise<Slice> {
  const { setup, workload } = run;
  const [port = 0] = setup.client.ports;
  for (; ; run.length *= 2) {
    await get(port, `/fill/${workload.name}/${run.length}`);
    await settle(setup.nodes.map(({ pid }) => pid));
    const slice = await measureLoad(run, seconds);
    // A worker that stops may put back the items that it has taken.
    if ((await get<number>(port, `/waiting/${workload.name}`)) > workload.callers) return slice;
  }
}

/** Resolves when the load has stopped and the setup is quiet. The figures exclude the start and the stop. */
async function measureLoad({ setup, workload }: Run, seconds: number): Promise<Slice> {
  const { ports } = setup.client;
  const { name, action, callers } = workload;
  const pids = setup.nodes.map(({ pid }) => pid);
  await Promise.all(ports.map((port) => get(port, `/start/${name}/${action}/${callers / ports.length}`)));
  await sleep(leadMs);
  const nodesBefore = processorMsOf(pids);
  const clientBefore = process.cpuUsage();
  const from = Date.now();
  await sleep(seconds * 1_000);
  const to = Date.now();
  const nodesMs = processorMsOf(pids) - nodesBefore;
  const { user, system } = process.cpuUsage(clientBefore);
  const samples = (await Promise.all(ports.map((port) => get<Sample[]>(port, "/stop")))).flat();
  await settle(pids);
  const latenciesMs = samples.filter(({ endedAt }) => endedAt >= from && endedAt < to).map((each) => each.latencyMs);
  if (samples.length === 0) throw new Error(`${name} failed on ${setup.name}: no operation has completed`);
  return { seconds: (to - from) / 1_000, latenciesMs, nodesMs, clientMs: (user + system) / 1_000 };
}

export async function get<Body>(port: number, path: string): Promise<Body> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  if (!response.ok) throw new Error(`${path} failed: ${await response.text()}`);
  return (await response.json()) as Body;
}
