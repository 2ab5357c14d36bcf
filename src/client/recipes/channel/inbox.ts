/**
 * @module
 * The relayed messages and gaps that one subscriber has not handled yet, without I/O.
 */

import type { BalsaError } from "../../../base/errors/balsa-error.ts";

export interface RelayedBatch {
  readonly publisher: string;
  readonly number: number;
  /** The durable messages up to this revision come first. */
  readonly after: number;
  /** A JSON array. */
  readonly values: string;
}

/** A slower listener loses its backlog. A character counts as a byte. */
export const inboxBytesMax: number = 4 * 2 ** 20;
const overheadBytes = 256;
/** The publishers that were heard last. A retry comes long before its publisher is forgotten. */
const publishersMax = 10_000;

export class Inbox {
  onArrival: () => void = () => undefined;
  /** The inbox has had no stream for seconds. Called again each minute while that lasts. */
  onShortage: (error: BalsaError) => void = () => undefined;
  readonly isDurable: boolean;
  /** Undefined stands for a gap. */
  #entries: (RelayedBatch | undefined)[] = [];
  #bytes = 0;
  /** The number of each publisher's last batch. */
  readonly #numbers = new Map<string, number>();

  constructor(isDurable: boolean) {
    this.isDurable = isDurable;
  }

  get length(): number {
    return this.#entries.length;
  }

  /** Whether the subscriber relies on relayed messages, as far as it knows. */
  get isInUse(): boolean {
    return !this.isDurable || this.#numbers.size > 0;
  }

  /** Drops a batch that is repeated, or that a later one has overtaken on the way through another node. */
  add(batch: RelayedBatch): void {
    const { publisher, number, values } = batch;
    const last = this.#numbers.get(publisher) ?? -1;
    if (number === last) return;
    if (number < last) return this.#addGap();
    this.#numbers.delete(publisher);
    this.#numbers.set(publisher, number);
    if (this.#numbers.size > publishersMax) this.#numbers.delete(this.#numbers.keys().next().value ?? "");
    if (this.#bytes > inboxBytesMax) {
      this.clear();
      this.#addGap();
    }
    this.#entries.push(batch);
    this.#bytes += values.length + overheadBytes;
    this.onArrival();
  }

  /** Relayed messages may be lost. `isUsed`: whether the node knows of any on this channel. */
  suspectLoss(isUsed: boolean): void {
    if (isUsed || this.isInUse) this.#addGap();
  }

  /** Whether the next entry may follow the durable messages up to `revision`. */
  isReady(revision: number): boolean {
    return this.#entries.length > 0 && (this.#entries[0]?.after ?? 0) <= revision;
  }

  /** Removes the next entry. Returns its values, or undefined for a gap. */
  take(): string | undefined {
    const values = this.#entries.shift()?.values;
    if (values !== undefined) this.#bytes -= values.length + overheadBytes;
    return values;
  }

  clear(): void {
    this.#entries = [];
    this.#bytes = 0;
  }

  #addGap(): void {
    if (this.#entries.length === 0 || this.#entries.at(-1) !== undefined) this.#entries.push(undefined);
    this.onArrival();
  }
}
