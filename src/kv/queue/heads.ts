/**
 * @module
 * A cache of the first keys in the ranges of recently used queues.
 *
 * A deleted key leaves a row until compaction, so a scan from a range's start would pass every item taken so far. The
 * cache outlives batches, and follows each staged change. It holds only what the rows hold, so no result depends on it.
 */

import { bytesOfName, type KeyRange, keyName } from "../rows/keys.ts";
import { countBefore } from "../rows/sorted.ts";
import { queuePrefixLengthOf } from "./take.ts";

const queuesMax = 4096;
/** The size of all cached names and values. The queue in use stays, even if it is larger. */
const cachedBytesMax = 16 * 1024 * 1024;
/** The names that a head may grow to by insertions. */
const capacityMin = 2048;

/** The first keys of a range, as their `keyName` without the queue's prefix. */
export class Head {
  /** Sorted. These are all the keys of the range below the boundary. */
  readonly names: string[] = [];
  readonly #prefix: string;
  readonly #from: string;
  readonly #to: string;
  readonly #size: { bytes: number };
  /** What was parsed of the values of some names, until those keys change. */
  readonly #parsed = new Map<string, { readonly fields: object; readonly bytes: number }>();
  #boundary: string;
  #capacity = capacityMin;

  constructor(prefix: string, [from, to]: NameRange, size: { bytes: number }) {
    this.#prefix = prefix;
    this.#from = from;
    this.#to = to;
    this.#boundary = from;
    this.#size = size;
  }

  get isComplete(): boolean {
    return this.#boundary === this.#to;
  }

  /** The part of the range that `names` does not cover. */
  get rest(): KeyRange {
    return { from: bytesOfName(this.#prefix + this.#boundary), to: bytesOfName(this.#prefix + this.#to) };
  }

  /** Adds the first key of `rest`. Null means that it has none. */
  extend(key: Uint8Array | null): void {
    if (key === null) {
      this.#boundary = this.#to;
      return;
    }
    const name = keyName(key.subarray(this.#prefix.length));
    this.#capacity = Math.max(this.#capacity, this.names.push(name));
    this.#size.bytes += name.length;
    this.#boundary = `${name}\0`;
  }

  fieldsOf(name: string): object | undefined {
    return this.#parsed.get(name)?.fields;
  }

  /** For one of `names` that has no fields yet. `bytes` is the size of its value. */
  remember(name: string, fields: object, bytes: number): void {
    this.#parsed.set(name, { fields, bytes });
    this.#size.bytes += bytes;
  }

  onChange(name: string, exists: boolean): void {
    if (name < this.#from || name >= this.#boundary) return;
    this.#forget(name);
    const { names } = this;
    const at = countBefore(names, (each) => each < name);
    if ((names[at] === name) === exists) return;
    if (exists) names.splice(at, 0, name);
    else names.splice(at, 1);
    this.#size.bytes += exists ? name.length : -name.length;
    if (names.length <= this.#capacity) return;
    this.#boundary = names.pop() ?? this.#from;
    this.#size.bytes -= this.#boundary.length;
    this.#forget(this.#boundary);
  }

  #forget(name: string): void {
    if (this.#parsed.size === 0) return;
    this.#size.bytes -= this.#parsed.get(name)?.bytes ?? 0;
    this.#parsed.delete(name);
  }
}

/** From the first name up to the second, which is excluded. */
export type NameRange = readonly [from: string, to: string];

interface CachedQueue {
  readonly heads: Map<NameRange, Head>;
  readonly size: { bytes: number };
}

export class QueueHeads {
  /** By prefix, the most recently used last. */
  readonly #queues = new Map<string, CachedQueue>();
  #changesSinceEviction = 0;

  /** `range` must be a constant, since it is compared by identity. */
  headOf(prefix: string, range: NameRange): Head {
    const queue = this.#queues.get(prefix) ?? { heads: new Map<NameRange, Head>(), size: { bytes: 0 } };
    this.#queues.delete(prefix);
    this.#queues.set(prefix, queue);
    let head = queue.heads.get(range);
    if (head === undefined) {
      head = new Head(prefix, range, queue.size);
      queue.heads.set(range, head);
      this.#evict();
    }
    return head;
  }

  /** Must be called for every key that is put or deleted. `known` is its `keyName`. */
  onChange(key: Uint8Array, exists: boolean, known?: string): void {
    if (this.#queues.size === 0) return;
    const end = queuePrefixLengthOf(key);
    if (end === undefined) return;
    const name = known ?? keyName(key);
    const queue = this.#queues.get(name.slice(0, end));
    if (queue === undefined) return;
    const rest = name.slice(end);
    for (const head of queue.heads.values()) head.onChange(rest, exists);
    if (++this.#changesSinceEviction >= queuesMax) this.#evict();
  }

  /** Must be called when the state is replaced. */
  clear(): void {
    this.#queues.clear();
  }

  #evict(): void {
    this.#changesSinceEviction = 0;
    let bytes = 0;
    for (const { size } of this.#queues.values()) bytes += size.bytes;
    for (const [prefix, { size }] of this.#queues) {
      if (this.#queues.size === 1 || (bytes <= cachedBytesMax && this.#queues.size <= queuesMax)) return;
      this.#queues.delete(prefix);
      bytes -= size.bytes;
    }
  }
}
