/**
 * @module
 * Rejects the writes that do not fit a small node's memory, before they are proposed. Once in the log, they would end
 * every node of that size. A command must hold the keys that it deletes, and the items that it returns. An expiry cannot
 * be rejected, so a lease is measured when it gets a long key.
 *
 * The gate measures this node's state, so it misses keys that the node has not applied yet.
 */

import type { Operation } from "../../kv/command.ts";
import { machineLimits } from "../../kv/limits.ts";
import { rangeOfKey } from "../../kv/permission.ts";
import { needsValues, Selector } from "../../kv/ranges/selection.ts";
import { isSingleKey, type RangeOperation } from "../../kv/ranges/transaction.ts";
import type { KeyRange } from "../../kv/rows/keys.ts";
import type { LeaseId } from "../../kv/rows/lease-id.ts";
import type { KeyItem } from "../../kv/rows/record.ts";
import { type ReadView, ReadViewClosedError } from "../../kv/state-view.ts";
import type { TransactionOperation } from "../../kv/transaction.ts";
import { invalidRequest } from "../parse/fields.ts";
import type { Backend } from "./backend.ts";

const mebibyte = 1024 * 1024;
const step = { rowsMax: 128, bytesMax: 128 * 1024 };
/** What a returned item takes besides its key and value. */
const itemOverheadBytes = 128;
/** What the rows of a lease take, as measured. Each key with a `ttl` has its own. */
const leaseOverheadBytes = 128;
/** The end of a lease takes this many times the memory of a deletion of the same keys, as measured. */
const leaseEndFactor = 3;

type AnyOperation = Operation | TransactionOperation | RangeOperation;

export interface GatedWrite {
  readonly operation: Operation;
  readonly request: { readonly isOpen: boolean };
  propose(wasMeasured: boolean): void;
  fail(error: unknown): void;
}

/**
 * How much a command may hold; undefined from about 512 MB on. A `memoryScale` of 1 stands for 2 GiB. A busy node takes
 * 160 MiB, and up to four copies of what a command holds.
 */
export function commandMemoryMaxOf(memoryScale = 1): number | undefined {
  const bytes = (Math.max(0, 2048 * memoryScale - 160) * mebibyte) / 4;
  return bytes < machineLimits.rangeResultBytesMax ? bytes : undefined;
}

export class MemoryGate {
  /** The number of writes in the gate. */
  waiting = 0;
  readonly #backend: Pick<Backend, "view">;
  readonly #bytesMax: number;
  readonly #itemBytesMax: number;
  readonly #keyBytesMax: number;
  #last: Promise<void> = Promise.resolve();

  constructor(
    backend: Pick<Backend, "view">,
    bytesMax: number,
    limits: { keyBytesMax: number; valueBytesMax: number },
  ) {
    this.#keyBytesMax = limits.keyBytesMax;
    // A value from etcd's port may have 1.5 MiB.
    this.#itemBytesMax = limits.keyBytesMax + Math.max(limits.valueBytesMax, 1.5 * mebibyte);
    this.#backend = backend;
    this.#bytesMax = bytesMax;
  }

  /** Later writes wait behind a measured write, so that pipelined writes keep their order. Leases must stay alive. */
  delays(operation: Operation): boolean {
    return this.waiting > 0 ? operation.kind !== "leaseKeepAlive" : this.#mayNotFit(operation);
  }

  add(write: GatedWrite): void {
    this.waiting++;
    this.#last = this.#last.then(async () => {
      try {
        const isMeasured = this.#mayNotFit(write.operation);
        if (isMeasured) await this.#check(write);
        if (write.request.isOpen) write.propose(isMeasured);
      } catch (error) {
        write.fail(error);
      }
      this.waiting--;
    });
  }

  #mayNotFit(operation: Operation): boolean {
    let items = 0;
    for (const each of leavesOf(operation)) items += this.#isLongLeasedKey(each) ? Infinity : heldItemsMaxOf(each);
    return items * this.#itemBytesMax > this.#bytesMax;
  }

  /** Whether a full lease of such keys would not fit. */
  #isLongLeasedKey(operation: AnyOperation): operation is AnyOperation & { key: Uint8Array; leaseId: LeaseId } {
    if (!("key" in operation && "leaseId" in operation && operation.leaseId)) return false;
    return operation.key.length * machineLimits.leaseKeysMax * leaseEndFactor > this.#bytesMax;
  }

  async #check(write: GatedWrite): Promise<void> {
    let view: ReadView | undefined;
    try {
      view = this.#backend.view()?.readView();
      if (view === undefined) return;
      await this.#checkLeases(write.operation, view);
      if ((await this.#bytesOf(write.operation, view, write)) <= this.#bytesMax) return;
      throw invalidRequest(
        `it would hold more than ${Math.floor(this.#bytesMax / mebibyte)} MiB of deleted keys and returned values, too much for this node's memory: read in a separate request, and delete smaller ranges, or in pages with deleteRange(range, { atomic: false }) or balsa del --no-atomic`,
      );
    } catch (error) {
      if (!(error instanceof ReadViewClosedError)) throw error;
    } finally {
      await view?.close();
    }
  }

  async #checkLeases(operation: Operation, view: ReadView): Promise<void> {
    const bytesMax = this.#bytesMax / leaseEndFactor;
    const addedBytes = new Map<LeaseId, number>();
    for (const each of leavesOf(operation)) {
      if (!this.#isLongLeasedKey(each) || view.get(each.key)?.leaseId === each.leaseId) continue;
      addedBytes.set(each.leaseId, (addedBytes.get(each.leaseId) ?? 0) + each.key.length);
    }
    for (const [leaseId, added] of addedBytes) {
      let bytes = added;
      if (bytes + ((await view.lease(leaseId))?.keys ?? 0) * this.#keyBytesMax <= bytesMax) continue;
      let keys: readonly Uint8Array[] = [];
      do {
        keys = await view.leaseKeys({ leaseId, after: keys.at(-1) ?? null, limit: step.rowsMax });
        for (const key of keys) bytes += key.length;
      } while (keys.length > 0 && bytes <= bytesMax);
      if (bytes > bytesMax)
        throw invalidRequest(
          `lease ${leaseId} would have more than ${Math.floor(bytesMax / mebibyte)} MiB of keys, too much for this node's memory when the lease ends: use several leases, shorter keys, or put(key, value, { expires })`,
        );
    }
  }

  /** A transaction counts with its larger branch. */
  async #bytesOf(operation: AnyOperation, view: ReadView, write: GatedWrite): Promise<number> {
    let bytes = 0;
    for (const branch of branchesOf(operation)) {
      let sum = 0;
      for (const each of branch) if (sum <= this.#bytesMax) sum += await this.#bytesOf(each, view, write);
      bytes = Math.max(bytes, sum);
    }
    const range = rangeOf(operation);
    if (range === undefined || heldItemsMaxOf(operation) === 0) return bytes;
    const read = "returns" in operation ? operation : undefined;
    const selector = read && new Selector(read);
    const values = read ? needsValues(read) : "previous" in operation && operation.previous;
    const keysMax = read ? machineLimits.scannedKeysMax : machineLimits.deletedKeysMax;
    const cursor = view.range({ range, revision: view.revision, order: "asc", values });
    try {
      for (let keys = 0; keys <= keysMax && bytes <= this.#bytesMax && write.request.isOpen;) {
        const { items, done } = await cursor.next(step);
        keys += items.length;
        for (const item of items) {
          selector?.add(item);
          bytes = selector ? selector.bytes + selector.size * itemOverheadBytes : bytes + removedBytesOf(item);
        }
        if (done) break;
      }
      return bytes;
    } finally {
      await cursor.close();
    }
  }
}

/** A key that expires is also in an index. The item has its value only if the command returns it. */
function removedBytesOf({ key, value, leaseId, expiresAt }: KeyItem): number {
  const keyBytes = leaseId === 0 && expiresAt === undefined ? key.length : 2 * key.length;
  const returnedBytes = value === null ? 0 : itemOverheadBytes + key.length + value.length;
  return keyBytes + (leaseId === 0 ? 0 : leaseOverheadBytes) + returnedBytes;
}

/** How many stored items the operation can hold. 0 if the state machine's own limits keep them small. */
function heldItemsMaxOf(operation: AnyOperation): number {
  const isWide = hasRange(operation) && !isSingleKey(operation.range);
  if (operation.kind === "range") {
    if (!("returns" in operation) || operation.returns === "count" || operation.revision > 0) return 0;
    return isWide ? 2 * operation.limit || Infinity : 1;
  }
  if (isWide) return "modRevisionMax" in operation && operation.modRevisionMax !== undefined ? 0 : Infinity;
  return "previous" in operation && operation.previous ? 1 : 0;
}

function hasRange(operation: AnyOperation): operation is Extract<AnyOperation, { range: KeyRange }> {
  const { kind } = operation;
  return kind === "range" || kind === "deleteRange" || (kind === "delete" && "previous" in operation);
}

function rangeOf(operation: AnyOperation): KeyRange | undefined {
  if (hasRange(operation)) return operation.range;
  return "key" in operation ? rangeOfKey(operation.key) : undefined;
}

function leavesOf(operation: AnyOperation): readonly AnyOperation[] {
  return "transaction" in operation ? branchesOf(operation).flat().flatMap(leavesOf) : [operation];
}

function branchesOf(operation: AnyOperation): readonly (readonly AnyOperation[])[] {
  if (!("transaction" in operation)) return [];
  const { compares, success, failure } = operation.transaction;
  // A paged deletion has its whole range authorized in a branch that cannot run.
  return compares.length === 0 ? [success] : [success, failure];
}
