/**
 * @module
 * An adder's process. It adds each batch that is released, and so repeats the calls of the other adders. In between, it
 * cancels, removes and retries items. After SIGUSR2, it kills itself once a batch is partly added.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import { batchFolder, queuesPrefix } from "../../../../src/base/queue-format.ts";
import { BalsaClient, textOf } from "../../../../src/client/index.ts";
import { hasCode } from "../../../../src/client/support/thrown.ts";
import { Random } from "../../../stage/random.ts";
import { unlessNotFound } from "../queue-calls.ts";
import {
  batchIdOf,
  batchSizes,
  fateOf,
  groupIdOf,
  groupOf,
  hasRate,
  importsName,
  limitOf,
  type Row,
  rate,
  releasedKey,
  rowsName,
  rowsOf,
} from "./plan.ts";

const pollMs = 50;
const tidyMs = 400;
/** It starts with this many of the batches that were released earlier. Some of them have finished. */
const repeatedBatches = 5;

const [name = "", seed, ...endpoints] = process.argv.slice(3);
process.once("disconnect", () => process.exit(1));
const client = new BalsaClient({ endpoints, timeoutMs: 60_000 });
const rows = client.queue<Row>(rowsName);
const random = new Random(Number(seed));
let shouldCrash = false;
process.once("SIGUSR2", () => (shouldCrash = true));

function optionsOf(group: number) {
  const limit = { id: groupIdOf(group), concurrency: limitOf(group) };
  return hasRate(group) ? { ...limit, rate: { max: rate.max, per: `${rate.perMs}ms` } } : limit;
}

function itemOf(value: Row) {
  const [group, fate] = [groupOf(value), fateOf(value)];
  return {
    value,
    group: group === undefined ? undefined : optionsOf(group),
    delay: fate === "remove" ? "1h" : fate === "delay" ? "300ms" : undefined,
    attempts: fate === "die" ? 2 : undefined,
  };
}

async function addBatches(): Promise<void> {
  const released = async (): Promise<number> => (await client.getJson<number>(releasedKey)) ?? 0;
  const first = Math.max(0, (await released()) - repeatedBatches);
  for (const [batch, total] of [...batchSizes.entries()].slice(first)) {
    while ((await released()) <= batch) await sleep(pollMs);
    const last = { queue: client.queue<number>(importsName), value: batch };
    await rows.addBatch(batchIdOf(batch), rowsOf(batch, total).map(itemOf), { finally: last }).catch(unlessCancelled);
  }
}

function unlessCancelled(cause: unknown): void {
  if (!hasCode(cause, "PRECONDITION_FAILED")) throw cause;
}

async function tidy(): Promise<void> {
  for (; ; await sleep(tidyMs)) {
    const calls: (() => Promise<unknown>)[] = [];
    for await (const { id, value } of rows.list("running"))
      if (fateOf(value) === "cancel") calls.push(() => rows.cancel(id));
    for await (const { id, value } of rows.list("delayed"))
      if (fateOf(value) === "remove") calls.push(() => rows.remove(id));
    for await (const { id } of rows.list("dead"))
      calls.push(random.pick([() => rows.retry(id).catch(unlessNotFound), () => rows.remove(id)]));
    await Promise.all(calls.map((call) => call()));
  }
}

async function crashOnRequest(): Promise<void> {
  const changes = client.watch({ prefix: `${queuesPrefix}${rowsName}/${batchFolder}` });
  await changes.started;
  process.stdout.write(`ready id=${name} http=- raft=-\n`);
  for await (const { kind, key } of changes)
    if (shouldCrash && kind === "put" && textOf(key).endsWith("/added")) process.kill(process.pid, "SIGKILL");
}

await Promise.all([crashOnRequest(), addBatches(), tidy()]);
