/**
 * @module
 * What the threads of a process share about lookups: whose turn it is, and the last result for each name. Any thread may
 * be blocked or terminated at any point, so none waits for another without a limit.
 */

import type { LookupAddress } from "node:dns";

/** The arguments of a successful `dns.lookup` callback. */
export interface Found {
  readonly address: string | LookupAddress[];
  readonly family?: number | undefined;
}

export interface LookupRecord {
  /** Tells a new result from an older one. */
  readonly ticket: number;
  /** After a temporary failure, it is from an earlier lookup. */
  readonly found?: Found | undefined;
  readonly failure?: { readonly message: string; readonly code: string | undefined };
  /** In the record of a host: its last lookup, with any options, still runs or has failed temporarily. */
  readonly isUnresponsive?: boolean;
}

const cell = { nextTicket: 0, turn: 1, pulse: 2, checksum: 3, length: 4 } as const;
const cellCount = Object.keys(cell).length;
/** Enough for some hundred names. */
const memoryBytes = 64 * 1024;

export class LookupMemory {
  readonly buffer: ArrayBufferLike;
  readonly #cells: Int32Array;
  /** The records as JSON, the oldest first. */
  readonly #text: Buffer;
  #records = new Map<string, LookupRecord>();
  #checksum = 0;

  /** A client also runs where threads cannot share memory, such as in a renderer of Electron. */
  constructor(buffer: ArrayBufferLike = new (globalThis.SharedArrayBuffer ?? ArrayBuffer)(memoryBytes)) {
    this.buffer = buffer;
    this.#cells = new Int32Array(buffer, 0, cellCount);
    this.#text = Buffer.from(buffer, this.#cells.byteLength);
  }

  /** The ticket whose owner may run a lookup. */
  get turn(): number {
    return Atomics.load(this.#cells, cell.turn);
  }

  /** Changes as long as the turn's owner runs its event loop. */
  get pulse(): number {
    return Atomics.load(this.#cells, cell.pulse);
  }

  takeTicket(): number {
    return Atomics.add(this.#cells, cell.nextTicket, 1);
  }

  beat(): void {
    Atomics.add(this.#cells, cell.pulse, 1);
  }

  /** Does nothing unless it is that ticket's turn. */
  endTurn(ticket: number): void {
    this.beat();
    Atomics.compareExchange(this.#cells, cell.turn, ticket, ticket + 1);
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

/** FNV-1a. */
function checksumOf(bytes: Uint8Array): number {
  return bytes.reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
}
