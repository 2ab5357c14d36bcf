/**
 * @module
 * Puts until every node has taken snapshots, so that rates, bytes written and memory include their cost.
 */

import { readdirSync, readFileSync } from "node:fs";
import type { LogProgress } from "../stage/progress-log.ts";
import { formatCount } from "../stage/table.ts";
import { measureRounds, measureSlice, orderOf, type Run, type Slice, startRun } from "./measure.ts";
import type { Store, StoreNode } from "./store.ts";
import { putsOf, smallPuts } from "./workloads.ts";

export const sustainedSliceSeconds = 10;
/** The load between two snapshots is one whole cycle. */
const steadySnapshots = 2;
const fillSliceBytes = 64 * 2 ** 20;
const fillSlicePutsMax = 20_000;

/** The numbers are NaN if the system does not report them. */
export interface NodeUsage {
  readonly id: string;
  readonly snapshots: number;
  readonly bytesWritten: number;
  /** At the end of the store's last slice. */
  readonly residentMiB: number;
  /** The part of `residentMiB` that is not mapped files. */
  readonly anonymousMiB: number;
}

export interface Sustained {
  readonly name: string;
  readonly slices: readonly Slice[];
  readonly nodes: readonly NodeUsage[];
  /** The nodes that took too few snapshots. */
  readonly lacking: readonly string[];
}

export interface SustainedTiming {
  /** Of one slice. */
  readonly seconds: number;
  /** A store's load ends after this many seconds of slices, even without snapshots. */
  readonly secondsMax: number;
}

/** Measures one store from its creation on. */
class Progress {
  readonly #run: Run;
  readonly #meters: readonly (() => NodeUsage)[];
  readonly #snapshotsMin: number;
  readonly #slices: Slice[] = [];
  #nodes: readonly NodeUsage[];

  constructor(run: Run, nodes: readonly StoreNode[], snapshotsMin: number) {
    this.#run = run;
    this.#meters = nodes.map(startMeter);
    this.#snapshotsMin = snapshotsMin;
    this.#nodes = this.#meters.map((read) => read());
  }

  get result(): Sustained {
    const lacking = this.#nodes.filter(({ snapshots }) => snapshots < this.#snapshotsMin).map(({ id }) => id);
    return { name: this.#run.store.name, slices: this.#slices, nodes: this.#nodes, lacking };
  }

  get isFinished(): boolean {
    return this.result.lacking.length === 0;
  }

  async addSlice(seconds: number, log: LogProgress): Promise<void> {
    this.#slices.push(await measureSlice(this.#run, { seconds }));
    this.#nodes = this.#meters.map((read) => read());
    const puts = this.#slices.reduce((sum, slice) => sum + slice.latenciesMs.length, 0);
    const snapshots = this.#nodes.map((node) => node.snapshots).join(", ");
    log(`${this.#run.store.name}: ${formatCount(puts)} puts, snapshots ${snapshots}`);
  }
}

/** Small puts. The slices alternate between the stores that still lack a snapshot. */
export async function measureSustained(
  stores: readonly Store[],
  timing: SustainedTiming,
  log: LogProgress,
): Promise<readonly Sustained[]> {
  const all: Progress[] = [];
  for (const store of stores) all.push(new Progress(await startRun(store, smallPuts), store.nodes, 1));
  await alternate(() => all.filter(({ isFinished }) => !isFinished), timing, log);
  return all.map(({ result }) => result);
}

/**
 * Puts of `bytes` in the steady state: the measurement starts when every node drops history, and ends when each has
 * taken two more snapshots. A store that keeps all history gets as many slices as the others.
 */
export async function measureSteady(
  stores: readonly Store[],
  bytes: number,
  timing: SustainedTiming,
  log: LogProgress,
): Promise<readonly Sustained[]> {
  const started: { readonly run: Run; readonly nodes: readonly StoreNode[] }[] = [];
  for (const store of stores) started.push({ run: await startRun(store, putsOf(bytes)), nodes: store.nodes });
  const operations = Math.min(fillSlicePutsMax, Math.ceil(fillSliceBytes / bytes));
  const endAt = performance.now() + stores.length * timing.secondsMax * 1_000;
  for (let puts = 0; !(await haveDroppedHistory(stores)); puts += operations) {
    if (performance.now() > endAt) throw new Error("a node has dropped no history: raise --sustained-seconds");
    log(`filling the history: ${formatCount(puts)} puts`);
    await measureRounds(
      started.map(({ run }) => run),
      1,
      { operations },
    );
  }
  const all = started.map(({ run, nodes }) => {
    const dropsHistory = nodes.some((node) => node.hasDroppedHistory !== undefined);
    return new Progress(run, nodes, dropsHistory ? steadySnapshots : 0);
  });
  await alternate(() => (all.every(({ isFinished }) => isFinished) ? [] : all), timing, log);
  return all.map(({ result }) => result);
}

async function haveDroppedHistory(stores: readonly Store[]): Promise<boolean> {
  const nodes = stores.flatMap((store) => store.nodes);
  return !(await Promise.all(nodes.map(async (node) => await node.hasDroppedHistory?.()))).includes(false);
}

/** Each round gives one slice to the stores that are `due`. */
async function alternate(
  due: () => readonly Progress[],
  { seconds, secondsMax }: SustainedTiming,
  log: LogProgress,
): Promise<void> {
  for (let round = 0; due().length > 0 && round * seconds < secondsMax; round++) {
    for (const progress of orderOf(due(), round)) {
      await progress.addSlice(Math.min(seconds, secondsMax - round * seconds), log);
    }
  }
}

/** Returns a function that reads what the node has used since now. */
function startMeter({ id, pid, snapshotDirectory }: StoreNode): () => NodeUsage {
  const snapshotFiles = (): string[] => readdirSync(snapshotDirectory).filter((name) => name.endsWith(".snap"));
  const seen = new Set(snapshotFiles());
  const [snapshotsBefore, bytesBefore] = [seen.size, bytesWrittenBy(pid)];
  return () => {
    for (const name of snapshotFiles()) seen.add(name);
    return {
      id,
      snapshots: seen.size - snapshotsBefore,
      bytesWritten: bytesWrittenBy(pid) - bytesBefore,
      residentMiB: procField(pid, "status", "VmRSS") / 1_024,
      anonymousMiB: procField(pid, "status", "RssAnon") / 1_024,
    };
  };
}

/** Leaves out the bytes whose file was deleted before they reached the disk. */
function bytesWrittenBy(pid: number): number {
  return procField(pid, "io", "write_bytes") - procField(pid, "io", "cancelled_write_bytes");
}

/** NaN without /proc. */
export function procField(pid: number, file: "io" | "status", field: string): number {
  try {
    return Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/${file}`, "utf8"))?.[1]);
  } catch {
    return Number.NaN;
  }
}
