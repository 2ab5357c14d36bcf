/**
 * @module
 * Which stored values are live. The owner rows say that on disk, and change in the same batch as the stubs. The sums in
 * memory are counted from them at each start.
 */

import { setImmediate } from "node:timers/promises";
import { assert } from "../../../base/errors/assert.ts";
import { DamageError } from "../../../base/errors/balsa-error.ts";
import { keyName, rowPrefixes, successorOf } from "../../../kv/rows/keys.ts";
import type { Row, RowChange, RowReader } from "../../../kv/rows/row.ts";
import { hashOfKey } from "../cache/key-hash.ts";
import type { StateStorage } from "../state-storage.ts";
import { decodeStub, isStub, ownerKey, ownerRange, type Place, placeOfOwnerKey, type Stub } from "./stub.ts";
import { readValue, type ValueFiles } from "./value-files.ts";

const ownerSlots = 2 ** 18;
const ownersPerRead = 1000;
/** How much a start verifies before the thread yields. */
const verifiedBytesPerStep = 4 * 1024 * 1024;

interface Owned {
  readonly owner: Uint8Array;
  readonly place: Place;
}

/** What one batch changes about owners. A value that changes its owner is first released, then owned. */
export class OwnerChanges {
  readonly released: Owned[] = [];
  readonly owned: Owned[] = [];

  rows(): RowChange[] {
    const rows = new Map<string, RowChange>();
    const set = (key: Uint8Array, value: Uint8Array | null): unknown => rows.set(keyName(key), { key, value });
    for (const { place } of this.released) set(ownerKey(place), null);
    for (const { owner, place } of this.owned) set(ownerKey(place), owner);
    return [...rows.values()];
  }
}

export class Ledger {
  /** The size of the values that current rows own. */
  currentBytes = 0;
  readonly #files: ValueFiles;
  #values = 0;
  /** The number of owned values, by the hash of the owner's key. It spares small rows a read of what they replace. */
  #counts: Uint32Array | null = null;

  constructor(files: ValueFiles) {
    this.#files = files;
  }

  /** Counts and verifies every live value. Call it once, before any write. Throws `DamageError`. */
  async load(level: StateStorage): Promise<void> {
    let memory = new Uint8Array(0);
    let verifiedBytes = 0;
    for await (const owners of ownersIn(level, ownerRange)) {
      for (const row of owners) {
        const { place } = ownedBy(level, row);
        if (memory.length < place.length) memory = new Uint8Array(place.length);
        readValue(this.#files.directory, place, memory.subarray(0, place.length));
        this.#count({ owner: row.value, place }, 1);
        verifiedBytes += place.length;
        if (verifiedBytes < verifiedBytesPerStep) continue;
        verifiedBytes = 0;
        await setImmediate();
      }
    }
  }

  /** False only if LevelDB has no stub under this key. */
  mayOwn(rowKey: Uint8Array): boolean {
    return this.#values > 0 && this.#counts?.[slotOf(rowKey)] !== 0;
  }

  /** Call it once LevelDB has the changes. */
  apply({ released, owned }: OwnerChanges): void {
    for (const each of released) this.#count(each, -1);
    for (const each of owned) this.#count(each, 1);
  }

  #count({ owner, place }: Owned, sign: 1 | -1): void {
    const file = this.#files.all.get(place.file);
    assert(file !== undefined && file.diedAt === null, "a stub points to a file that is alive");
    file.liveBytes += sign * place.length;
    assert(file.liveBytes >= 0, "a value is released once");
    if (owner[0] === rowPrefixes.current) this.currentBytes += sign * place.length;
    this.#values += sign;
    this.#counts ??= new Uint32Array(ownerSlots);
    const slot = slotOf(owner);
    this.#counts[slot] = (this.#counts[slot] ?? 0) + sign;
  }
}

/** The owner rows in the range, a page at a time. */
export async function* ownersIn(level: StateStorage, range: typeof ownerRange): AsyncIterable<readonly Row[]> {
  for (let { from } = range; ;) {
    const rows = await level.read({ from, to: range.to, rowsMax: ownersPerRead, bytesMax: Number.POSITIVE_INFINITY });
    const last = rows.at(-1);
    if (last === undefined) return;
    yield rows;
    from = successorOf(last.key);
  }
}

/**
 * The stub and the value that an owner row names. Throws `DamageError` if they do not match. That also reveals a move
 * that LevelDB has lost, although a move has no numbered row.
 */
export function ownedBy(level: RowReader, { key, value: owner }: Row): { readonly stub: Stub; readonly place: Place } {
  const { file, offset } = placeOfOwnerKey(key);
  const stub = stubAt(level, owner);
  const pointer = stub?.pointers.find(({ place }) => place.file === file && place.offset === offset);
  if (stub === null || pointer === undefined)
    throw new DamageError(`no row of the state points to the value at byte ${offset} of ${file}.values`);
  return { stub, place: pointer.place };
}

/** Null if the row is missing or complete. */
export function stubAt(level: RowReader, key: Uint8Array): Stub | null {
  const stored = level.get(key);
  return stored !== undefined && isStub(key, stored) ? decodeStub(key, stored) : null;
}

function slotOf(rowKey: Uint8Array): number {
  return hashOfKey(rowKey) & (ownerSlots - 1);
}
