/**
 * @module
 * A worker's process, with the client of the build that it is given. It works until SIGTERM.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import type * as library from "../../../../src/client/index.ts";
import { Random } from "../../../stage/random.ts";
import { attemptName, fateOf, importsName, type Row, receiptPrefix, rowsName, stoppedPrefix } from "./plan.ts";

const hourMs = 3_600_000;
const stopLagMs = 300;

const [name = "", seed, entry = "", ...endpoints] = process.argv.slice(3);
process.once("disconnect", () => process.exit(1));
const { BalsaClient } = (await import(entry)) as typeof library;
const client = new BalsaClient({ endpoints });
const random = new Random(Number(seed));

async function runRow(row: Row, job: library.Job): Promise<void> {
  const fate = fateOf(row);
  await sleep(fate === "cancel" ? hourMs : random.pick([0, 5, 30, 100]), job.signal);
  if (fate === "cancel") await stopSlowly(job);
  job.signal.throwIfAborted();
  if (fate === "die" || (fate === "fail once" && job.attempt === 1)) throw new Error("a planned failure");
  if (fate === "done") await job.done();
  if (fate === "postpone" && random.below(2) === 0) await postpone(job);
}

/** The put outlasts an election, so it commits before the `run` settles. */
async function stopSlowly({ id, attempt }: library.Job): Promise<void> {
  await sleep(stopLagMs);
  await client.put(stoppedPrefix + attemptName(id, attempt), "", { timeoutMs: 60_000 });
}

/** After an error, it leaves the item to the worker's stop or crash. So no attempt of this item fails otherwise. */
async function postpone(job: library.Job): Promise<void> {
  await job.postpone("100ms").catch(async () => {
    await sleep(hourMs, job.signal);
    job.signal.throwIfAborted();
  });
}

function runLastStep(batch: number, job: library.Job): Promise<void> {
  const [key, value] = [`${receiptPrefix}${batch}`, JSON.stringify(job.batch ?? null)];
  if (batch % 2 === 0) return job.done([{ put: { key, value } }]);
  return client.transact((tx) => {
    tx.put(key, value);
    tx.done(job);
  });
}

// Crashes alone never use up these attempts.
const options = { attempts: 100, backoff: "20ms", ttl: "2s", onError: () => undefined };
const tasks = [
  client.queue<Row>(rowsName).work(runRow, { ...options, concurrency: 40 }),
  client.queue<number>(importsName).work(runLastStep, options),
];
process.once("SIGTERM", () => void Promise.all(tasks.map((task) => task.stop())).then(() => process.exit(0)));
process.stdout.write(`ready id=${name} http=- raft=-\n`);
