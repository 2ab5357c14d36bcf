/**
 * @module
 * The next transaction on a run's log. It is drafted on what this process knows, and takes a key that it does not know
 * for absent. Its compares cover all that it has read, so it commits only if those assumptions were right.
 */

import { encode } from "../../base/cbor/codec.ts";
import type { Item } from "../../client/api/item.ts";
import { itemIn, type Operation, type OperationResult, type Transaction } from "../../client/api/transaction.ts";
import type { Keys } from "../keys.ts";
import { isAt, itemsIn } from "../store.ts";
import { type EventBody, type Row, readLastRow, rowIn } from "./records.ts";

type Stored = Pick<Item, "value" | "modRevision">;

/** The counts of all events and of the in-band ones, which the SDK calls a snapshot. */
export interface Counts {
  readonly seq: number;
  readonly seqInBand: number;
}

/** What was once true of a run. */
export interface View {
  readonly counts: Counts;
  /** Of the last event; 0 if there is none. */
  readonly modRevision: number;
  readonly items: ReadonlyMap<string, Stored | undefined>;
}

export const emptyView: View = { counts: { seq: 0, seqInBand: 0 }, modRevision: 0, items: new Map() };

export function viewReads(keys: Keys, runId: string, others: readonly string[]): Operation[] {
  return [readLastRow(keys, runId), ...others.map((key) => ({ get: { key } }))];
}

/** Takes the results of `viewReads`. */
export function viewIn([tail, ...results]: readonly OperationResult[], others: readonly string[]): View {
  const items = new Map(others.map((key, at) => [key, itemIn(results[at])]));
  const [last] = itemsIn(tail);
  if (last === undefined) return { ...emptyView, items };
  const { slot, seqInBand } = rowIn(last);
  return { counts: { seq: slot, seqInBand }, modRevision: last.modRevision, items };
}

export class Draft {
  readonly keys: Keys;
  readonly runId: string;
  /** By the cluster's clock. */
  readonly nowMs: number;
  counts: Counts;
  readonly #view: View;
  readonly #read = new Set<string>();
  /** Undefined deletes the key. */
  #writes = new Map<string, Uint8Array | undefined>();

  constructor(keys: Keys, runId: string, view: View, nowMs: number) {
    this.keys = keys;
    this.runId = runId;
    this.nowMs = nowMs;
    this.#view = view;
    this.counts = view.counts;
  }

  /** The keys on which its decisions rest. */
  get readKeys(): string[] {
    return [...this.#read];
  }

  get hasGuessed(): boolean {
    return this.readKeys.some((key) => !this.#view.items.has(key));
  }

  get hasWrites(): boolean {
    return this.#writes.size > 0;
  }

  get(key: string): Pick<Item, "value"> | undefined {
    if (this.#writes.has(key)) {
      const value = this.#writes.get(key);
      return value && { value };
    }
    this.#read.add(key);
    return this.#view.items.get(key);
  }

  /** Without a value, the key only marks something. */
  put(key: string, value?: object): void {
    this.#writes.set(key, value === undefined ? new Uint8Array() : encode(value));
  }

  delete(key: string): void {
    this.#writes.set(key, undefined);
  }

  append(event: EventBody, isInBand: boolean): Row {
    this.counts = { seq: this.counts.seq + 1, seqInBand: this.counts.seqInBand + Number(isInBand) };
    const record = { ...event, seqInBand: this.counts.seqInBand };
    this.put(this.keys.event(this.runId, this.counts.seq), record);
    return { ...record, slot: this.counts.seq };
  }

  /** Takes back the writes of `change` if it throws. */
  attempt<T>(change: () => T): PromiseSettledResult<T> {
    const before = { counts: this.counts, writes: new Map(this.#writes) };
    try {
      return { status: "fulfilled", value: change() };
    } catch (reason) {
      this.counts = before.counts;
      this.#writes = before.writes;
      return { status: "rejected", reason };
    }
  }

  /** If it fails, its results are those of `viewReads` for `readKeys`. */
  transaction(): Transaction {
    const { keys, runId, readKeys } = this;
    const { counts, modRevision, items } = this.#view;
    // After a restore, the last event that this process knows may be missing.
    const isLast = [isAt(keys.event(runId, counts.seq), modRevision), isAt(keys.event(runId, counts.seq + 1), 0)];
    return {
      if: [...isLast, ...readKeys.map((key) => isAt(key, items.get(key)?.modRevision ?? 0))],
      then: Array.from(this.#writes, ([key, value]) => (value ? { put: { key, value } } : { delete: { key } })),
      else: viewReads(keys, runId, readKeys),
    };
  }

  /** The log's end and the run's record, after the transaction has committed at `revision`. */
  viewAt(revision: number): View {
    const key = this.keys.run(this.runId);
    const value = this.#writes.get(key);
    const run = value === undefined ? this.#view.items.get(key) : { value, modRevision: revision };
    return { counts: this.counts, modRevision: revision, items: new Map([[key, run]]) };
  }
}
