/**
 * @module
 * The part `history`: whether writes to other keys slow a page of a key's history, and what a search adds to a listing.
 */

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { historyPage } from "../../../src/client/api/history.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { run } from "../../stage/child.ts";
import { memoryOf } from "../../stage/memory-watch.ts";
import { leaderOf, localSpecs, type Stage } from "../../stage/stage.ts";
import { formatCount, median } from "../../stage/table.ts";
import { alternate, type Measure, type Row, ratioOf, type Variant } from "../recipes/pairs.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { formatSpread } from "../spread.ts";

const pairsPerRound = 4;
/** They fill one page of the default size. */
const versions = 100;
const pagesPerSlice = 20;
const putsPerTransaction = 1_000;
const valueBytes = 100;
/** Large enough that no write of this part is compacted. */
const historyBytes = 16 * 1024 ** 3;
const sampleMs = 20;
const key = "config/limit";

interface Node {
  readonly client: BalsaClient;
  readonly url: string;
  readonly pids: readonly number[];
}

/** The history lies among ten times `keys` writes, and among a tenth of `keys`. The search covers `keys` keys. */
export async function benchHistory(stage: Stage, { keys, rounds }: { keys: number; rounds: number }): Promise<string> {
  const pairs = rounds * pairsPerRound;
  const [many, few] = [keys * 10, Math.ceil(keys / 10)];
  const [busy, quiet] = [await startWithHistory(stage, many), await startWithHistory(stage, few)];
  await settle([...busy.pids, ...quiet.pids]);
  const title = `a page of ${versions} changes beside ${formatCount(many)} writes, against ${formatCount(few)}`;
  const history = await compare(stage, title, [busy, quiet].map(pagesVariant), pairs);

  stage.log(`writing ${formatCount(keys)} keys`);
  await putMany(quiet.client, "search/", keys - 1);
  await quiet.client.put("search/last", "the Needle");
  await settle([...busy.pids, ...quiet.pids]);
  const list = [binaryPath(), "keys", "search/", "--endpoints", quiet.url];
  const search = [...list, "--contains", "needle"];
  const found = (await run(process.execPath, search)).stdout.trim();
  if (found !== "search/last") throw new Error(`the search has printed ${JSON.stringify(found.slice(0, 100))}`);
  const commands = [new Command(search, quiet.pids), new Command([...list, "--values"], quiet.pids)];
  const searchTitle = `\`balsa keys --contains\` of ${formatCount(keys)} keys, against \`--values\``;
  const rows = [history, await compare(stage, searchTitle, commands, pairs)];
  const [searchMiB, listMiB] = commands.map(({ peakMiB }) => peakMiB);
  return `${render(rows)}The search peaks at ${searchMiB} MiB of anonymous memory, and the listing at ${listMiB} MiB.\n`;
}

/** Starts one node, and spreads the key's versions evenly among that many writes to other keys. */
async function startWithHistory(stage: Stage, writes: number): Promise<Node> {
  const { url, process } = await leaderOf(
    await stage.clusterAt(await localSpecs(1, ["--history-bytes", String(historyBytes)])),
  );
  const client = new BalsaClient({ endpoints: [url], timeoutMs: 60_000 });
  stage.defer(() => client.close());
  for (let version = 0; version < versions; version++) {
    stage.log(`writing ${formatCount(writes)} keys: ${version} %`);
    await client.put(key, randomValue());
    await putMany(client, `other/${version}/`, Math.ceil(writes / versions));
  }
  return { client, url, pids: [process.pid] };
}

async function putMany(client: BalsaClient, prefix: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += putsPerTransaction) {
    const length = Math.min(putsPerTransaction, count - from);
    await client.putAll(
      Object.fromEntries(Array.from({ length }, (_, at) => [`${prefix}${from + at}`, randomValue()])),
    );
  }
}

function randomValue(): string {
  return randomBytes(valueBytes / 2).toString("hex");
}

function pagesVariant({ client, pids }: Node): Variant {
  const readPages = async (): Promise<void> => {
    for (let page = 0; page < pagesPerSlice; page++) {
      const { changes } = await historyPage(client, { key });
      if (changes.length !== versions) throw new Error(`the history has ${changes.length} of ${versions} changes`);
    }
  };
  return { pids, turn: (measure) => measure("read", pagesPerSlice, readPages) };
}

/** Runs a program in each slice. Its output is discarded, so that no reader slows a long listing. */
class Command implements Variant {
  readonly pids: readonly number[];
  peakMiB = 0;
  readonly #args: readonly string[];

  constructor(args: readonly string[], pids: readonly number[]) {
    this.#args = args;
    this.pids = pids;
  }

  turn(measure: Measure): Promise<void> {
    return measure("read", 1, async () => {
      const child = spawn(process.execPath, this.#args, { stdio: ["ignore", "ignore", "inherit"] });
      const sampler = setInterval(() => {
        this.peakMiB = Math.max(this.peakMiB, memoryOf(child.pid ?? 0).own);
      }, sampleMs);
      const [code] = await once(child, "exit").finally(() => clearInterval(sampler));
      if (code !== 0) throw new Error(`${this.#args.join(" ")} ended with ${code}`);
    });
  }
}

/** The baseline comes second. */
async function compare(stage: Stage, title: string, variants: readonly Variant[], pairs: number): Promise<Row> {
  const [slices, baseline] = await alternate(variants, pairs, stage.log);
  return { title, slices: slices?.get("read") ?? [], baseline: baseline?.get("read") ?? [] };
}

function render(rows: readonly Row[]): string {
  const msOf = (slices: Row["slices"]): string => median(slices.map(({ perSecond }) => 1_000 / perSecond)).toFixed(1);
  const cells = rows.map(({ title, slices, baseline }) => {
    // The ratio of times is the inverse of that of rates.
    const ratio = ratioOf({ title, slices: baseline, baseline: slices }, "perSecond");
    return [title, msOf(slices), msOf(baseline), formatSpread(ratio)];
  });
  const table = markdown([["", "ms", "baseline, ms", "ratio of times"], ...cells]);
  return `${table}\nA ratio is the median of ${rows[0]?.slices.length} pairs, with its 95 % confidence interval.\n`;
}
