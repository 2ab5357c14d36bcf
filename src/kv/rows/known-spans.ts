/**
 * @module
 * A cache of the keys that exist in recently scanned parts of the key space. A command that scans such a part again
 * passes no tombstones, and needs no read that would end its batch.
 *
 * The cache outlives batches, and follows each staged change. It holds only what the rows hold, so no result depends on
 * it. All bounds and names are the `keyName` of row keys.
 */

import { bytesOfName, currentKey, keyName } from "./keys.ts";
import type { Scan } from "./row.ts";
import { countBefore } from "./sorted.ts";

export interface SpanLimits {
  /** A scan remembers this many keys in one span. Puts may add as many again, and then the span shrinks. */
  readonly namesMax: number;
  /** A span with more keys must have a tombstone for each, since a scan reads many keys faster than point reads. */
  readonly cheapNamesMax: number;
  readonly bytesMax: number;
}

const spanLimits: SpanLimits = { namesMax: 256, cheapNamesMax: 32, bytesMax: 4 * 1024 * 1024 };

const spanOverheadBytes = 256;
const nameOverheadBytes = 32;

/** `names` are all the keys that exist in [from, to), ascending. */
interface Span {
  readonly from: string;
  to: string;
  readonly names: string[];
  /** An estimate of the rows that it saves. */
  tombstones: number;
  usedAt: number;
}

/** The start of a scan. `names` are its keys, in its order; null if they are unknown. */
export interface ScanPart {
  readonly part: Scan;
  readonly names: readonly string[] | null;
  /** Null if the part is the whole scan. */
  readonly rest: Scan | null;
}

export class KnownSpans {
  readonly limits: SpanLimits;
  /** Disjoint and ascending. */
  #spans: Span[] = [];
  #bytes = 0;
  /** Counts the scans. */
  #clock = 0;

  constructor(limits: SpanLimits = spanLimits) {
    this.limits = limits;
  }

  /** An estimate of the memory in use. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The longest start of the scan that lies within one span, or outside all. The scan must not be empty. */
  firstPart(scan: Scan): ScanPart {
    const [from, to] = [keyName(scan.from), keyName(scan.to)];
    const isAscending = scan.order === "asc";
    const span =
      this.#spans[isAscending ? this.#indexOf(from) : countBefore(this.#spans, (each) => each.from < to) - 1];
    if (span === undefined || span.from >= to || span.to <= from) return { part: scan, names: null, rest: null };
    if (isAscending ? span.from > from : span.to < to) return splitAt(scan, isAscending ? span.from : span.to, null);
    span.usedAt = ++this.#clock;
    const names = span.names.slice(positionOf(span, from), positionOf(span, to));
    if (!isAscending) names.reverse();
    if (isAscending ? span.to >= to : span.from <= from) return { part: scan, names, rest: null };
    return splitAt(scan, isAscending ? span.to : span.from, names);
  }

  /** Remembers that `names`, ascending, are the keys in [from, to) after the changes so far. No span may overlap it. */
  add(from: string, to: string, names: string[], tombstones: number): void {
    if (from >= to) return;
    const at = this.#indexOf(from);
    const span = { from, to, names, tombstones, usedAt: ++this.#clock };
    this.#spans.splice(at, 0, span);
    this.#bytes += bytesOf(span);
    this.#joinWithNext(at);
    this.#joinWithNext(at - 1);
    this.#evict();
  }

  /** Must be called for every key that is created or deleted. */
  onChange(key: Uint8Array, exists: boolean): void {
    if (this.#spans.length === 0) return;
    const name = keyName(currentKey(key));
    const span = this.#spans[this.#indexOf(name)];
    if (span === undefined || name < span.from) return;
    const { names } = span;
    const at = positionOf(span, name);
    if ((names[at] === name) === exists) return;
    if (!exists) {
      names.splice(at, 1);
      span.tombstones++;
      this.#bytes -= name.length + nameOverheadBytes;
      return;
    }
    names.splice(at, 0, name);
    this.#bytes += name.length + nameOverheadBytes;
    if (names.length > 2 * this.limits.namesMax) {
      this.#bytes -= span.to.length + nameOverheadBytes;
      span.to = names.pop() ?? span.from;
    }
    this.#evict();
  }

  /** Must be called when the state is replaced. */
  clear(): void {
    this.#spans = [];
    this.#bytes = 0;
  }

  /** The index of the first span that ends above the name. */
  #indexOf(name: string): number {
    return countBefore(this.#spans, (span) => span.to <= name);
  }

  #joinWithNext(at: number): void {
    const [one, next] = [this.#spans[at], this.#spans[at + 1]];
    if (one === undefined || one.to !== next?.from) return;
    if (one.names.length + next.names.length > this.limits.namesMax) return;
    this.#bytes -= spanOverheadBytes + 2 * one.to.length;
    one.to = next.to;
    one.names.push(...next.names);
    one.tombstones += next.tombstones;
    one.usedAt = this.#clock;
    this.#spans.splice(at + 1, 1);
  }

  /** Drops the least recently used spans. One with more tombstones stays longer, because it costs more to read again. */
  #evict(): void {
    if (this.#bytes <= this.limits.bytesMax) return;
    const worthOf = (span: Span): number => span.usedAt + span.tombstones;
    const dropped = new Set<Span>();
    for (const span of this.#spans.toSorted((one, other) => worthOf(one) - worthOf(other))) {
      if (this.#bytes <= this.limits.bytesMax * 0.75) break;
      dropped.add(span);
      this.#bytes -= bytesOf(span);
    }
    this.#spans = this.#spans.filter((span) => !dropped.has(span));
  }
}

/** Adds the spans that a scan passes. It must see every row of the scan from its start, with the staged changes. */
export class SpanRecorder {
  readonly #spans: KnownSpans;
  readonly #scan: Scan;
  #start: string;
  /** The last row that was passed. */
  #last: Uint8Array | null = null;
  #keys: Uint8Array[] = [];
  #tombstones = 0;

  constructor(spans: KnownSpans, scan: Scan) {
    this.#spans = spans;
    this.#scan = scan;
    this.#start = keyName(scan.order === "asc" ? scan.from : scan.to);
  }

  pass(rowKey: Uint8Array, exists: boolean): void {
    if (exists && this.#keys.length >= this.#spans.limits.namesMax) this.end(false);
    this.#last = rowKey;
    if (exists) this.#keys.push(rowKey);
    else this.#tombstones++;
  }

  /** `isComplete`: the scan has no further rows. */
  end(isComplete: boolean): void {
    const { from, to, order } = this.#scan;
    const isAscending = order === "asc";
    let end = this.#start;
    if (isComplete) end = keyName(isAscending ? to : from);
    else if (this.#last !== null) end = keyName(this.#last) + (isAscending ? "\0" : "");
    if (this.#keys.length <= Math.max(this.#tombstones, this.#spans.limits.cheapNamesMax)) {
      const names = this.#keys.map(keyName);
      if (isAscending) this.#spans.add(this.#start, end, names, this.#tombstones);
      else this.#spans.add(end, this.#start, names.reverse(), this.#tombstones);
    }
    this.#start = end;
    this.#keys = [];
    this.#tombstones = 0;
  }
}

function splitAt(scan: Scan, bound: string, names: ScanPart["names"]): ScanPart {
  const key = bytesOfName(bound);
  const [low, high] = [
    { ...scan, to: key },
    { ...scan, from: key },
  ];
  return scan.order === "asc" ? { part: low, names, rest: high } : { part: high, names, rest: low };
}

/** The position of the first name that is not below `name`. */
function positionOf({ names }: Span, name: string): number {
  return countBefore(names, (each) => each < name);
}

function bytesOf({ from, to, names }: Span): number {
  return names.reduce(
    (sum, name) => sum + name.length + nameOverheadBytes,
    spanOverheadBytes + from.length + to.length,
  );
}
