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
  /** Whether the group is held, as by a full window or a pause. Otherwise the items behind wait for a place. */
  readonly isParked: boolean;
  /** An estimate of when the rate's full window ends, in milliseconds since 1970. It may have passed. */
  readonly fullUntil?: number;
}

/** A record has one id, of at most 4 KiB, which may be escaped. */
const recordBytesMax = 32 * 1024;

/** Undefined for a value that no queue wrote. */
export function parseGroupRecord(value: Uint8Array): GroupRecord | undefined {
  const {
    concurrency,
    places,
    running,
    rateMax: max,
    ratePerMs: perMs,
    parked,
    fullUntil,
  } = parseSmallJson(value) ?? {};
  if (typeof concurrency !== "number" || typeof places !== "number" || typeof running !== "number") return undefined;
  const record = { concurrency, places, running, isParked: parked === true };
  if (typeof max !== "number" || typeof perMs !== "number") return record;
  return { ...record, rate: { max, perMs }, ...(typeof fullUntil === "number" && { fullUntil }) };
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
