/**
 * @module
 * What the threads of a process share about lookups: the heartbeat of the turn's owner, and the last result for each
 * name. Any thread may be blocked or terminated at any point, so a waiting one holds nothing, and the turn expires.
 */

import type { LookupAddress } from "node:dns";

/** The arguments of a successful `dns.lookup` callback. */
export interface LookupResult {
  readonly address: string | LookupAddress[];
  readonly family?: number | undefined;
}

export interface LookupRecord {
  /** When it was written, by a clock that all threads share. */
  readonly atMs: number;
  /** After a temporary failure, it is from an earlier lookup. */
  readonly found?: LookupResult | undefined;
  readonly failure?: { readonly message: string; readonly code: string | undefined };
  /** In the record of a host: its last lookup, with any options, still runs or has failed temporarily. */
  readonly isUnresponsive?: boolean;
}

const cell = { heartbeat: 0, checksum: 1, length: 2 } as const;
const cellCount = Object.keys(cell).length;
/** Enough for some hundred names. */
const memoryBytes = 64 * 1024;
/**
 * An owner without a heartbeat for this long is blocked or terminated, and loses the turn. Its lookup may then overlap
 * the next.
 */
const heartbeatAgeMsMax = 1_000;
/** The heartbeat while the turn has no owner. */
const free = 0;

/** One thread's view of the memory. */
export class LookupMemory {
  readonly buffer: ArrayBufferLike;
  readonly #cells: Int32Array;
  /** The records as JSON, the oldest first. */
  readonly #text: Buffer;
  #records = new Map<string, LookupRecord>();
  #checksum = 0;
  /** This thread's last heartbeat. It owns the turn as long as the memory has the same. */
  #heartbeat = free;

  /** A client also runs where threads cannot share memory, such as in a renderer of Electron. */
  constructor(buffer: ArrayBufferLike = new (globalThis.SharedArrayBuffer ?? ArrayBuffer)(memoryBytes)) {
    this.buffer = buffer;
    this.#cells = new Int32Array(buffer, 0, cellCount);
    this.#text = Buffer.from(buffer, this.#cells.byteLength);
  }

  /** Takes the turn if it is free or has expired, and returns whether it did. */
  takeTurn(nowMs: number): boolean {
    const heartbeat = Atomics.load(this.#cells, cell.heartbeat);
    const isOwned = heartbeat !== free && Math.abs((nowMs - heartbeat) | 0) <= heartbeatAgeMsMax;
    return !isOwned && this.#replaceHeartbeat(heartbeat, heartbeatAt(nowMs));
  }

  /** Renews this thread's turn. Returns false if it has none. */
  keepTurn(nowMs: number): boolean {
    return this.#heartbeat !== free && this.#replaceHeartbeat(this.#heartbeat, heartbeatAt(nowMs));
  }

  /** Does nothing unless this thread has the turn. */
  endTurn(): void {
    this.#replaceHeartbeat(this.#heartbeat, free);
  }

  #replaceHeartbeat(expected: number, next: number): boolean {
    const isReplaced = Atomics.compareExchange(this.#cells, cell.heartbeat, expected, next) === expected;
    this.#heartbeat = isReplaced ? next : free;
    return isReplaced;
  }

  get(key: string): LookupRecord | undefined {
    return this.#read().get(key);
  }

  /** Drops the oldest records if the memory is full. Of two concurrent writes, one may be lost. */
  set(key: string, record: LookupRecord): void {
    const entries = [...[...this.#read()].filter(([other]) => other !== key), [key, record]];
    while (Buffer.byteLength(JSON.stringify(entries)) > this.#text.length) entries.shift();
    const bytes = Buffer.from(JSON.stringify(entries));
    this.#text.set(bytes);
    Atomics.store(this.#cells, cell.length, bytes.length);
    Atomics.store(this.#cells, cell.checksum, checksumOf(bytes));
  }

  /** While a write is incomplete, this thread keeps the records that it has read before. */
  #read(): ReadonlyMap<string, LookupRecord> {
    const checksum = Atomics.load(this.#cells, cell.checksum);
    if (checksum === this.#checksum) return this.#records;
    const copy = Buffer.from(this.#text.subarray(0, Atomics.load(this.#cells, cell.length)));
    if (checksumOf(copy) !== checksum) return this.#records;
    this.#checksum = checksum;
    this.#records = new Map(JSON.parse(copy.toString()) as [string, LookupRecord][]);
    return this.#records;
  }
}

/** The time in 32 bits, which wrap around. It is odd, so never `free`. */
function heartbeatAt(nowMs: number): number {
  return nowMs | 1;
}

/** FNV-1a. */
function checksumOf(bytes: Uint8Array): number {
  return bytes.reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
}
