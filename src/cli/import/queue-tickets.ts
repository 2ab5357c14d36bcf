/**
 * @module
 * Checks the groups and batches of a load against the cluster. Their counters cannot be merged, so the cluster may have
 * only those of their keys that the load has too, with the same values. An interrupted load leaves such keys.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseJson } from "../../base/json/lenient.ts";
import {
  batchFolder,
  deadFolder,
  finallyFolder,
  groupFolder,
  itemFolder,
  ticketFolder,
} from "../../base/queue-format.ts";
import { groupAndBatchFolders, isGroupOrBatchKey, queuePrefixIn } from "../../base/recipe-keys.ts";
import { keysIn } from "../../client/api/transaction.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import type { WrittenTicket } from "../../client/recipes/queue/layout.ts";
import { type LoadedKey, latin1Key, quoteKey } from "./key-loader.ts";

type KeyValue = Pick<LoadedKey, "key" | "value">;

/** Takes the keys of a load in their order, and changes nothing. Its methods throw if the load has to stop. */
export class TicketCheck {
  readonly #client: BalsaClient;
  #queue: QueueCheck | undefined;

  constructor(client: BalsaClient) {
    this.#client = client;
  }

  async add(item: KeyValue): Promise<void> {
    const key = latin1Key(item.key);
    const prefix = queuePrefixIn(key);
    if (prefix !== this.#queue?.prefix) this.endQueue();
    if (prefix === undefined) return;
    const name = key.slice(prefix.length);
    const isTracked = isGroupOrBatchKey(key);
    if (!isTracked && !name.startsWith(itemFolder) && !name.startsWith(deadFolder)) return;
    this.#queue ??= await QueueCheck.read(this.#client, prefix);
    if (isTracked) this.#queue.addTracked(name, item.value);
    else this.#queue.addOther(name);
  }

  /** Call it after a queue's last key. */
  endQueue(): void {
    const queue = this.#queue;
    this.#queue = undefined;
    queue?.end();
  }
}

/** Names are what follows the queue's prefix, with one character for each byte. */
class QueueCheck {
  readonly prefix: string;
  /** The cluster's keys of groups and batches, until the load has had them. */
  readonly #live = new Map<string, Uint8Array>();
  /** The cluster's dead keys, if it has tickets. */
  readonly #dead = new Set<string>();
  /** The load's groups and batches, and those of its values that have a ticket in the cluster. */
  readonly #loaded = new Set<string>();
  /** Set if the token may only write, which is enough for a queue without groups and batches. */
  #forbidden: BalsaError | undefined;

  private constructor(prefix: string) {
    this.prefix = prefix;
  }

  static async read(client: BalsaClient, prefix: string): Promise<QueueCheck> {
    const check = new QueueCheck(prefix);
    try {
      await check.#read(client);
    } catch (cause) {
      if (!(cause instanceof BalsaError) || cause.code !== "FORBIDDEN") throw cause;
      check.#forbidden = cause;
    }
    return check;
  }

  addTracked(name: string, value: Uint8Array): void {
    if (this.#forbidden !== undefined) throw this.#forbidden;
    const live = this.#live.get(name);
    if (live !== undefined && Buffer.compare(live, value) !== 0) throw this.#conflict(name);
    this.#live.delete(name);
    if (this.#live.size === 0) return;
    if (!name.startsWith(ticketFolder)) this.#loaded.add(ownerOf(name));
    // An item that is delayed in the load may have joined its group since, with the same ticket.
    else if (live !== undefined) for (const owner of ownersIn(live)) this.#loaded.add(owner);
  }

  /** Takes the name of a value or of a dead key. */
  addOther(name: string): void {
    const ticket = ticketFolder + name.slice(name.indexOf("/") + 1);
    if (!this.#live.has(ticket)) return;
    // The node would count the cluster's item as dead.
    if (name.startsWith(deadFolder) && !this.#dead.has(name)) throw this.#conflict(ticket);
    this.#loaded.add(ticket);
  }

  end(): void {
    for (const [name, value] of this.#live) {
      const owners = [ownerOf(name), ...(name.startsWith(ticketFolder) ? ownersIn(value) : [])];
      const owner = owners.find((each) => this.#loaded.has(each));
      if (owner !== undefined) throw this.#conflict(owner);
    }
  }

  async #read(client: BalsaClient): Promise<void> {
    const { prefix } = this;
    const nameOf = (key: Uint8Array): string => latin1Key(key).slice(prefix.length);
    // Most queues have none of these keys, which one request shows.
    const { results } = await client.txn({
      then: groupAndBatchFolders.map((folder) => ({ range: { prefix: prefix + folder, limit: 1, values: false } })),
    });
    const used = groupAndBatchFolders.filter((_, at) => keysIn(results?.[at]).length > 0);
    // Only the key of an idle group has a lease.
    for (const folder of used)
      for await (const { key, value, lease } of client.list({ prefix: prefix + folder }))
        if (lease === null) this.#live.set(nameOf(key), value);
    if (!used.includes(ticketFolder)) return;
    for await (const { key } of client.keys({ prefix: prefix + deadFolder })) this.#dead.add(nameOf(key));
  }

  #conflict(name: string): BalsaError {
    const id = ownerOf(name).slice(name.startsWith(finallyFolder) ? name.lastIndexOf("/") + 1 : name.indexOf("/") + 1);
    const quoted = quoteKey(Buffer.from(id, name.startsWith(ticketFolder) ? "latin1" : "base64url"));
    let why = `the batch ${quoted} in another state. Remove its items, call removeBatch`;
    if (name.startsWith(groupFolder)) why = `other items in the group ${quoted}. Let them finish or remove them`;
    if (name.startsWith(ticketFolder)) why = `another item ${quoted} in a group or batch. Let it finish or remove it`;
    const message = `no item of ${this.prefix} was queued: the cluster has ${why}, and load again`;
    return new BalsaError("PRECONDITION_FAILED", message);
  }
}

/** The group and the batch that a ticket names, as `ownerOf` gives them. */
function ownersIn(ticket: Uint8Array): string[] {
  const { group, batch } = (parseJson(ticket) ?? {}) as WrittenTicket;
  return [group === undefined ? [] : groupFolder + group, batch === undefined ? [] : batchFolder + batch].flat();
}

/** The name that all keys of a batch share. Any other key has its own. */
function ownerOf(name: string): string {
  return name.startsWith(batchFolder) ? name.split("/", 2).join("/") : name;
}
