/**
 * @module
 * Calls that do the same job under two names: `aged` has many deleted keys, and `fresh` has none.
 */

import { strictEqual } from "node:assert";
import type { BalsaClient } from "../../../src/client/balsa-client.ts";

export type Side = "fresh" | "aged";

export interface AgedCase {
  readonly title: string;
  /** The highest acceptable ratio of CPU times. Null only reports it. */
  readonly ratioMax: number | null;
  /** Runs before each call, and is not measured. */
  readonly prepare?: (side: Side) => Promise<unknown>;
  readonly call: (side: Side) => Promise<unknown>;
}

/** Ages the store by about `deleted` keys, and returns the cases for them. */
export type Scenario = (client: BalsaClient, deleted: number) => Promise<readonly AgedCase[]>;

const ratioMax = 3;
/** Each key of a past revision is also looked up in the history. */
const pastRatioMax = 6;
const keysPerTxn = 100;
/** The limit of one command. */
const deletedKeysMax = 100_000;
const liveKeys = 10;

function keyAt(prefix: string, at: number): string {
  return prefix + String(at).padStart(8, "0");
}

async function putKeys(client: BalsaClient, prefix: string, count: number, value = "1"): Promise<void> {
  for (let first = 0; first < count; first += keysPerTxn) {
    const length = Math.min(keysPerTxn, count - first);
    await client.txn({ then: Array.from({ length }, (_, at) => ({ put: { key: keyAt(prefix, first + at), value } })) });
  }
}

/** Leaves `count` tombstones below the prefix. */
async function age(client: BalsaClient, prefix: string, count: number): Promise<void> {
  for (let first = 0; first < count; first += deletedKeysMax) {
    await putKeys(client, `${prefix}${first}-`, Math.min(deletedKeysMax, count - first));
    await client.deleteRange({ prefix: `${prefix}${first}-` });
  }
}

async function expectItems(items: AsyncIterable<unknown>, expected: number): Promise<void> {
  let count = 0;
  for await (const _ of items) count++;
  strictEqual(count, expected);
}

const locks: Scenario = async (client, deleted) => {
  const take = (name: string): Promise<string> => client.lock(name, ({ key }) => key);
  const key = await take("aged");
  await age(client, key.slice(0, key.lastIndexOf("/") + 1), deleted);
  return [
    { title: "a free lock", ratioMax, call: take },
    { title: "a lock with four callers", ratioMax, call: (side) => Promise.all([side, side, side, side].map(take)) },
  ];
};

const queues: Scenario = async (client, deleted) => {
  const passItems = async (side: Side, length: number): Promise<void> => {
    const queue = client.queue(side);
    await queue.addMany(Array.from({ length }, () => ({ value: "x".repeat(200) })));
    let [remaining, onFinished] = [length, (): void => undefined];
    const finished = new Promise<void>((resolve) => {
      onFinished = resolve;
    });
    const handle = (): void => (--remaining === 0 ? onFinished() : undefined);
    const task = queue.work(handle, { concurrency: Math.min(length, 128), ttl: "60s" });
    await finished;
    await task.stop();
  };
  await passItems("aged", deleted);
  const prepare = (side: Side): Promise<void> => passItems(side, 2);
  return [
    { title: "`counts()` of an empty queue", ratioMax, prepare, call: (side) => client.queue(side).counts() },
    { title: "its oldest wait", ratioMax, prepare, call: (side) => client.queue(side).oldestWaitMs() },
    { title: "add and take two items", ratioMax, call: prepare },
  ];
};

const ranges: Scenario = async (client, deleted) => {
  await age(client, "aged/", deleted);
  const prepare = (side: Side): Promise<void> => putKeys(client, `${side}/live-`, liveKeys);
  const list = (side: Side): Promise<void> => expectItems(client.list({ prefix: `${side}/` }), liveKeys);
  const follow = async (side: Side): Promise<void> => (await client.follow(`${side}/`)).close();
  const putAndList = (side: Side): Promise<unknown> =>
    client.txn({ then: [{ put: { key: "other", value: "" } }, { range: { prefix: `${side}/` } }] });
  const writeOthers = async (): Promise<void> => {
    for (let at = 0; at < 50; at++) await Promise.all(Array.from({ length: 20 }, () => client.put("other", "")));
  };
  return [
    { title: "list ten keys", ratioMax, prepare, call: list },
    { title: "the same, after 1 000 other writes", ratioMax: null, prepare: writeOthers, call: list },
    { title: "follow them", ratioMax, prepare, call: follow },
    { title: "put and list them in a transaction", ratioMax, prepare, call: putAndList },
    { title: "delete their range", ratioMax, prepare, call: (side) => client.deleteRange({ prefix: `${side}/` }) },
  ];
};

/** No read has passed the deleted keys yet, so both sides have them. `fresh` reads without a limit. */
const pages: Scenario = async (client, deleted) => {
  let round = 0;
  const prepare = async (): Promise<void> => {
    await client.put(`page-${++round}/`, "");
    await age(client, `page-${round}/`, Math.ceil(deleted / 4));
  };
  const call = (side: Side) => client.listPage({ prefix: `page-${round}/` }, side === "aged" ? { limit: 1 } : {});
  return [{ title: "a first page with `limit: 1`, beside one without", ratioMax, prepare, call }];
};

const pastReads: Scenario = async (client, deleted) => {
  const limit = Math.ceil(deleted / 10);
  await putKeys(client, "past-fresh/", limit, "x".repeat(256));
  await putKeys(client, "past-aged/", Math.min(deleted, deletedKeysMax), "x".repeat(256));
  const revision = (await client.deleteRange({ prefix: "past-aged/" })).revision - 1;
  const expected = Math.min(limit, deletedKeysMax);
  const list = (side: Side) =>
    expectItems(client.list({ prefix: `past-${side}/` }, { revision, limit: expected }), expected);
  const get = (side: Side) => client.get(keyAt(`past-${side}/`, 0), { revision });
  return [
    { title: "list keys as they were before a `deleteRange`", ratioMax: pastRatioMax, call: list },
    { title: "get one of them", ratioMax: pastRatioMax, call: get },
  ];
};

const hotKey: Scenario = async (client, versions) => {
  for (let at = 0; at < versions; at += 100)
    await Promise.all(Array.from({ length: 100 }, () => client.put("aged", "")));
  const call = (side: Side) => client.put(side, "").then(() => client.get(side));
  return [{ title: "put and get a key with as many versions", ratioMax, call }];
};

export const scenarios: readonly Scenario[] = [locks, queues, ranges, pages, pastReads, hotKey];
