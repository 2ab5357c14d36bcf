/**
 * @module
 * The part `cancel-batch`: how long `cancelBatch` takes beside busy workers, compared with adding the batch.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { BatchItem } from "../../../src/client/index.ts";
import type { Stage } from "../../stage/stage.ts";
import { formatCount, median } from "../../stage/table.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { itemValue, type RecipeCluster, startCluster } from "./loads.ts";

const itemsMax = 100_000;
const slots = 64;
const runMs = 10;
const kinds: Record<string, (at: number) => BatchItem<string>> = {
  "plain items": () => ({ value: itemValue }),
  "100 groups of 3 places": (at) => ({ value: itemValue, group: { id: `tenant-${at % 100}`, concurrency: 3 } }),
};

interface Round {
  readonly addMs: number;
  readonly cancelMs: number;
  readonly cancelled: number;
}

export async function benchCancelBatch(stage: Stage, options: { keys: number; rounds: number }): Promise<string> {
  const cluster = await startCluster(stage);
  const length = Math.min(options.keys, itemsMax);
  const rows = [[`a batch of ${formatCount(length)}`, "add, ms", "cancel, ms", "ratio", "items cancelled"]];
  for (const [title, itemAt] of Object.entries(kinds)) {
    const items = Array.from({ length }, (_, at) => itemAt(at));
    const rounds: Round[] = [];
    for (let round = 1; round <= options.rounds; round++) {
      stage.log(`${title}, round ${round}`);
      rounds.push(await measure(cluster, `${title} ${round}`, items));
    }
    const figure = (name: keyof Round): string => formatCount(median(rounds.map((round) => round[name])));
    const ratio = median(rounds.map(({ addMs, cancelMs }) => cancelMs / addMs)).toFixed(2);
    rows.push([title, figure("addMs"), figure("cancelMs"), ratio, figure("cancelled")]);
  }
  await cluster.checkLeader();
  return `${markdown(rows)}\nDuring the cancellation, ${slots} slots run items of ${runMs} ms. The target is a ratio of at most 3.\n`;
}

async function measure(cluster: RecipeCluster, name: string, items: readonly BatchItem<string>[]): Promise<Round> {
  const queue = cluster.client.queue<string>(name);
  await settle(cluster.pids);
  const addStartMs = performance.now();
  await queue.addBatch("rows", items);
  const addMs = performance.now() - addStartMs;
  let onStart = (): void => undefined;
  const started = new Promise<void>((resolve) => (onStart = resolve));
  const run = async (): Promise<void> => {
    onStart();
    await sleep(runMs);
  };
  const worker = cluster.connectFollower().queue(name).work(run, { concurrency: slots });
  await started;
  const cancelStartMs = performance.now();
  const cancelled = await queue.cancelBatch("rows");
  const cancelMs = performance.now() - cancelStartMs;
  await worker.stop();
  const progress = await queue.batch("rows");
  if (progress?.finished !== true || progress.removed !== cancelled || (await queue.count("waiting")) !== 0)
    throw new Error(`${cancelled} items were cancelled, and the batch has ${JSON.stringify(progress)}`);
  return { addMs, cancelMs, cancelled };
}
