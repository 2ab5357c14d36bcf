/**
 * @module
 * Writes and checks values of mixed sizes on nodes that may fail at any time.
 */

import { sleep } from "../../src/base/async/timer.ts";
import { BalsaClient, BalsaError } from "../../src/client/index.ts";
import { inLanes } from "../stage/concurrency.ts";
import { ignoreFailedCall, type MixedValues } from "./mixed-values.ts";
import type { SupervisedNode } from "./supervised-node.ts";

const timeoutMs = 10_000;
const persistMsMax = 90_000;
const pauseMs = 150;
const lanes = 4;

export class MixedLoad {
  readonly #values: MixedValues;
  readonly #cluster: BalsaClient;
  /** One for each node. */
  readonly #readers: readonly BalsaClient[];

  constructor(values: MixedValues, nodes: readonly SupervisedNode[]) {
    const urls = nodes.map(({ staged }) => staged.url);
    this.#values = values;
    this.#cluster = new BalsaClient({ endpoints: urls, timeoutMs });
    this.#readers = urls.map((url) => new BalsaClient({ endpoints: [url], timeoutMs }));
  }

  /** Writes every key once. */
  async writeAll(): Promise<void> {
    await inLanes(lanes, this.#values.keyCount, (key) => persist(() => this.#values.put(this.#cluster, key)));
  }

  /** Drops the history below `revision`. */
  async compact(revision: number): Promise<void> {
    await persist(() =>
      this.#cluster.compact(revision).catch((cause: unknown) => {
        if (!(cause instanceof BalsaError && cause.code === "COMPACTED")) throw cause;
      }),
    );
  }

  /** Deletes every key, and the history. */
  async deleteAll(): Promise<void> {
    await persist(() => this.#cluster.deleteRange({ prefix: this.#values.prefix }));
    // A compaction retains the changes of its own revision.
    const { revision } = await persist(() => this.#cluster.put("deleted", this.#values.prefix));
    await this.compact(revision);
  }

  /** Reads every key on every node: its value, its past revisions, and a listing. */
  async checkAll(): Promise<void> {
    const values = this.#values;
    for (const reader of this.#readers) {
      await inLanes(lanes, values.keyCount, async (key) => {
        await persist(() => values.checkCurrent(reader, key));
        await persist(() => values.checkPast(reader, key));
      });
      await persist(() => values.checkListing(reader));
    }
  }

  /** Overwrites the keys at a low rate while `work` runs. */
  whileWriting<T>(work: () => Promise<T>): Promise<T> {
    const values = this.#values;
    return during(work, [(turn) => values.put(this.#cluster, turn % values.keyCount).then(() => sleep(pauseMs))]);
  }

  /** While `work` runs, reads the keys and lists them slowly, on one node after the other. */
  whileReading<T>(work: () => Promise<T>): Promise<T> {
    const values = this.#values;
    const readerAt = (turn: number): BalsaClient => this.#readers[turn % this.#readers.length] ?? this.#cluster;
    return during(work, [
      (turn) => values.checkCurrent(readerAt(turn), turn % values.keyCount).then(() => sleep(pauseMs)),
      (turn) => values.checkListing(readerAt(turn), () => sleep(2_000 / values.keyCount)),
    ]);
  }

  close(): void {
    for (const client of [this.#cluster, ...this.#readers]) client.close();
  }
}

/** Repeats each of `steps` until `work` has ended. Throws if a step read a wrong value. */
async function during<T>(work: () => Promise<T>, steps: readonly ((turn: number) => Promise<unknown>)[]): Promise<T> {
  const ended = new AbortController();
  const loops = Promise.allSettled(
    steps.map(async (step) => {
      for (let turn = 0; !ended.signal.aborted; turn++) await step(turn).catch(pauseAfter);
    }),
  );
  const result = await work().finally(() => ended.abort());
  for (const loop of await loops) if (loop.status === "rejected") throw loop.reason;
  return result;
}

/** Repeats a call that fails, because a node may find damage only when it reads, and then has to repair itself. */
async function persist<T>(call: () => Promise<T>): Promise<T> {
  const endAt = performance.now() + persistMsMax;
  for (;;) {
    try {
      return await call();
    } catch (cause) {
      if (performance.now() > endAt) throw cause;
      await pauseAfter(cause);
    }
  }
}

async function pauseAfter(cause: unknown): Promise<void> {
  ignoreFailedCall(cause);
  await sleep(pauseMs);
}
