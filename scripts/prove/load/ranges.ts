/**
 * @module
 * Experiment: lists a million keys during concurrent writes to the same range.
 */

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { inLanes } from "../../stage/concurrency.ts";
import { Load } from "../../stage/load/load.ts";
import { keyOf, type LoadReport, now } from "../../stage/load/load-protocol.ts";
import { MemoryWatch } from "../../stage/memory-watch.ts";
import { leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import { atMost, type Check, check, type Experiment, none, note, type RunOptions } from "../experiment.ts";
import { type Listed, listAsStream, listByPages } from "./listing.ts";
import { send } from "./steady-cases.ts";

const defaultKeys = 1_000_000;
const keysAtOnce = 5_000;
const loadsAtOnce = 4;
const writers = 8;
const writePauseMs = 20;
/** Baseline time before, between and after the listings, because a node is slower right after the bulk load. */
const aloneMs = 4_000;
const settleMs = 3_000;
const memoryMibMax = 60;
/** Allowance for mapped program code. */
const codeMibMax = 16;
/** Shared cores give factors of up to about 2. Writes that waited for a whole page would give 6 or more. */
const slowerMax = 3;
const prefix = "range/";

export const ranges: Experiment = {
  name: "ranges",
  claim:
    "Ranges of any size are listed as of one revision while writes go on, in little memory and without blocking them.",
  does:
    `Three nodes with ${formatCount(defaultKeys)} keys (--keys); ${writers} clients put new ones beside them with pauses of ${writePauseMs} ms, ` +
    "now alone, now while the leader lists all by pages of 10 000, now while it streams them.",
  async run(stage: Stage, { keys = defaultKeys }: RunOptions) {
    const nodes = await stage.cluster(3);
    const leader = await leaderOf(nodes);
    stage.log(`putting ${formatCount(keys)} keys`);
    const loading = await loadKeys(leader, keys);
    await sleep(settleMs);
    const load = new Load([leader], { writers, prefix: `${prefix}k-new`, writePauseMs });
    await load.writesAfter(now(), settleMs);
    return await listDuringWrites(leader, load, keys, loading);
  },
};

async function listDuringWrites(
  leader: StagedNode,
  load: Load,
  keys: number,
  loadingMs: number,
): Promise<readonly Check[]> {
  const loaded = { count: keys, isLoaded: (key: string) => !key.startsWith(load.prefix) };
  leader.log("writing alone");
  const alone = await measured(leader, () => sleep(aloneMs));
  leader.log("listing all keys by pages, then as a stream");
  const pages = await measured(leader, () => listByPages(leader.url, prefix, loaded));
  const between = await measured(leader, () => sleep(aloneMs));
  const stream = await measured(leader, () => listAsStream(leader.url, prefix, loaded));
  const after = await measured(leader, () => sleep(aloneMs));
  const report = await load.stop();
  const usual = p99Of(report, [alone, between, after]);
  return [
    note("keys loaded, and how long it took", `${formatCount(keys)}, ${formatMs(loadingMs)}`),
    note("without a listing: the node's own memory grew by", `${alone.grownMiB.own} MiB`),
    ...listingChecks("by pages", pages, report, usual),
    ...listingChecks("as a stream", stream, report, usual),
    none("writes rejected or unknown", report.rejected + report.unknown),
  ];
}

interface Measured<Result> {
  readonly result: Result;
  readonly from: number;
  readonly to: number;
  /** Peak growth of anonymous and of mapped memory. */
  readonly grownMiB: { readonly own: number; readonly mapped: number };
  /** The size of all LevelDB tables on disk. */
  readonly tablesMiB: number;
}

async function measured<Result>(node: StagedNode, work: () => Promise<Result>): Promise<Measured<Result>> {
  const memory = new MemoryWatch([node]);
  const from = now();
  try {
    const result = await work();
    return { result, from, to: now(), grownMiB: memory.grownMiB(node), tablesMiB: tablesMiB(node) };
  } finally {
    memory.stop();
  }
}

function tablesMiB({ data }: StagedNode): number {
  const tables = readdirSync(data, { recursive: true, encoding: "utf8" }).filter((file) => file.endsWith(".ldb"));
  // Compaction may have removed one since.
  const sizes = tables.map((file) => statSync(join(data, file), { throwIfNoEntry: false })?.size ?? 0);
  return Math.ceil(sizes.reduce((sum, size) => sum + size, 0) / 1024 / 1024);
}

function listingChecks(
  how: string,
  { result, from, to, grownMiB, tablesMiB: tables }: Measured<Listed>,
  report: LoadReport,
  usual: number,
): readonly Check[] {
  const p99 = p99Of(report, [{ from, to }]);
  const lost = missedOf(report, from, result.others);
  const { revisions, missing, misplaced, tooNew, items, ms } = result;
  return [
    note(`${how}: items, and how long it took`, `${formatCount(items)}, ${formatMs(ms)}`),
    check(`${how}: revisions that it shows`, "1", String(revisions.length), revisions.length === 1),
    none(`${how}: loaded keys missing`, missing),
    none(`${how}: writes missing that were acknowledged before it began`, lost),
    check(
      `${how}: out of order / from after its revision`,
      "0 / 0",
      `${misplaced} / ${tooNew}`,
      misplaced + tooNew === 0,
    ),
    atMost(`${how}: the node's own memory grew by`, memoryMibMax, grownMiB.own, " MiB"),
    check(
      `${how}: of its tables' files, mapped on top`,
      `<= ${tables} MiB, which is all, and ${codeMibMax} MiB of code`,
      `${grownMiB.mapped} MiB`,
      grownMiB.mapped <= tables + codeMibMax,
    ),
    check(
      `${how}: writes, p99, alone and beside it`,
      `<= ${slowerMax} times`,
      `${formatMs(usual)}, ${formatMs(p99)}: ${(p99 / usual).toFixed(2)}`,
      p99 <= slowerMax * usual,
    ),
  ];
}

function missedOf({ writer, sequence, ackedAt }: LoadReport, from: number, shown: ReadonlySet<string>): number {
  let missed = 0;
  for (const [at, acked] of ackedAt.entries()) {
    if (acked < from && !shown.has(keyOf(`${prefix}k-new`, writer[at] ?? 0, sequence[at] ?? 0))) missed += 1;
  }
  return missed;
}

interface Span {
  readonly from: number;
  readonly to: number;
}

/** The p99 latency of writes within the spans. NaN if there were none, which fails every comparison. */
function p99Of({ sentAt, ackedAt }: LoadReport, spans: readonly Span[]): number {
  const times = [...ackedAt.entries()].flatMap(([at, acked]) => {
    const sent = sentAt[at] ?? 0;
    return spans.some(({ from, to }) => sent >= from && acked <= to) ? [acked - sent] : [];
  });
  times.sort((a, b) => a - b);
  return times[Math.floor(times.length * 0.99)] ?? Number.NaN;
}

/** Puts the keys in batches of thousands. Returns the duration in milliseconds. */
async function loadKeys(node: StagedNode, count: number): Promise<number> {
  const startedAt = performance.now();
  const putFrom = async (from: number): Promise<void> => {
    const pairs = Array.from({ length: Math.min(keysAtOnce, count - from) }, (_, at) => pairAt(from + at));
    await send(node, "POST", "/key", Object.fromEntries(pairs));
  };
  await inLanes(loadsAtOnce, count, putFrom, keysAtOnce);
  return performance.now() - startedAt;
}

function pairAt(number: number): readonly [string, string] {
  return [`${prefix}k${String(number).padStart(9, "0")}`, `value of ${number}`.padEnd(32, ".")];
}
