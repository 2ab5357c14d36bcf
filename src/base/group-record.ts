/**
 * @module
 * Reads the key of a queue's group, for tools that show what holds its items back.
 */

export interface GroupRecord {
  readonly concurrency: number;
  /** The items that have a place, and those of them that run. */
  readonly places: number;
  readonly running: number;
  readonly rate?: { readonly max: number; readonly perMs: number };
  /** Whether the items wait for the rate's window to end. Otherwise those behind wait for a place. */
  readonly isParked: boolean;
}

/** The largest record that the state machine reads. */
const recordBytesMax = 64 * 1024;

/** Undefined for a value that no queue wrote. */
export function groupRecordOf(value: Uint8Array): GroupRecord | undefined {
  if (value.length > recordBytesMax) return undefined;
  try {
    const text = Array.from(value, (byte) => String.fromCharCode(byte)).join("");
    const fields = JSON.parse(text) as Readonly<Record<string, unknown>>;
    const { concurrency, places, running, rateMax: max, ratePerMs: perMs, parked } = fields;
    if (typeof concurrency !== "number" || typeof places !== "number" || typeof running !== "number") return undefined;
    const record = { concurrency, places, running, isParked: parked === true };
    return typeof max === "number" && typeof perMs === "number" ? { ...record, rate: { max, perMs } } : record;
  } catch {
    return undefined;
  }
}
