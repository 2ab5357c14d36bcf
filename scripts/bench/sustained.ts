/**
 * @module
 * Small puts until every node has taken a snapshot, so that bytes written and memory include the cost of one.
 */

import { readdirSync, readFileSync } from "node:fs";
import type { LogProgress } from "../stage/progress-log.ts";
import { formatCount } from "../stage/table.ts";
import { measureSlice, orderOf, type Run, type Slice, startRun } from "./measure.ts";
import type { Store, StoreNode } from "./store.ts";
import { smallPuts } from "./workloads.ts";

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
}

export interface SustainedTiming {
  /** Of one slice. */
  readonly seconds: number;
  /** A store's load ends after this many seconds of slices, even without snapshots. */
  readonly secondsMax: number;
}

interface Progress {
  readonly run: Run;
  readonly meters: readonly (() => NodeUsage)[];
  readonly slices: Slice[];
  nodes: readonly NodeUsage[];
}

/** The slices alternate between the stores that still lack a snapshot. */
export async function measureSustained(
  stores: readonly Store[],
  { seconds, secondsMax }: SustainedTiming,
  log: LogProgress,
): Promise<readonly Sustained[]> {
  const all: Progress[] = [];
  for (const store of stores) {
    all.push({ run: await startRun(store, smallPuts), meters: store.nodes.map(startMeter), slices: [], nodes: [] });
  }
  let unfinished = all;
  for (let round = 0; unfinished.length > 0 && round * seconds < secondsMax; round++) {
    for (const progress of orderOf(unfinished, round)) {
      const { run, meters, slices } = progress;
      slices.push(await measureSlice(run, Math.min(seconds, secondsMax - round * seconds)));
      progress.nodes = meters.map((read) => read());
      const puts = slices.reduce((sum, slice) => sum + slice.latenciesMs.length, 0);
      log(
        `${run.store.name}: ${formatCount(puts)} puts, snapshots ${progress.nodes.map((n) => n.snapshots).join(", ")}`,
      );
    }
    unfinished = unfinished.filter(({ nodes }) => nodes.some(({ snapshots }) => snapshots === 0));
  }
  return all.map(({ run, slices, nodes }) => ({ name: run.store.name, slices, nodes }));
}

/** Returns a function that reads what the node has used since now. */
function startMeter({ id, pid, snapshotDirectory }: StoreNode): () => NodeUsage {
  const snapshotFiles = (): string[] => readdirSync(snapshotDirectory).filter((name) => name.endsWith(".snap"));
  const seen = new Set(snapshotFiles());
  const [snapshotsBefore, bytesBefore] = [seen.size, procField(pid, "io", "write_bytes")];
  return () => {
    for (const name of snapshotFiles()) seen.add(name);
    return {
      id,
      snapshots: seen.size - snapshotsBefore,
      bytesWritten: procField(pid, "io", "write_bytes") - bytesBefore,
      residentMiB: procField(pid, "status", "VmRSS") / 1_024,
      anonymousMiB: procField(pid, "status", "RssAnon") / 1_024,
    };
  };
}

/** NaN without /proc. */
export function procField(pid: number, file: "io" | "status", field: string): number {
  try {
    return Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/${file}`, "utf8"))?.[1]);
  } catch {
    return Number.NaN;
  }
}
