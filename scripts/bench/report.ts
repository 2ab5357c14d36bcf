/**
 * @module
 * Renders measurements of stores as the Markdown tables of docs/reference/performance.md.
 */

import { formatCount, median } from "../stage/table.ts";
import type { Slice } from "./measure.ts";
import type { Listing } from "./ranges/listing.ts";
import type { NodeUsage, Sustained } from "./sustained.ts";
import type { Workload } from "./workloads.ts";

export interface Measured {
  readonly workload: Pick<Workload, "title" | "callers" | "everyMs">;
  /** For each store, one slice per round. */
  readonly slices: readonly (readonly Slice[])[];
}

interface Column {
  readonly title: string;
  readonly cell: (row: Measured) => string;
}

/** A table of rates and a table of costs, with one column per store. The last store is the baseline of the ratios. */
export function renderWorkloads(names: readonly string[], measured: readonly Measured[]): string {
  const perStore = (title: string, format: (slices: readonly Slice[], row: Measured) => string): readonly Column[] =>
    names.map((name, at) => ({ title: `${name} ${title}`, cell: (row) => format(row.slices[at] ?? [], row) }));
  const ratios = names.slice(0, -1).map(
    (name, at): Column => ({
      title: `${names.length > 2 ? `${name} ` : ""}× ${names.at(-1)}`,
      cell: (row) => rangeOfRatios(speedsOf(row, row.slices[at] ?? []), speedsOf(row, row.slices.at(-1) ?? [])),
    }),
  );
  const table = (columns: readonly Column[]): string =>
    markdown([
      ["workload", "callers", ...columns.map(({ title }) => title)],
      ...measured.map((row) => [
        row.workload.title,
        String(row.workload.callers),
        ...columns.map(({ cell }) => cell(row)),
      ]),
    ]);
  const rates = perStore("per s", (slices, row) => {
    const speed = median(speedsOf(row, slices));
    return row.workload.everyMs === undefined ? count(speed) : `${(1 / speed).toFixed(1)} ms`;
  });
  const costs = [
    ...perStore("p99", p99Of),
    ...perStore("CPU", (slices) => microsecondsOf(slices, "nodesMs")),
    ...perStore("client CPU", (slices) => microsecondsOf(slices, "clientMs")),
  ];
  return `${table([...rates, ...ratios])}\n${table(costs)}\np99 is in ms, and CPU time in µs per operation.\n`;
}

/** One row per number of keys. A listing takes linear time if the time per key stays the same. */
export function renderListings(names: readonly string[], listings: readonly Listing[]): string {
  const rows = listings.map(({ keys, durationsMs }) => {
    const medians = durationsMs.map((each) => median(each));
    return [count(keys), ...medians.map(count), ...medians.map((ms) => ((ms * 1_000) / keys).toFixed(1))];
  });
  return markdown([
    ["keys", ...names.map((name) => `${name} ms`), ...names.map((name) => `${name} µs per key`)],
    ...rows,
  ]);
}

/** A table with one column per store, and a warning if a node took too few snapshots. */
export function renderSustained(results: readonly Sustained[]): { readonly text: string; readonly holds: boolean } {
  const row = (title: string, format: (result: Sustained) => string): string[] => [title, ...results.map(format)];
  const nodeRow = (title: string, read: (node: NodeUsage, puts: number) => number): string[] =>
    row(title, ({ nodes, slices }) => range(nodes.map((node) => read(node, operationsOf(slices)))));
  const table = markdown([
    row("sustained puts", ({ name }) => name),
    row("puts", ({ slices }) => count(operationsOf(slices))),
    row("puts per second", ({ slices }) => count(rateOf(slices))),
    row(`× ${results.at(-1)?.name}`, ({ slices }) =>
      (rateOf(slices) / rateOf(results.at(-1)?.slices ?? [])).toFixed(2),
    ),
    row("p99 in ms", ({ slices }) => p99Of(slices)),
    row("node CPU in µs", ({ slices }) => microsecondsOf(slices, "nodesMs")),
    nodeRow("snapshots per node", (node) => node.snapshots),
    nodeRow("bytes written per put and node", (node, puts) => node.bytesWritten / puts),
    nodeRow("resident memory per node at the end, MiB", (node) => node.residentMiB),
    nodeRow("of which anonymous, MiB", (node) => node.anonymousMiB),
  ]);
  const lacking = results.flatMap((result) => result.lacking.map((id) => `${result.name} ${id}`));
  const warning = `\nToo few snapshots on ${lacking.join(", ")}: the figures lack their cost. Raise --sustained-seconds.\n`;
  return lacking.length === 0 ? { text: table, holds: true } : { text: `${table}${warning}`, holds: false };
}

function operationsOf(slices: readonly Slice[]): number {
  return slices.reduce((sum, slice) => sum + slice.latenciesMs.length, 0);
}

export function rateOf(slices: readonly Slice[]): number {
  return operationsOf(slices) / slices.reduce((sum, slice) => sum + slice.seconds, 0);
}

/** Each round's rate. A paced workload has a fixed rate, so the inverse of its median time counts instead. */
function speedsOf({ workload }: Measured, slices: readonly Slice[]): number[] {
  return slices.map((slice) => (workload.everyMs === undefined ? rateOf([slice]) : 1 / median(slice.latenciesMs)));
}

/** The median and the range of the rounds' ratios. */
export function rangeOfRatios(ours: readonly number[], theirs: readonly number[]): string {
  const ratios = ours.map((speed, round) => speed / (theirs[round] ?? Number.NaN));
  return `${median(ratios).toFixed(2)} (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})`;
}

/** Over the operations of all slices, because one slice may have too few. */
function p99Of(slices: readonly Slice[]): string {
  const sorted = Float64Array.from(slices.flatMap((slice) => slice.latenciesMs)).sort();
  const ms = sorted[Math.ceil(sorted.length * 0.99) - 1] ?? Number.NaN;
  return ms < 10 ? ms.toFixed(1) : count(ms);
}

/** CPU time per operation. */
function microsecondsOf(slices: readonly Slice[], field: "nodesMs" | "clientMs"): string {
  return count((slices.reduce((sum, slice) => sum + slice[field], 0) * 1_000) / operationsOf(slices));
}

function range(values: readonly number[]): string {
  const [least, most] = [count(Math.min(...values)), count(Math.max(...values))];
  return least === most ? least : `${least} to ${most}`;
}

function count(value: number): string {
  return Number.isFinite(value) ? formatCount(value) : "?";
}

export function markdown([head = [], ...rows]: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |\n`;
  return `${line(head)}|${"---|".repeat(head.length)}\n${rows.map(line).join("")}`;
}
