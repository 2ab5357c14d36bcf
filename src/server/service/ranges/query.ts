/**
 * @module
 * Evaluates range reads and compares on one read view, in steps, and with bounded memory.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { keyItemOf } from "../../../kv/machine/transaction-run.ts";
import { holdsFor, type RangeCompare } from "../../../kv/ranges/compare.ts";
import { needsValues, type Selection } from "../../../kv/ranges/selection.ts";
import { isCompacted, isSingleKey, type RangeRead, type RangeTransaction } from "../../../kv/ranges/transaction.ts";
import type { Result } from "../../../kv/result.ts";
import { type KeyRange, successorOf } from "../../../kv/rows/keys.ts";
import type { KeyItem } from "../../../kv/rows/record.ts";
import type { RangeQuery, ReadView } from "../../../kv/state-view.ts";
import { invalidRequest } from "../../parse/fields.ts";
import type { RangeCounts, SteppedView } from "./counts.ts";
import { type Listed, PackedSelector } from "./packed-selector.ts";

const scanStep = { rowsMax: 256, bytesMax: 128 * 1024 };
/** Reading a little beyond a small limit often reaches the end of the range, which saves counting it. */
const scanRowsMin = 16;
/**
 * A page's range usually lacks only the few pages that other nodes have served since this node's last count. So its
 * count first spends up to this many times the page's own steps on those.
 */
const leadPages = 8;
/** What an item counts beyond `itemBytes`: its object while it is not packed, and its share of the encoded response. */
const itemOverheadBytes = 192;

/** A revision that is compacted, or lies in the future. */
export type BadRevision = Extract<Result, { kind: "alreadyCompacted" | "wrongRevision" }>;

export type RangeListed = { readonly kind: "range" } & Listed;

export interface BranchListed {
  readonly succeeded: boolean;
  readonly results: readonly (RangeListed | ({ readonly kind: "txn" } & BranchListed))[];
}

export type TxnResults = { readonly kind: "rangeTxn" } & BranchListed;

/** Ends a query whose memory was not reserved. */
export class QueryPostponedError extends Error {}

export interface QueryDependencies {
  readonly counts: RangeCounts;
  readonly bytesMax: number;
  /** Called with the memory that the query holds, as it grows. False ends the query with a `QueryPostponedError`. */
  readonly reserve: (bytes: number) => boolean;
  /** Whether the client still waits. */
  readonly isWanted: () => boolean;
  yieldToOthers(): Promise<void>;
}

/** The branches that the compares chose. */
interface Path {
  readonly kind: "txn";
  readonly succeeded: boolean;
  readonly operations: readonly (RangeRead | Path)[];
}

/** The reads of one request. */
export class Query implements SteppedView {
  readonly view: ReadView;
  readonly #dependencies: QueryDependencies;
  /** The memory of the finished results. */
  #resultBytes = 0;
  /** Keys and bytes read since the last pause. */
  #step = { rows: 0, bytes: 0 };

  constructor(view: ReadView, dependencies: QueryDependencies) {
    this.view = view;
    this.#dependencies = dependencies;
  }

  /** Undefined if the read's revision is readable. */
  checkRevision({ revision }: RangeRead): BadRevision | undefined {
    const { view } = this;
    if (revision > view.revision) return { kind: "wrongRevision", revision: view.revision };
    if (!isCompacted(revision, view.compactedRevision)) return undefined;
    return { kind: "alreadyCompacted", compactedRevision: view.compactedRevision };
  }

  /** The transaction must be read-only. Only the revisions of the reads that run are checked. */
  async transact(transaction: RangeTransaction): Promise<TxnResults | BadRevision> {
    const path = await this.#choosePath(transaction);
    return this.#checkPath(path) ?? { kind: "rangeTxn", ...(await this.#run(path)) };
  }

  /** The read's revision must be readable. Throws BAD_REQUEST if the items exceed the memory limit. */
  async select(read: RangeRead): Promise<Listed> {
    const { range, limit } = read;
    const { counts } = this.#dependencies;
    const revision = read.revision <= 0 ? this.view.revision : read.revision;
    if (read.returns === "count" && !isSingleKey(range))
      return { items: [], count: await counts.count(this, range, revision), more: false };

    const isByKey = read.sortBy === "key";
    const isPage = limit > 0 && isByKey && !isFiltered(read);
    const selector = new PackedSelector(read);
    const heldBytes = (): number => this.#resultBytes + selector.bytes + selector.size * itemOverheadBytes;
    const query: RangeQuery = { range, revision, order: isByKey ? read.order : "asc", values: needsValues(read) };
    let visited = 0;
    let steps = 0;
    let last: KeyItem | undefined;
    // One item beyond the page shows that more follow.
    const isComplete = await this.#scan(query, isPage ? limit + 1 : Infinity, async (items) => {
      for (const item of items) selector.add(item);
      last ??= items[limit - 1 - visited];
      visited += items.length;
      steps++;
      this.#hold(heldBytes());
      if (selector.needsTrim) await selector.trim(() => this.pause());
      return true;
    });
    const { items, more, count: scanned } = selector.finish();
    this.#resultBytes = heldBytes();
    const count = isComplete ? scanned : await counts.count(this, range, revision, leadPages * steps);
    if (isPage && more && last !== undefined) counts.remember(rangeAfter(read, last.key), revision, count - limit);
    return { items, count, more };
  }

  async pause(): Promise<void> {
    this.#step = { rows: 0, bytes: 0 };
    await this.#dependencies.yieldToOthers();
    this.#assertWanted();
  }

  async #choosePath({ compares, success, failure }: RangeTransaction): Promise<Path> {
    let succeeded = true;
    for (const compare of compares) succeeded &&= await this.#holds(compare);
    const operations: (RangeRead | Path)[] = [];
    for (const operation of succeeded ? success : failure) {
      if (operation.kind === "range") operations.push(operation);
      if (operation.kind === "txn") operations.push(await this.#choosePath(operation.transaction));
    }
    return { kind: "txn", succeeded, operations };
  }

  #checkPath({ operations }: Path): BadRevision | undefined {
    let bad: BadRevision | undefined;
    for (const each of operations) bad ??= each.kind === "txn" ? this.#checkPath(each) : this.checkRevision(each);
    return bad;
  }

  async #run({ succeeded, operations }: Path): Promise<BranchListed> {
    const results: BranchListed["results"][number][] = [];
    for (const each of operations) {
      if (each.kind === "txn") results.push({ kind: "txn", ...(await this.#run(each)) });
      else results.push({ kind: "range", ...(await this.select(each)) });
    }
    return { succeeded, results };
  }

  async #holds(compare: RangeCompare): Promise<boolean> {
    const { range, target } = compare;
    let holds: boolean | undefined;
    await this.#scan(
      { range, revision: this.view.revision, order: "asc", values: target === "value" },
      Infinity,
      (items) => {
        if (items.length > 0) holds = items.every((item) => holdsFor(compare, item));
        return holds !== false;
      },
    );
    return holds ?? holdsFor(compare, undefined);
  }

  /** Visits the items in batches, until `visit` returns false or has got `itemsMin`. Returns whether it has got all. */
  async #scan(
    query: RangeQuery,
    itemsMin: number,
    visit: (items: readonly KeyItem[]) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    if (this.#step.rows >= scanStep.rowsMax || this.#step.bytes >= scanStep.bytesMax) await this.pause();
    if (isSingleKey(query.range)) {
      await visit(await this.#get(query));
      return true;
    }
    const cursor = this.view.range(query);
    try {
      for (let remaining = itemsMin; ; await this.pause()) {
        const rowsMax = Math.min(scanStep.rowsMax, Math.max(remaining, scanRowsMin));
        const { items, done } = await cursor.next({ ...scanStep, rowsMax });
        remaining -= items.length;
        if (!(await visit(items)) || done || remaining <= 0) return done;
      }
    } finally {
      await cursor.close();
    }
  }

  /** Needs no cursor, and at the current revision no other thread. */
  async #get({ range: { from: key }, revision, values }: RangeQuery): Promise<readonly KeyItem[]> {
    const record = await this.view.getAt(key, revision, this.#dependencies.isWanted, values);
    this.#assertWanted();
    this.#step.rows++;
    this.#step.bytes += record?.value.length ?? 0;
    return record === undefined ? [] : [keyItemOf(key, record, values)];
  }

  #hold(bytes: number): void {
    const { bytesMax, reserve } = this.#dependencies;
    if (bytes > bytesMax)
      throw invalidRequest(
        `the keys and values of this read exceed ${bytesMax} bytes: set a lower limit and read in pages, or read only keys`,
      );
    if (!reserve(bytes)) throw new QueryPostponedError();
  }

  #assertWanted(): void {
    if (!this.#dependencies.isWanted()) throw new BalsaError("CONNECTION_LOST", "the client no longer waits");
  }
}

function isFiltered({ createRevision, modRevision }: Selection): boolean {
  return createRevision.min > 0 || createRevision.max > 0 || modRevision.min > 0 || modRevision.max > 0;
}

/** The range of the next page. */
function rangeAfter({ range, order }: RangeRead, lastKey: Uint8Array): KeyRange {
  return order === "asc" ? { from: successorOf(lastKey), to: range.to } : { from: range.from, to: lastKey };
}
