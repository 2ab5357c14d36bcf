/**
 * @module
 * An item's own options, listings, `finished`, repeats and rates beside the real workers of release 0.6, which know
 * none of them.
 */

import { messageOf } from "../../../src/base/errors/caught.ts";
import { type BalsaClient, type Job, textOf } from "../../../src/client/index.ts";
import { eventually } from "../../stage/stage.ts";
import { type Check, noneOf, same } from "../experiment.ts";

export interface Clients {
  /** Returns another client of the release. */
  readonly connectOld: () => BalsaClient;
  readonly newClient: BalsaClient;
  /** Whether the cluster version allows an item's own options and rates. */
  readonly isRaised: boolean;
}

const giveUpMs = 60_000;
const items = 40;
const rateMax = 3;
const ticks = 3;
const ignore = (): void => undefined;

export async function additionChecks(clients: Clients, when: string): Promise<readonly Check[]> {
  const suffix = clients.isRaised ? "raised" : "old";
  const checks = [
    ...(await ownOptionChecks(clients, `own-${suffix}`)),
    await rateCheck(clients, `rated-${suffix}`),
    await repeatCheck(clients, `repeated-${suffix}`),
  ];
  return checks.map((each) => ({ ...each, what: `queue: ${each.what} ${when}` }));
}

/** One old worker dies with items. Then an old and a new one fail each item's first attempts, and leave receipts. */
async function ownOptionChecks({ connectOld, newClient, isRaised }: Clients, name: string): Promise<readonly Check[]> {
  await using oldClient = connectOld();
  const [old, queue] = [oldClient.queue<number>(name), newClient.queue<number>(name)];
  const values = Array.from({ length: items }, (_, value) => value);
  await queue.addMany(values.map((value) => ({ value, id: String(value), attempts: 1 + (value % 4), backoff: 20 })));
  const outcomes = values.map((value) =>
    queue.finished(String(value), { waitMs: giveUpMs }).then(() => "done", messageOf),
  );
  await dieWithItems(connectOld(), name);

  const runs = { old: 0, new: 0 };
  let hasFailures = true;
  const runAs = (build: "old" | "new") => async (value: number, job: Job) => {
    runs[build] += 1;
    // Otherwise one worker could win every race.
    await eventually(giveUpMs, () => Math.min(runs.old, runs.new) >= Math.min(items / 4, runs[build]));
    if (hasFailures && job.attempt <= value % 3) throw new Error("planned");
    await job.done([{ put: { key: `${name}/${job.id}`, value: String(value) } }]);
  };
  const options = { concurrency: 2, attempts: 2, backoff: "20ms", keep: "1h", onError: ignore };
  const tasks = [old.work(runAs("old"), options), queue.work(runAs("new"), options)];
  const ended = await Promise.all(outcomes);
  const [dead, done] = [await idsOf(queue.list("dead")), await idsOf(queue.list("done"))];
  const isWrong = (outcome: string, at: number): boolean =>
    outcome === "done"
      ? !done.includes(String(at))
      : !(/planned|process ended/.test(outcome) && dead.includes(String(at)));
  // The first attempt of an item always has the item's own number, also in an old worker.
  const single = values.filter((value) => value % 4 === 0 && value % 3 > 0);
  const repeated = single.filter((value) => !dead.includes(String(value)));

  hasFailures = false;
  for (const id of dead) await old.retry(id);
  await eventually(giveUpMs, async () => (await queue.count("done")) === items);
  await Promise.all(tasks.map((task) => task.stop()));
  const { items: receipts } = await newClient.listPage({ prefix: `${name}/` });
  const right = receipts.filter(
    ({ key, value, version }) => version === 1 && textOf(key) === `${name}/${textOf(value)}`,
  );
  return [
    noneOf(
      "items with own options lost or acknowledged twice",
      items - right.length,
      Math.min(runs.old, runs.new, 1) * items,
    ),
    noneOf("results of finished that differ from list", ended.filter(isWrong).length, items),
    ...(isRaised ? [noneOf("items that outlived their only attempt", repeated.length, single.length)] : []),
  ];
}

async function dieWithItems(client: BalsaClient, name: string): Promise<void> {
  const concurrency = 4;
  let started = 0;
  client.queue(name).work(() => new Promise(() => started++), { concurrency, ttl: "2s", onError: ignore });
  await eventually(giveUpMs, () => started === concurrency);
  client.close();
}

/** An old worker ignores the window that a new one has filled. A cluster that cannot keep a rate gives the new one nothing. */
async function rateCheck({ connectOld, newClient, isRaised }: Clients, name: string): Promise<Check> {
  await using oldClient = connectOld();
  const queue = newClient.queue<number>(name);
  await queue.addMany(Array.from({ length: items }, (_, value) => ({ value })));
  const runs = { old: 0, new: 0 };
  const limited = queue.work(() => void runs.new++, { rate: { max: rateMax, per: "1h" }, onError: ignore });
  const share = isRaised ? rateMax : 0;
  await eventually(giveUpMs, () => runs.new >= share);
  const unlimited = oldClient.queue(name).work(() => void runs.old++, { onError: ignore });
  await eventually(giveUpMs, async () => runs.old + runs.new >= items && (await queue.count("running")) === 0);
  await Promise.all([limited.stop(), unlimited.stop()]);
  return same(
    "runs of a new worker with a rate, and of an old one",
    `${share} and ${items - share}; 0 waiting`,
    `${runs.new} and ${runs.old}; ${await queue.count("waiting")} waiting`,
  );
}

/** The new worker is busy, so it only adds the ticks. The old client's `clear` leaves the repeat. */
async function repeatCheck({ connectOld, newClient }: Clients, name: string): Promise<Check> {
  await using oldClient = connectOld();
  const [old, queue] = [oldClient.queue<string>(name), newClient.queue<string>(name)];
  let isReleased = false;
  await queue.add("blocks");
  const busy = queue.work(() => eventually(2 * giveUpMs, () => isReleased), { onError: ignore });
  await eventually(giveUpMs, async () => (await queue.count("running")) === 1);
  await queue.repeat("each second", "* * * * * *", "tick", { attempts: 2, backoff: 20 });
  for (const state of ["waiting", "dead", "done"] as const) await old.clear(state);
  const runs: string[] = [];
  const task = old.work((value, { id }) => void runs.push(`${id} ${value}`), { onError: ignore });
  await eventually(giveUpMs, () => runs.length >= ticks);
  const wasThere = await queue.unrepeat("each second");
  await eventually(giveUpMs, async () => (await old.counts()).waiting === 0);
  isReleased = true;
  await Promise.all([busy.stop(), task.stop()]);
  const distinct = new Set(runs.filter((run) => run.endsWith(" tick"))).size;
  return same(
    "the items of a repeat that an old worker runs",
    `${ticks} or more, 0 wrong or twice, unrepeat: true`,
    `${Math.min(distinct, ticks)} or more, ${runs.length - distinct} wrong or twice, unrepeat: ${wasThere}`,
  );
}

async function idsOf(listing: AsyncIterable<{ readonly id: string }>): Promise<string[]> {
  const ids: string[] = [];
  for await (const { id } of listing) ids.push(id);
  return ids;
}
