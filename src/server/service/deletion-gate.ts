/**
 * @module
 * Rejects the range deletions that do not fit a small node's memory, before they are proposed. Once in the log, they
 * would end every node of that size. A deletion must hold its keys, and the values that it returns.
 *
 * The ranges are measured in this node's state, so the gate misses keys that the node has not applied yet.
 */

import type { Operation } from "../../kv/command.ts";
import { machineLimits } from "../../kv/limits.ts";
import { isSingleKey, type RangeOperation } from "../../kv/ranges/transaction.ts";
import type { KeyRange } from "../../kv/rows/keys.ts";
import { type ReadView, ReadViewClosedError } from "../../kv/state-view.ts";
import type { TransactionOperation } from "../../kv/transaction.ts";
import { badRequest } from "../parse/fields.ts";
import type { Backend } from "./backend.ts";

const mebibyte = 1024 * 1024;
const step = { rowsMax: 128, bytesMax: 128 * 1024 };
/** What a returned item takes besides its key and value. */
const itemOverheadBytes = 128;
/** What the rows of a lease take, as measured. Each key with a `ttl` has its own. */
const leaseOverheadBytes = 320;

type AnyOperation = Operation | TransactionOperation | RangeOperation;

export interface GatedWrite {
  readonly operation: Operation;
  readonly request: { readonly isOpen: boolean };
  propose(wasMeasured: boolean): void;
  fail(error: unknown): void;
}

/**
 * How much a deletion may hold; undefined from about 512 MB on. A `memoryScale` of 1 stands for 2 GiB. A busy node takes
 * 160 MiB, and up to four copies of what a deletion holds.
 */
export function deletionBytesMaxOf(memoryScale = 1): number | undefined {
  const bytes = ((2048 * memoryScale - 160) * mebibyte) / 4;
  return bytes < machineLimits.rangeResultBytesMax ? bytes : undefined;
}

export class DeletionGate {
  /** The number of writes in the gate. */
  waiting = 0;
  readonly #backend: Pick<Backend, "view">;
  readonly #bytesMax: number;
  #last: Promise<void> = Promise.resolve();

  constructor(backend: Pick<Backend, "view">, bytesMax: number) {
    this.#backend = backend;
    this.#bytesMax = bytesMax;
  }

  /** Later writes wait behind a deletion, so that pipelined writes keep their order. Leases must stay alive. */
  delays(operation: Operation): boolean {
    return this.waiting > 0 ? operation.kind !== "leaseKeepAlive" : deletesRange(operation);
  }

  add(write: GatedWrite): void {
    this.waiting++;
    this.#last = this.#last.then(async () => {
      try {
        const isMeasured = deletesRange(write.operation);
        if (isMeasured) await this.#check(write);
        if (write.request.isOpen) write.propose(isMeasured);
      } catch (error) {
        write.fail(error);
      }
      this.waiting--;
    });
  }

  async #check(write: GatedWrite): Promise<void> {
    let view: ReadView | undefined;
    try {
      view = this.#backend.view()?.readView();
      if (view === undefined || (await this.#bytesOf(write.operation, view, write)) <= this.#bytesMax) return;
      throw badRequest(
        `it would hold more than ${Math.floor(this.#bytesMax / mebibyte)} MiB of deleted keys and returned values, too much for this node's memory: delete smaller ranges, or in pages with deleteRange(range, { atomic: false }) or balsa del --no-atomic`,
      );
    } catch (error) {
      if (!(error instanceof ReadViewClosedError)) throw error;
    } finally {
      await view?.close();
    }
  }

  /** A transaction counts with its larger branch. */
  async #bytesOf(operation: AnyOperation, view: ReadView, write: GatedWrite): Promise<number> {
    let bytes = 0;
    for (const branch of branchesOf(operation)) {
      let sum = 0;
      for (const each of branch) sum += await this.#bytesOf(each, view, write);
      bytes = Math.max(bytes, sum);
    }
    const range = deletedRangeOf(operation);
    if (range === undefined) return bytes;
    const values = "previous" in operation && operation.previous;
    const cursor = view.range({ range, revision: view.revision, order: "asc", values });
    try {
      for (let keys = 0; keys <= machineLimits.deletedKeysMax && bytes <= this.#bytesMax && write.request.isOpen; ) {
        const { items, done } = await cursor.next(step);
        keys += items.length;
        for (const { key, value, leaseId, expiresAt } of items) {
          // A key that expires is also in an index.
          bytes += leaseId === 0 && expiresAt === undefined ? key.length : 2 * key.length;
          if (leaseId !== 0) bytes += leaseOverheadBytes;
          if (value !== null) bytes += itemOverheadBytes + key.length + value.length;
        }
        if (done) break;
      }
      return bytes;
    } finally {
      await cursor.close();
    }
  }
}

function deletesRange(operation: AnyOperation): boolean {
  return deletedRangeOf(operation) !== undefined || branchesOf(operation).some((branch) => branch.some(deletesRange));
}

function deletedRangeOf(operation: AnyOperation): KeyRange | undefined {
  // The state machine limits the size of a page.
  if (operation.kind === "deleteRange" && "modRevisionMax" in operation && operation.modRevisionMax !== undefined)
    return undefined;
  return "range" in operation && operation.kind !== "range" && !isSingleKey(operation.range)
    ? operation.range
    : undefined;
}

function branchesOf(operation: AnyOperation): readonly (readonly AnyOperation[])[] {
  if (!("transaction" in operation)) return [];
  const { compares, success, failure } = operation.transaction;
  // A paged deletion has its whole range authorized in a branch that cannot run.
  return compares.length === 0 ? [success] : [success, failure];
}
