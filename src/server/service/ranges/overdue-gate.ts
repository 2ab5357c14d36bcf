/**
 * @module
 * Finds the overdue keys in the ranges that a writing transaction reads, before it is proposed. The state machine has no
 * wall clock, so it cannot leave them out: ingress has them deleted first, like the keys that a write names.
 *
 * The gate reads this node's state, so it misses keys that the node has not applied yet. The leader may also decline.
 * A compare that would leave out such a key fails (`hiding-compares.ts`).
 *
 * Later writes wait for the search, so the ranges of recipes are exempt.
 */

import { isDeepStrictEqual } from "node:util";
import type { IngressRequest } from "../../../actors/ingress/request.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { reservedPrefix } from "../../../base/recipe-keys.ts";
import type { Operation } from "../../../kv/command.ts";
import { isSingleKey } from "../../../kv/ranges/transaction.ts";
import { compareBytes, type KeyRange } from "../../../kv/rows/keys.ts";
import { type ReadView, ReadViewClosedError } from "../../../kv/state-view.ts";
import { isInRange, rangeOfPrefix, type Transaction, type TransactionOperation } from "../../../kv/transaction.ts";
import type { Backend } from "../backend.ts";
import { compareEnds } from "./counts.ts";
import { type DueKeys, dueKeysBacklog, overdueTimeOf } from "./due-keys.ts";
import { hidingComparesOf, withoutHiddenKeys } from "./hiding-compares.ts";

const step = { rowsMax: 128, bytesMax: 128 * 1024 };
const recipeKeys = rangeOfPrefix(Buffer.from(reservedPrefix));
const backlogDetail = "a range of this transaction has many expired keys that are not deleted yet; try again";

interface RangeRead extends Pick<Extract<TransactionOperation, { kind: "range" }>, "range" | "order" | "limit"> {
  readonly isCompare?: true;
}

/** The overdue keys for which a transaction was rejected, and its reads. */
interface Backlog {
  readonly keys: readonly Uint8Array[];
  readonly reads: readonly RangeRead[];
  /** The number of writes that had entered the gate by then. */
  readonly added: number;
}

interface Search {
  readonly keys: readonly Uint8Array[];
  /** The revision at which the compared ranges had no further key that expires by `time`. -1 if there may be more. */
  readonly completeAt: number;
  readonly time: number;
}

/** What the gate changes in a write. */
export type GatedFields = Pick<IngressRequest & { kind: "write" }, "operation" | "overdue">;

export interface RangeWrite {
  readonly operation: Operation;
  readonly request: { readonly isOpen: boolean };
  /** Resolves to whether the leader has granted a read index in time. */
  confirmLeader(): Promise<boolean>;
  propose(fields: GatedFields): void;
  fail(error: unknown): void;
}

export class OverdueGate {
  /** The number of writes in the gate. */
  waiting = 0;
  readonly #backend: Pick<Backend, "view" | "node" | "counter">;
  readonly #dueKeys: DueKeys;
  readonly #clock: { now(): number };
  #last: Promise<void> = Promise.resolve();
  /** The number of writes that have entered the gate. */
  #added = 0;
  /** Of the last rejection. Null once the writes that waited behind it have left. */
  #backlog: Backlog | null = null;

  constructor(backend: Pick<Backend, "view" | "node" | "counter">, dueKeys: DueKeys, clock: { now(): number }) {
    this.#backend = backend;
    this.#dueKeys = dueKeys;
    this.#clock = clock;
  }

  /** Later writes wait behind a transaction, so that pipelined writes keep their order. Leases must stay alive. */
  delays(operation: Operation): boolean {
    if (this.waiting > 0) return operation.kind !== "leaseKeepAlive";
    return operation.kind === "txn" && readsOf(operation.transaction).length > 0;
  }

  add(write: RangeWrite): void {
    const { operation, request } = write;
    const number = ++this.#added;
    this.waiting++;
    this.#last = this.#last.then(async () => {
      try {
        const fields =
          operation.kind === "txn" && request.isOpen ? await this.#prepare(operation, write) : { operation };
        if (request.isOpen) write.propose(fields);
      } catch (error) {
        write.fail(error);
      }
      if (this.#backlog?.added === number) this.#backlog = null;
      this.waiting--;
    });
  }

  async #prepare(operation: Operation & { kind: "txn" }, write: RangeWrite): Promise<GatedFields> {
    const reads = readsOf(operation.transaction);
    if (reads.length === 0) return { operation };
    const hiding = hidingComparesOf(operation.transaction);
    // The listing may come from a node whose clock is ahead of this one's.
    const latest = Math.max(Math.floor(this.#clock.now()), ...hiding.map(({ expiredBy }) => expiredBy));
    const { keys, completeAt, time } = await this.#overdueKeys(reads, latest, write);
    const areDeleted =
      keys.length === 0 && hiding.every((compare) => compare.modRevisionMax <= completeAt && compare.expiredBy <= time);
    return {
      operation: { ...operation, transaction: withoutHiddenKeys(operation.transaction, areDeleted) },
      ...(keys.length > 0 && { overdue: { keys, time } }),
    };
  }

  /** Throws OVERLOADED for a backlog, whose deletion would delay all later writes. */
  async #overdueKeys(reads: readonly RangeRead[], time: number, write: RangeWrite): Promise<Search> {
    // Otherwise each transaction of a crowd would hold up all other writes for two scans and a round trip.
    if (this.#backlog !== null && meets(reads, this.#backlog)) throw new BalsaError("OVERLOADED", backlogDetail);
    const found = await this.#find(reads, time);
    if (found.keys.length <= dueKeysBacklog) return found;
    // If `time` is ahead of the leader's clock, the leader will not delete them, and a retry would fail again.
    const confirmed = (await write.confirmLeader())
      ? await this.#find(reads, overdueTimeOf(this.#backend, time))
      : found;
    if (confirmed.keys.length <= dueKeysBacklog) return confirmed;
    this.#backlog = { keys: confirmed.keys, reads, added: this.#added };
    throw new BalsaError("OVERLOADED", backlogDetail);
  }

  async #find(reads: readonly RangeRead[], time: number): Promise<Search> {
    let view: ReadView | undefined;
    try {
      view = this.#backend.view()?.readView();
      if (view === undefined) return { keys: [], completeAt: -1, time };
      // A time that a caller has chosen must not fill the cache, which all counts and transactions share.
      const overdue = time > this.#clock.now() ? undefined : await this.#dueKeys.expiredBy(view, time);
      if (overdue === undefined) return await scan(view, reads, time);
      return { keys: overdue.filter((key) => isRead(key, reads)), completeAt: view.revision, time };
    } catch (error) {
      if (!(error instanceof ReadViewClosedError)) throw error;
      throw new BalsaError("TOO_STALE", "the state of this node was replaced while it was read; try again");
    } finally {
      await view?.close();
    }
  }
}

/** The ranges of all branches that need the gate. */
function readsOf({ compares, success, failure }: Transaction): RangeRead[] {
  // Ingress looks up the key of a compare in any case.
  const isCompared = (range: KeyRange): boolean =>
    isSingleKey(range) && compares.some((compare) => "key" in compare && isInRange(compare.key, range));
  const reads = [...success, ...failure].flatMap((operation) => {
    if (operation.kind === "txn") return readsOf(operation.transaction);
    return operation.kind !== "range" || isOfRecipes(operation.range) || isCompared(operation.range) ? [] : [operation];
  });
  for (const compare of compares)
    if ("range" in compare) reads.push({ range: compare.range, order: "asc", limit: compare.count, isCompare: true });
  return reads;
}

/** A compare covers its whole range. A listing with another range, order or limit may end before the backlog. */
function meets(reads: readonly RangeRead[], backlog: Backlog): boolean {
  const alike = reads.filter((read) => read.isCompare ?? backlog.reads.some((one) => isDeepStrictEqual(one, read)));
  return backlog.keys.every((key) => isRead(key, alike));
}

function isRead(key: Uint8Array, reads: readonly RangeRead[]): boolean {
  return reads.some(({ range }) => isInRange(key, range));
}

/** Each lock lists its waiters, whose keys have leases. That must not delay other writes. */
function isOfRecipes({ from, to }: KeyRange): boolean {
  return compareBytes(from, recipeKeys.from) >= 0 && compareEnds(to, recipeKeys.to) <= 0;
}

/** The expired keys that the reads would meet before their limits. Stops above `dueKeysBacklog`. */
async function scan(view: ReadView, reads: readonly RangeRead[], time: number): Promise<Search> {
  const expired: Uint8Array[] = [];
  let completeAt = view.revision;
  for (const { range, order, limit, isCompare } of reads) {
    let isDone = false;
    const cursor = view.range({ range, order, revision: view.revision, values: false });
    try {
      for (let live = 0; !isDone && live <= limit && expired.length <= dueKeysBacklog;) {
        const { items, done } = await cursor.next(step);
        for (const { key, expiresAt = Number.POSITIVE_INFINITY } of items) {
          if (expiresAt <= time) expired.push(key);
          else live++;
        }
        isDone = done;
      }
    } finally {
      await cursor.close();
    }
    if (isCompare && !isDone) completeAt = -1;
  }
  return { keys: expired, completeAt, time };
}
