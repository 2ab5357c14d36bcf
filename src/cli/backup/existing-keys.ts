/**
 * @module
 * What `balsa snapshot restore --into` does with the keys that a cluster already has. A running app creates leased keys,
 * schedule state, repeats and a rate's window by itself. They do not count as data, and a restore takes none of them
 * from the app, except windows.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseJson } from "../../base/json/lenient.ts";
import {
  isCronTickKey,
  isGroupKey,
  isRepeatOrRateKey,
  isScheduleNoteKey,
  isScheduleStateKey,
  queueKeyKindOf,
  ruleKeyOf,
} from "../../base/recipe-keys.ts";
import type { Item, KeyHead } from "../../client/api/item.ts";
import { keysIn } from "../../client/api/transaction.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { decodeScheduleRecord, floorOf, type Times } from "../../client/recipes/schedule/record.ts";
import { type LoadedKey, quoteKey } from "../import/key-loader.ts";
import { resolveProgress } from "./existing-repeats.ts";

/** The first key under the prefix that a running app does not create by itself. */
export async function firstDataKey(client: BalsaClient, prefix: string): Promise<Uint8Array | undefined> {
  for await (const { key, lease } of client.keys({ prefix })) {
    if (lease !== null || isScheduleNote(key) || isRepeatOrRateKey(latin1(key))) continue;
    if (!mayBeScheduleState(key)) return key;
    const item = await client.getItem(key);
    if (item !== undefined && !isScheduleState(item)) return key;
  }
  return undefined;
}

/** The first attempt to restore a key. Emptying a rate's window lets the next take start a new one. */
export function firstPutOf(saved: LoadedKey): LoadedKey {
  const kind = queueKeyKindOf(latin1(saved.key));
  if (kind === "rateWindow") return { ...saved, value: new Uint8Array(0) };
  return kind === "repeatSignal" ? saved : { ...saved, modRevision: 0 };
}

/**
 * Reads the keys, and returns the puts that are still to be made. Each holds only while its key is as it was read, so a
 * lease or a tick that comes in between is not lost. Without `overwrite`, existing data is a `PRECONDITION_FAILED`.
 */
export async function resolveConflicts(
  client: BalsaClient,
  puts: readonly LoadedKey[],
  { overwrite }: { readonly overwrite: boolean },
): Promise<readonly LoadedKey[]> {
  const existing = await readExisting(client, puts, (key) => mayBeScheduleState(key) || isProgress(key));
  // Read second: a rule that is written later changes the value's revision too.
  const ruleless = await valuesWithoutRule(client, puts);
  return puts.flatMap((put, at): LoadedKey[] => {
    // It has no condition, and has only failed with its batch.
    if (queueKeyKindOf(latin1(put.key)) === "rateWindow") return [put];
    const current = existing[at];
    if (current === undefined) return [{ ...put, modRevision: 0 }];
    const { key } = put;
    const { modRevision } = current;
    if ("value" in current && isProgress(key)) return [resolveProgress(current, put) ?? []].flat();
    if (isRepeatOrRateKey(latin1(key))) return ruleless.includes(put) ? [{ ...put, modRevision }] : [];
    // The group is idle here. Without the backup's counters, its items would never get places.
    if (current.lease !== null && isGroupKey(latin1(key))) return [{ ...put, modRevision }];
    if (current.lease !== null || isScheduleNote(key)) return [];
    if ("value" in current && isScheduleState(current)) {
      const value = mergeScheduleStates(current, put);
      return value === undefined ? [] : [{ key, value, modRevision }];
    }
    if (overwrite) return [{ ...put, modRevision }];
    throw new BalsaError("PRECONDITION_FAILED", `another client has put the key ${quoteKey(key)} meanwhile`);
  });
}

function isProgress(key: Uint8Array): boolean {
  return queueKeyKindOf(latin1(key)) === "repeatProgress";
}

/** The values of the repeats that do not exist. An interrupted restore may have left one. */
async function valuesWithoutRule(client: BalsaClient, puts: readonly LoadedKey[]): Promise<LoadedKey[]> {
  const values = puts.filter(({ key }) => queueKeyKindOf(latin1(key)) === "repeatValue");
  if (values.length === 0) return [];
  const ruleKeys = values.map(({ key }) => ({ key: Buffer.from(ruleKeyOf(latin1(key)), "latin1") }));
  const rules = await readExisting(client, ruleKeys);
  return values.filter((_, at) => rules[at] === undefined);
}

/** Reads a batch of keys. Values can be large, so only those of `needsValue` are read. */
export async function readExisting(
  client: BalsaClient,
  keys: readonly { readonly key: Uint8Array }[],
  needsValue: (key: Uint8Array) => boolean = () => false,
  signal?: AbortSignal,
): Promise<(KeyHead | Item | undefined)[]> {
  // If a key exists, it is the first one with itself as the prefix.
  const ranges = keys.map(({ key }) => ({ range: { prefix: key, limit: 1, values: needsValue(key) } }));
  const { results } = await client.txn({ then: ranges }, { signal });
  return keys.map(({ key }, at) => {
    const [first] = keysIn(results?.[at]);
    return first !== undefined && Buffer.compare(first.key, key) === 0 ? first : undefined;
  });
}

// Recognizes and merges the keys that hold a schedule's last tick: those of `schedule`, and those of `balsa/node-cron`
// at its default prefix.

type KeyValue = Pick<LoadedKey, "key" | "value">;

const nodeCronTick = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

export function isScheduleNote(key: Uint8Array): boolean {
  return isScheduleNoteKey(latin1(key));
}

/** Whether the key's name is that of a schedule's state. `isScheduleState` also checks its value. */
function mayBeScheduleState(key: Uint8Array): boolean {
  return isScheduleStateKey(latin1(key)) || isCronTickKey(latin1(key));
}

export function isScheduleState(item: KeyValue): boolean {
  return timesOf(item) !== undefined;
}

/**
 * The value that adds a backup's last tick to the state of a running schedule. Undefined if the backup has no later
 * tick. It never lowers the time up to which ticks are excluded.
 */
function mergeScheduleStates(current: KeyValue, saved: KeyValue): Uint8Array | undefined {
  const times = timesOf(current);
  const last = timesOf(saved)?.last;
  if (times === undefined || last === undefined || last <= (times.last ?? Number.NEGATIVE_INFINITY)) return undefined;
  if (last > floorOf(times)) return saved.value;
  return Buffer.from(JSON.stringify({ ...(parseJson(current.value) as object), last: new Date(last) }));
}

function timesOf(item: KeyValue): Times | undefined {
  if (isCronTickKey(latin1(item.key))) {
    const last = nodeCronTick.test(latin1(item.value)) ? Date.parse(latin1(item.value)) : Number.NaN;
    return Number.isNaN(last) ? undefined : { since: last, last };
  }
  try {
    return isScheduleStateKey(latin1(item.key)) ? decodeScheduleRecord(item) : undefined;
  } catch {
    return undefined; // Another value under that name is an ordinary key.
  }
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}
