/**
 * @module
 * Checks that an import has the value of each waiting, running and dead item. An export that is cut between two records
 * is still valid JSON, and a worker would take its items only to count them as dead.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { deadFolder, itemFolder, runningFolder, waitingFolder } from "../../base/queue-format.ts";
import { queuePrefixIn } from "../../base/recipe-keys.ts";
import { parseRunning, parseWaiting } from "../../client/recipes/queue/layout.ts";
import { type LoadedKey, latin1Key, quoteKey } from "./key-loader.ts";
import { idBelow } from "./queue-lines.ts";

/** Takes the keys of an import in their order. Its methods throw once a queue has ended that lacks a value. */
export class ValueCheck {
  #queue: { readonly prefix: string; readonly items: Set<string>; readonly values: Set<string> } | undefined;

  add({ key, value }: Pick<LoadedKey, "key" | "value">): void {
    const name = latin1Key(key);
    const prefix = queuePrefixIn(name);
    if (prefix !== this.#queue?.prefix) this.endQueue();
    if (prefix === undefined) return;
    this.#queue ??= { prefix, items: new Set(), values: new Set() };
    const isBelow = (folder: string): boolean => name.startsWith(folder, prefix.length);
    let id = idBelow([itemFolder, deadFolder], prefix, key);
    if (isBelow(waitingFolder)) id = parseWaiting(value)?.id;
    else if (isBelow(runningFolder)) id = parseRunning(value)?.id;
    if (id !== undefined) this.#queue[isBelow(itemFolder) ? "values" : "items"].add(id);
  }

  /** Call it after a queue's last key. */
  endQueue(): void {
    const queue = this.#queue;
    this.#queue = undefined;
    if (queue === undefined) return;
    const [first, ...others] = queue.items.difference(queue.values);
    if (first === undefined) return;
    const items = `${quoteKey(Buffer.from(first))}${others.length > 0 ? ` and of ${others.length} more` : ""}`;
    throw new BalsaError(
      "BAD_REQUEST",
      `no item of ${queue.prefix} was queued: the input lacks the value of the item ${items}. ` +
        "Import a complete export of the queue, or remove the records of those items",
    );
  }
}
