/**
 * @module
 * Orders a load of keys for the workers that run meanwhile. The keys that workers watch sort before the values, lines,
 * running items and repeats, and so would be loaded too early.
 */

import { parseGroupRecord } from "../../base/group-record.ts";
import {
  batchFolder,
  behindPrefix,
  deadFolder,
  finallyFolder,
  finallyKeyOf,
  groupFolder,
  itemFolder,
  leadFolder,
  lineFolder,
  planFolder,
  pointerFolder,
  queuesPrefix,
  runningFolder,
  ticketFolder,
  timerFolder,
  waitingFolder,
} from "../../base/queue-format.ts";
import { isGroupKey, isPauseKey, queueKeyKindOf, queuePrefixIn, signalKeyOf } from "../../base/recipe-keys.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { internalsOf } from "../../client/internals.ts";
import { batchProgressOf, parseBatchRecord } from "../../client/recipes/queue/batches/record.ts";
import { readPauseEnd } from "../../client/recipes/queue/group-status.ts";
import { type KeyLoader, type LoadedKey, latin1Key } from "./key-loader.ts";
import { idBelow, readIdsInLines, reconcileLines } from "./queue-lines.ts";
import { TicketCheck } from "./queue-tickets.ts";
import type { ValueCheck } from "./queue-values.ts";

/** The keys that are stored after the rest of their queue, in this order. A key has the first stage that matches. */
const stages: readonly (readonly string[])[] = [
  // A dead key needs its value. It ends no item that has no line or ticket yet.
  [deadFolder],
  // A line, group or batch has to be complete before its items can end.
  [pointerFolder, waitingFolder + behindPrefix, leadFolder, lineFolder, ticketFolder, groupFolder, batchFolder],
  // A pending value replaces a running item only if it has a later revision.
  [runningFolder],
  [waitingFolder, timerFolder, planFolder],
];

export class QueueOrder {
  /** The number of keys that were left out, because their lines have advanced in the cluster. */
  outdated = 0;
  readonly #client: BalsaClient;
  readonly #loader: KeyLoader;
  readonly #tickets: TicketCheck;
  readonly #values: ValueCheck | undefined;
  readonly #held: LoadedKey[] = [];
  /** The prefix of the queue whose keys are held. */
  #queue: string | undefined;
  /** The ids in the cluster's lines of one queue, and those of them that the load has as dead. */
  #live: { readonly queue: string; readonly ids: Set<string>; readonly retried: Set<string> } | undefined;
  readonly #signals = new Set<string>();
  /** The keys of the last steps that the load has, and of those that its unfinished batches need. */
  readonly #steps = { loaded: new Set<string>(), needed: new Set<string>() };

  /** A verified backup is complete, so its load needs no check of `values`. */
  constructor(client: BalsaClient, loader: KeyLoader, values?: ValueCheck) {
    this.#values = values;
    this.#client = client;
    this.#loader = loader;
    this.#tickets = new TicketCheck(client);
  }

  /** What the user has to know once the load has ended. */
  get notices(): string[] {
    const { loaded, needed } = this.#steps;
    const queues = new Set([...needed].filter((key) => !loaded.has(key)).map(queuePrefixIn));
    const notices = [...queues].map(
      (queue) => `the input lacks the finally of a batch: load ${queue} too before workers start, unless you have`,
    );
    if (this.outdated > 0)
      notices.push(`keys left out because workers have already advanced their lines in this cluster: ${this.outdated}`);
    return notices;
  }

  async add(item: LoadedKey): Promise<void> {
    const name = latin1Key(item.key);
    // An idle group's key holds only a window, which counts in no other cluster.
    if (isGroupKey(name) && parseGroupRecord(item.value)?.places === 0) return;
    const signal = signalKeyOf(name);
    if (signal !== undefined) this.#signals.add(signal);
    const queue = queuePrefixIn(name);
    // Exports and backups are sorted, so that queue is complete. A later failure must not leave it without positions.
    if (this.#queue !== undefined && this.#queue !== queue) await this.#storeHeld();
    this.#values?.add(item);
    await this.#tickets.add(item);
    if (queue !== undefined) this.#noteStep(queue, name, item);
    if (queue !== undefined && name.startsWith(deadFolder, queue.length)) await this.#noteDead(queue, item);
    if (this.#isRetried(item)) {
      this.outdated++;
      return;
    }
    if (queue !== undefined && isPauseKey(name)) return await this.#addPause(item);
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

  /** Keeps the longer of the imported pause and the existing one. It is stored before the items that it holds. */
  async #addPause(item: LoadedKey): Promise<void> {
    const { link } = internalsOf(this.#client);
    const end = item.ttlMs === undefined ? item.expires?.getTime() : link.clusterClock.now() + item.ttlMs;
    const isCovered = end !== undefined && ((await readPauseEnd(link, Buffer.from(item.key).toString())) ?? 0) >= end;
    if (isCovered) this.#loader.loaded += 1;
    else await this.#loader.add({ ...item, modRevision: undefined });
  }

  #noteStep(queue: string, name: string, { value }: LoadedKey): void {
    if (name.startsWith(finallyFolder, queue.length)) this.#steps.loaded.add(name);
    const record = name.startsWith(batchFolder, queue.length) ? parseBatchRecord(value) : undefined;
    if (record?.finally === undefined || batchProgressOf(record, undefined).finished) return;
    const batch = name.slice(queue.length + batchFolder.length, name.lastIndexOf("/"));
    this.#steps.needed.add(
      `${queuesPrefix}${record.finally}/${finallyKeyOf(queue.slice(queuesPrefix.length, -1), batch)}`,
    );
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
    if (live === undefined || live.retried.size === 0 || !latin1Key(key).startsWith(live.queue)) return false;
    const id = idBelow([pointerFolder, deadFolder, itemFolder, ticketFolder], live.queue, key);
    return id !== undefined && live.retried.has(id);
  }

  async #storeHeld(): Promise<void> {
    const [queue, held] = [this.#queue, this.#held.splice(0)];
    this.#queue = undefined;
    this.#tickets.endQueue();
    await this.#loader.flush();
    this.#values?.endQueue();
    if (queue === undefined) return;
    const items = await reconcileLines(
      this.#client,
      queue,
      held.filter((item) => !this.#isRetried(item)),
    );
    this.outdated += held.length - items.length;
    for (const stage of stages.keys()) {
      for (const item of items) if (stageOf(queue, latin1Key(item.key)) === stage) await this.#loader.add(item);
      await this.#loader.flush();
    }
  }
}

/** -1 for a key that is stored at once. */
function stageOf(queue: string, name: string): number {
  return stages.findIndex((starts) => starts.some((start) => name.startsWith(start, queue.length)));
}
