/**
 * @module
 * `cancel`, `clear` and `keepDead` beside the real workers of an earlier release.
 */

import type { BalsaClient, Job } from "../../../src/client/index.ts";
import { eventually } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const giveUpMs = 60_000;
const clearedItems = 1_000;
const ignore = (): void => undefined;

export async function removalChecks(oldClient: BalsaClient, newClient: BalsaClient): Promise<readonly Check[]> {
  return [
    await cancelCheck(oldClient, newClient),
    await clearCheck(oldClient, newClient),
    await keepDeadCheck(oldClient, newClient),
  ];
}

/** The old worker ends each cancelled attempt in another way, while an item of the same id waits. */
async function cancelCheck(oldClient: BalsaClient, newClient: BalsaClient): Promise<Check> {
  const cancelled = ["done", "returns", "throws"];
  const ids = [...cancelled, "untouched"];
  const queue = newClient.queue<string>("cancelled");
  const runs: string[] = [];
  let isCancelled = false;
  const run = async (value: string, job: Job): Promise<void> => {
    runs.push(`${job.id} ${value} ${job.attempt}`);
    await eventually(giveUpMs, () => isCancelled);
    if (value === "first" && job.id === "throws") throw new Error("it must not be retried");
    if (value === "second" || job.id !== "returns")
      await job.done([{ put: { key: `cancelled/${job.id}/${value}`, value: "" } }]);
  };
  const task = oldClient.queue<string>("cancelled").work(run, { concurrency: ids.length, onError: ignore });
  for (const id of ids) await queue.add("first", { id });
  await eventually(giveUpMs, () => runs.length === ids.length);
  for (const id of cancelled) if (await queue.cancel(id)) await queue.add("second", { id });
  isCancelled = true;
  await eventually(giveUpMs, async () => Object.values(await queue.counts()).every((count) => count === 0));
  await task.stop();
  const { items: receipts } = await newClient.keysPage({ prefix: "cancelled/" });
  return same(
    "queue: the runs and receipts of an old worker whose items are cancelled, and added again",
    `${cancelled.map((id) => `${id} first 1, ${id} second 1`).join(", ")}, untouched first 1; 4 receipts`,
    `${runs.sort().join(", ")}; ${receipts.length} receipts`,
  );
}

async function clearCheck(oldClient: BalsaClient, newClient: BalsaClient): Promise<Check> {
  const queue = newClient.queue<number>("cleared");
  await queue.addMany(Array.from({ length: clearedItems }, (_, value) => ({ value })));
  let runs = 0;
  const task = oldClient.queue("cleared").work(
    () => {
      runs++;
    },
    { onError: ignore },
  );
  await eventually(giveUpMs, () => runs > 0);
  const removed = await queue.clear("waiting");
  await eventually(giveUpMs, async () => (await queue.counts()).running === 0);
  await task.stop();
  const { items: left } = await newClient.keysPage({ prefix: "balsa/queue/cleared/" });
  return same(
    "queue: items that an old worker ran, or that clear removed beside it",
    `${clearedItems}; 0 keys left`,
    `${runs + removed}; ${left.length} keys left`,
  );
}

/** The old client retries one of the items after the new worker has given it a time. */
async function keepDeadCheck(oldClient: BalsaClient, newClient: BalsaClient): Promise<Check> {
  const [old, queue] = [oldClient.queue<string>("buried"), newClient.queue<string>("buried")];
  const failing = old.work(() => Promise.reject(new Error("no")), { attempts: 1, onError: ignore });
  for (const id of ["expires", "retried"]) await old.add(id, { id });
  await eventually(giveUpMs, async () => (await queue.counts()).dead === 2);
  await failing.stop();
  await queue.pause();
  const dating = queue.work(ignore, { keepDead: "1h" });
  const hasTime = async (): Promise<boolean> =>
    (await newClient.getText("balsa/queue/buried/dead/retried"))?.includes("diedAt") === true;
  await eventually(giveUpMs, hasTime);
  await dating.stop();
  await old.retry("retried");
  const deleting = queue.work(ignore, { keepDead: "1s" });
  await eventually(giveUpMs, async () => (await queue.counts()).dead === 0);
  await deleting.stop();
  const states = await Promise.all(["expires", "retried"].map(async (id) => (await queue.get(id))?.state ?? "gone"));
  return same("queue: an old worker's dead items under keepDead, one retried", "gone, waiting", states.join(", "));
}
