/**
 * @module
 * Checks that the current records verify, and add up to the state hash (docs/architecture/storage.md, "Damage").
 *
 * A record's own checksum cannot show that LevelDB hides the row, or returns an older one. The sum does, also after a merge
 * has given the damaged table new checksums.
 */

import { crc32 } from "node:zlib";
import { DamageError } from "../../../base/errors/balsa-error.ts";
import { seeSymptom } from "../../../base/errors/symptoms.ts";
import { keyOfCurrent, rangeOf, rowPrefixes, successorOf } from "../../../kv/rows/keys.ts";
import { exchangeHash, type StateMeta } from "../../../kv/rows/meta.ts";
import { hashOfRow, isDeletedRow, RecordFormatError, verifyRecord } from "../../../kv/rows/record.ts";
import type { Gap, RowChange } from "../../../kv/rows/row.ts";
import type { CheckedKeys } from "../cache/checked-keys.ts";
import { MismatchError, mismatch } from "../mirrors/mismatch.ts";
import type { StateStorage } from "../state-storage.ts";

type Hashed = Pick<StateMeta, "stateHash">;

const readLimits = { rowsMax: 4000, bytesMax: 256 * 1024 };

export const wrongSum = "its keys do not add up to its state hash";

export class RecordSum {
  /** The size of the current rows, without their gaps. */
  bytes = 0;
  #sum = 0;
  #damage: string | null = null;

  /** Takes rows of any kind, and ignores all but the current ones. */
  add(rows: Iterable<RowChange & { readonly gaps?: readonly Gap[] }>): void {
    try {
      for (const { key, value, gaps } of rows) {
        if (key[0] !== rowPrefixes.current || value === null) continue;
        this.bytes += key.length + value.length;
        verifyRecord(keyOfCurrent(key), value, crc32, gaps);
        if (!isDeletedRow(value)) this.#sum = exchangeHash(this.#sum, 0, hashOfRow(value));
      }
    } catch (error) {
      if (!(error instanceof RecordFormatError)) throw error;
      this.#damage ??= error.message;
    }
  }

  /** Whether a record has failed to verify. */
  get hasFailed(): boolean {
    return this.#damage !== null;
  }

  /** Describes the damage of the state whose rows were all added; null if there is none. */
  damageOf({ stateHash }: Hashed): string | null {
    return this.#damage ?? (this.#sum === stateHash ? null : wrongSum);
  }
}

/**
 * Adds the state's records to `sum` and `keys`, and describes their damage. Only if that is null have all been added.
 * Nothing may write meanwhile.
 */
export async function inspectRecords(
  storage: Pick<StateStorage, "read">,
  meta: Hashed,
  sum: RecordSum = new RecordSum(),
  keys?: CheckedKeys,
): Promise<string | null> {
  const range = rangeOf(rowPrefixes.current);
  try {
    for (let { from } = range; ;) {
      const rows = await storage.read({ from, to: range.to, ...readLimits, allowsGaps: true });
      sum.add(rows);
      keys?.add(rows);
      const last = rows.at(-1);
      if (last === undefined || sum.hasFailed) return sum.damageOf(meta);
      from = successorOf(last.key);
    }
  } catch (error) {
    if (error instanceof MismatchError) return mismatch;
    throw error;
  }
}

/** The way out for a sole voter whose damaged records nothing can rebuild. A backup of its directory has the other keys. */
export const salvageAdvice: string =
  "No snapshot can rebuild it. To keep its other keys, delete DIR/state/*/DAMAGED if it exists, run " +
  `balsa snapshot save FILE --data DIR, and restore that backup. ${seeSymptom.damagedSnapshot}`;

/** The error with which a running node stops. */
export function damagedStateError(damage: string): DamageError {
  return new DamageError(`the state is damaged, and the next start rebuilds it: ${damage}`);
}
