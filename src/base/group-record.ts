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

/** A record has one id, of at most 4 KiB, which may be escaped. */
const recordBytesMax = 32 * 1024;

/** Undefined for a value that no queue wrote. */
export function parseGroupRecord(value: Uint8Array): GroupRecord | undefined {
  const { concurrency, places, running, rateMax: max, ratePerMs: perMs, parked } = parseSmallJson(value) ?? {};
  if (typeof concurrency !== "number" || typeof places !== "number" || typeof running !== "number") return undefined;
  const record = { concurrency, places, running, isParked: parked === true };
  return typeof max === "number" && typeof perMs === "number" ? { ...record, rate: { max, perMs } } : record;
}

/** The fields of a record or ticket. Text that is not ASCII is not decoded. */
export function parseSmallJson(value: Uint8Array): Readonly<Record<string, unknown>> | undefined {
  if (value.length > recordBytesMax) return undefined;
  try {
    return (JSON.parse(String.fromCharCode(...value)) ?? undefined) as Record<string, unknown> | undefined;
  } catch {
    return undefined;
  }
}
