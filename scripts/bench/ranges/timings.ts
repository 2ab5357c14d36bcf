/**
 * @module
 * Times single requests on each store, and renders them as a table.
 */

import { formatCount, median } from "../../stage/table.ts";
import { markdown } from "../report.ts";
import { processorMsOf, settle } from "../settle.ts";
import type { Store } from "../store.ts";

export interface Timing {
  readonly ms: number;
  /** The CPU time of all nodes. */
  readonly nodesMs: number;
}

/** For each store, one timing per round. */
type Timings = readonly (readonly Timing[])[];

/** Waits until all stores are idle. `request` resolves to the milliseconds to report. */
export async function timeRequest(
  stores: readonly Store[],
  { nodes }: Store,
  request: () => Promise<number>,
): Promise<Timing> {
  await settle(stores.flatMap((store) => store.nodes.map(({ pid }) => pid)));
  const pids = nodes.map(({ pid }) => pid);
  const before = processorMsOf(pids);
  const ms = await request();
  return { ms, nodesMs: processorMsOf(pids) - before };
}

/** `rows` are by title. The last store is the baseline. */
export function renderTimings(stores: readonly Store[], rows: Readonly<Record<string, Timings>>): string {
  const names = stores.map(({ name }) => name);
  return markdown([
    ["request", `ms: ${names.join(", ")}`, ...names.slice(1).map((name) => `× ${name}'s time`), "node CPU in ms"],
    ...Object.entries(rows).map(([title, timings]) => [title, ...cellsOf(timings)]),
  ]);
}

/** The medians, and with a baseline the median and range of the rounds' ratios. */
function cellsOf(timings: Timings): readonly string[] {
  const medians = (field: keyof Timing): string =>
    timings.map((rounds) => formatCount(median(rounds.map((timing) => timing[field])))).join(", ");
  const [ours = [], theirs] = timings;
  if (theirs === undefined) return [medians("ms"), medians("nodesMs")];
  const ratios = ours.map(({ ms }, round) => ms / (theirs[round]?.ms ?? Number.NaN));
  const range = `${Math.min(...ratios).toFixed(1)}–${Math.max(...ratios).toFixed(1)}`;
  return [medians("ms"), `${median(ratios).toFixed(1)} (${range})`, medians("nodesMs")];
}
