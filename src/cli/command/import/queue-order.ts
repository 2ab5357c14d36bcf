/**
 * @module
 * Orders a load of keys for the workers that run meanwhile. The keys that workers watch sort before the values, lines,
 * running items and repeats, and so would be loaded too early.
 */

import {
  behindPrefix,
  deadFolder,
  itemFolder,
  leadFolder,
  lineFolder,
  planFolder,
  pointerFolder,
  runningFolder,
  timerFolder,
  waitingFolder,
} from "../../../base/queue-format.ts";
import { queueKeyKindOf, queuePrefixIn, signalKeyOf } from "../../../base/recipe-keys.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";
import { type KeyLoader, keyName, type LoadedKey } from "./key-loader.ts";
import { idBelow, readIdsInLines, reconcileLines } from "./queue-lines.ts";

/** The keys that are stored after the rest of their queue, in this order. A key has the first stage that matches. */
const stages: readonly (readonly string[])[] = [
  // A line has to be complete before its front can end.
  [pointerFolder, waitingFolder + behindPrefix, leadFolder, lineFolder],
  // A pending value replaces a running item only if it has a later revision.
  [runningFolder],
  [waitingFolder, timerFolder, planFolder],
];

export class QueueOrder {
  /** The number of keys that were left out, because their lines have advanced in the cluster. */
  outdated = 0;
  readonly #client: BalsaClient;
  readonly #loader: KeyLoader;
  readonly #held: LoadedKey[] = [];
  /** The prefix of the queue whose keys are held. */
  #queue: string | undefined;
  /** The ids in the cluster's lines of one queue, and those of them that the load has as dead. */
  #live: { readonly queue: string; readonly ids: Set<string>; readonly retried: Set<string> } | undefined;
  readonly #signals = new Set<string>();

  constructor(client: BalsaClient, loader: KeyLoader) {
    this.#client = client;
    this.#loader = loader;
  }

  async add(item: LoadedKey): Promise<void> {
    const name = keyName(item.key);
    const signal = signalKeyOf(name);
    if (signal !== undefined) this.#signals.add(signal);
    const queue = queuePrefixIn(name);
    // Exports and backups are sorted, so that queue is complete. A later failure must not leave it without positions.
    if (this.#queue !== undefined && this.#queue !== queue) await this.#storeHeld();
    if (queue !== undefined && name.startsWith(deadFolder, queue.length)) await this.#noteDead(queue, item);
    if (this.#isRetried(item)) return void this.outdated++;
    if (queue === undefined || stageOf(queue, name) < 0) return await this.#loader.add(item);
    this.#queue = queue;
    this.#held.push(item);
  }

  /** Stores the remaining keys, and wakes idle workers. */
  async finish(): Promise<void> {
    await this.#storeHeld();
    for (const name of this.#signals) {
      const key = Buffer.from(name, "latin1");
      await this.#client.put(key, "");
      // Workers need only the put, and a later restore would count this key as data.
      if (queueKeyKindOf(name) === "record") await this.#client.delete(key);
    }
  }

  async #noteDead(queue: string, { key }: LoadedKey): Promise<void> {
    if (this.#live?.queue !== queue)
      this.#live = { queue, ids: await readIdsInLines(this.#client, queue), retried: new Set() };
    const id = Buffer.from(key).toString("utf8", queue.length + deadFolder.length);
    if (this.#live.ids.has(id)) this.#live.retried.add(id);
  }

  /** Whether the key belongs to a dead item that is back in its line. Its dead key would end it there. */
  #isRetried({ key }: LoadedKey): boolean {
    const live = this.#live;
    if (live === undefined || live.retried.size === 0 || !keyName(key).startsWith(live.queue)) return false;
    const id = idBelow([pointerFolder, deadFolder, itemFolder], live.queue, key);
    return id !== undefined && live.retried.has(id);
  }

  async #storeHeld(): Promise<void> {
    const [queue, held] = [this.#queue, this.#held.splice(0)];
    this.#queue = undefined;
    await this.#loader.flush();
    if (queue === undefined) return;
    const items = await reconcileLines(
      this.#client,
      queue,
      held.filter((item) => !this.#isRetried(item)),
    );
    this.outdated += held.length - items.length;
    for (const stage of stages.keys()) {
      for (const item of items) if (stageOf(queue, keyName(item.key)) === stage) await this.#loader.add(item);
      await this.#loader.flush();
    }
  }
}

export function outdatedNotice(count: number): string {
  return `keys left out because workers have already advanced their lines in this cluster: ${count}`;
}

/** -1 for a key that is stored at once. */
function stageOf(queue: string, name: string): number {
  return stages.findIndex((starts) => starts.some((start) => name.startsWith(start, queue.length)));
}
