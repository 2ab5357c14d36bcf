/**
 * @module
 * The workloads: what a number of callers repeat.
 */

import { randomBytes } from "node:crypto";
import { formatCount } from "../stage/table.ts";
import type { Client } from "./store.ts";

export interface Load {
  /** One operation of one caller. */
  step(): Promise<unknown>;
  /** Runs after each slice, outside its time. */
  endSlice?(): Promise<unknown>;
  stop?(): Promise<unknown>;
}

export interface Workload<Target = Client> {
  /** For `--workloads`. */
  readonly name: string;
  /** For the report. */
  readonly title: string;
  readonly callers: number;
  /** Each caller starts an operation this often, and the report compares times. Default: without a pause. */
  readonly everyMs?: number;
  /** Operations before the first slice, if the workload runs code that the general warm-up does not. */
  readonly warmUp?: number;
  start(client: Target): Promise<Load>;
}

const smallBytes = 256;
const readKeys = 1_000;
export const largeBytes = 131_072;

export const smallPuts: Workload = { name: "put", title: "put", callers: 64, start: puts(smallBytes, 10_000) };
export const lonePuts: Workload = { ...smallPuts, name: "put-alone", callers: 1 };
export const mixed: Workload = { name: "mixed", title: "90 % gets, 10 % puts", callers: 64, start: gets(10) };

/** Large values come last, because the compactions and snapshots that they cause outlast their slices. */
export const workloads: readonly Workload[] = [
  { name: "get", title: "linearizable get", callers: 64, start: gets() },
  { name: "get-alone", title: "linearizable get", callers: 1, warmUp: 3_000, start: gets() },
  mixed,
  smallPuts,
  lonePuts,
  { ...lonePuts, name: "put-paced", title: "put, 20 a second: median time", everyMs: 50 },
  { name: "lock", title: "acquire and release one lock", callers: 4, warmUp: 200, start: locks },
  {
    name: "watch",
    title: "put, until a watch on another node reports it",
    callers: 1,
    warmUp: 1_000,
    start: watchedPuts,
  },
  { name: "put-8k", title: "put of 8 KiB", callers: 16, start: puts(8_192, 1_000) },
  { name: "put-128k", title: "put of 128 KiB", callers: 4, start: puts(largeBytes, 100) },
  { name: "put-1m", title: "put of 1 MB", callers: 2, start: puts(1_000_000, 20) },
];

/** Puts of any size, with about as many callers and keys as the nearest of `workloads`. */
export function putsOf(bytes: number): Workload {
  const callers = Math.min(64, Math.max(2, Math.round(4 * Math.sqrt(largeBytes / bytes))));
  const keys = Math.min(10_000, Math.ceil((100 * largeBytes) / bytes));
  return { name: `put-${bytes}`, title: `put of ${formatCount(bytes)} bytes`, callers, start: puts(bytes, keys) };
}

/**
 * Returns a source of random values. Each is another part of one buffer, which costs the callers no time. Values that
 * are written close together differ, so that a store cannot compress them.
 */
function randomValues(bytes: number): () => Buffer {
  const pool = randomBytes(bytes + 4_000_037);
  let from = 0;
  return () => {
    from = (from + bytes) % (pool.length - bytes);
    return pool.subarray(from, from + bytes);
  };
}

/** Overwrites `keys` keys in rotation. */
function puts(bytes: number, keys: number): Workload["start"] {
  return async (client) => {
    const nextValue = randomValues(bytes);
    let count = 0;
    return { step: () => client.put(`put-${bytes}/${count++ % keys}`, nextValue()) };
  };
}

/** With `putEvery`, one in that many operations is a put instead. */
function gets(putEvery: number = Number.POSITIVE_INFINITY): Workload["start"] {
  return async (client) => {
    const nextValue = randomValues(smallBytes);
    await Promise.all(Array.from({ length: readKeys }, (_, at) => client.put(`get/${at}`, nextValue())));
    let count = 0;
    const step = async (): Promise<void> => {
      const key = `get/${Math.floor(Math.random() * readKeys)}`;
      if (++count % putEvery === 0) await client.put(key, nextValue());
      else if ((await client.get(key))?.length !== smallBytes) throw new Error(`a get did not return ${key}`);
    };
    return { step };
  };
}

async function locks(client: Client): Promise<Load> {
  const lock = await client.openLock("lock");
  return { step: () => lock.acquireAndRelease(), stop: async () => lock.close?.() };
}

/** For one caller only. */
async function watchedPuts(client: Client): Promise<Load> {
  const nextValue = randomValues(smallBytes);
  let onPut: (() => void) | undefined;
  const stop = await client.watch("watched", () => onPut?.());
  const step = (): Promise<unknown> => {
    const reported = new Promise<void>((resolve) => {
      onPut = resolve;
    });
    return Promise.all([reported, client.put("watched", nextValue())]);
  };
  return { step, stop };
}
