/**
 * @module
 * The keys of the rows that the state is stored in: one prefix byte, then what orders the rows of that kind.
 *
 * | prefix | then | row |
 * |---|---|---|
 * | `a` | lease (8 bytes), the user's key | that the key is attached to the lease (empty) |
 * | `c` | – | the configuration as of `appliedIndex` |
 * | `d` | cluster time (8), lease (8) | that the lease is due then, unless a later term gives it more (empty) |
 * | `h` | first revision (8 bytes), place in its command (4) | a chunk of history (`history.ts`) |
 * | `k` | the user's key | its current record, or what is left of a deleted one (`record.ts`) |
 * | `l` | lease (8 bytes) | the lease (`lease.ts`) |
 * | `m` | – | where the state stands (`meta.ts`) |
 * | `n` | number of the batch (8 bytes) | that this batch is there (`meta.ts`) |
 * | `o` | kind of a setting (1) | names of all settings of the kind (`setting.ts`) |
 * | `p` | kind of a setting (1), its name | the setting |
 * | `q` | number of the session (8 bytes) | whose session it is, the oldest first (`session.ts`) |
 * | `s` | an idempotency key | its session: what became of the command that had it (`session.ts`) |
 * | `v` | – | how many write sessions there are, and what they take (`write-session-row.ts`) |
 * | `w` | id of a write session (16 bytes) | where the session stands |
 * | `x` | the same id, number of a write (8) | what became of that write |
 * | `y` | a number (8) | whose turn it is to be looked at, and forgotten if it is silent (`write-session.ts`) |
 *
 * Numbers are big-endian, so that bytewise order is theirs.
 */

import { allocate } from "./bytes.ts";
import type { Order, Scan } from "./row.ts";

export const rowPrefixes = {
  attachment: 0x61,
  configuration: 0x63,
  due: 0x64,
  history: 0x68,
  current: 0x6b,
  lease: 0x6c,
  meta: 0x6d,
  batch: 0x6e,
  settingNames: 0x6f,
  setting: 0x70,
  sessionQueue: 0x71,
  session: 0x73,
  writeSessionCounters: 0x76,
  writeSession: 0x77,
  writeOutcome: 0x78,
  writeSessionQueue: 0x79,
} as const;

export const metaKey: Uint8Array = Uint8Array.of(rowPrefixes.meta);
export const configurationKey: Uint8Array = Uint8Array.of(rowPrefixes.configuration);
export const writeSessionCountersKey: Uint8Array = Uint8Array.of(rowPrefixes.writeSessionCounters);

/** Where a change stands in the history: its revision, and its place in the command, from 0. */
export interface ChangePosition {
  readonly revision: number;
  readonly ordinal: number;
}

/** The end of a revision: what comes after it is of later commands. */
export function afterRevision(revision: number): ChangePosition {
  return { revision, ordinal: 2 ** 32 - 1 };
}

export function currentKey(key: Uint8Array): Uint8Array {
  const row = allocate(1 + key.length);
  row[0] = rowPrefixes.current;
  row.set(key, 1);
  return row;
}

/** The user's key in the key of a current row. */
export function keyOfCurrent(row: Uint8Array): Uint8Array {
  return row.subarray(1);
}

export function historyKey(position: ChangePosition): Uint8Array {
  const row = allocate(13);
  row[0] = rowPrefixes.history;
  putWhole(row, 1, position.revision);
  putUint32(row, 9, position.ordinal);
  return row;
}

export function positionOfHistory(row: Uint8Array): ChangePosition {
  return { revision: wholeAt(row, 1), ordinal: uint32At(row, 9) };
}

export function batchKey(batch: number): Uint8Array {
  return numberedKey(rowPrefixes.batch, batch);
}

export function leaseKey(leaseId: number): Uint8Array {
  return numberedKey(rowPrefixes.lease, leaseId);
}

export function sessionQueueKey(number: number): Uint8Array {
  return numberedKey(rowPrefixes.sessionQueue, number);
}

function numberedKey(prefix: number, number: number): Uint8Array {
  const row = allocate(9);
  row[0] = prefix;
  putWhole(row, 1, number);
  return row;
}

/** The number in the key of a row that has one right after its prefix. */
export function numberOfKey(row: Uint8Array): number {
  return wholeAt(row, 1);
}

export function sessionKey(idempotencyKey: Uint8Array): Uint8Array {
  const row = allocate(1 + idempotencyKey.length);
  row[0] = rowPrefixes.session;
  row.set(idempotencyKey, 1);
  return row;
}

export function writeSessionQueueKey(number: number): Uint8Array {
  return numberedKey(rowPrefixes.writeSessionQueue, number);
}

export function writeSessionKey(sessionId: Uint8Array): Uint8Array {
  const row = allocate(1 + sessionId.length);
  row[0] = rowPrefixes.writeSession;
  row.set(sessionId, 1);
  return row;
}

export function writeOutcomeKey(sessionId: Uint8Array, number: number): Uint8Array {
  const row = allocate(9 + sessionId.length);
  row[0] = rowPrefixes.writeOutcome;
  row.set(sessionId, 1);
  writeWhole(viewOf(row), 1 + sessionId.length, number);
  return row;
}

/** What the documents are of. Each kind has bounds of its own, so that none takes another's room. */
export const settingSpaces = ["tokens", "caches"] as const;
export type SettingSpace = (typeof settingSpaces)[number];

export interface SettingId {
  readonly space: SettingSpace;
  /** 1 to `settingNameBytesMax` bytes. */
  readonly name: Uint8Array;
}

/** How the kinds of settings stand in rows and commands; 0 is none. */
export const settingSpaceCodes: Readonly<Record<SettingSpace, number>> = { tokens: 1, caches: 2 };

export function settingNamesKey(space: SettingSpace): Uint8Array {
  return Uint8Array.of(rowPrefixes.settingNames, settingSpaceCodes[space]);
}

export function settingKey({ space, name }: SettingId): Uint8Array {
  const row = allocate(2 + name.length);
  row[0] = rowPrefixes.setting;
  row[1] = settingSpaceCodes[space];
  row.set(name, 2);
  return row;
}

export function dueKey(time: number, leaseId: number): Uint8Array {
  const row = allocate(17);
  row[0] = rowPrefixes.due;
  putWhole(row, 1, time);
  putWhole(row, 9, leaseId);
  return row;
}

/** The parts of a `dueKey`. */
export function dueOfKey(row: Uint8Array): { readonly time: number; readonly leaseId: number } {
  return { time: wholeAt(row, 1), leaseId: wholeAt(row, 9) };
}

/** `key` may be empty: below the first key of the lease. */
export function attachmentKey(leaseId: number, key: Uint8Array): Uint8Array {
  const row = allocate(9 + key.length);
  row[0] = rowPrefixes.attachment;
  putWhole(row, 1, leaseId);
  row.set(key, 9);
  return row;
}

/** The user's key in an `attachmentKey`. */
export function keyOfAttachment(row: Uint8Array): Uint8Array {
  return row.subarray(9);
}

/** The rows of all keys in the range, those of deleted ones included. */
export function currentScan({ from, to }: KeyRange, order: Order): Scan {
  return { from: currentKey(from), to: to === null ? rangeOf(rowPrefixes.current).to : currentKey(to), order };
}

/** The rows of all keys attached to the lease. */
export function attachmentScan(leaseId: number): Scan {
  const nothing = new Uint8Array(0);
  return { from: attachmentKey(leaseId, nothing), to: attachmentKey(leaseId + 1, nothing), order: "asc" };
}

/** Of the lease's keys in [from, to); null: to the last. */
export function attachmentScanWithin(leaseId: number, from: Uint8Array, to: Uint8Array | null): Scan {
  const end = to === null ? attachmentScan(leaseId).to : attachmentKey(leaseId, to);
  return { from: attachmentKey(leaseId, from), to: end, order: "asc" };
}

/** The row of the lease alone. */
export function leaseScan(leaseId: number): Scan {
  return { from: leaseKey(leaseId), to: leaseKey(leaseId + 1), order: "asc" };
}

/** All rows of a kind: [from, to). */
export function rangeOf(prefix: number): { readonly from: Uint8Array; readonly to: Uint8Array } {
  return { from: Uint8Array.of(prefix), to: Uint8Array.of(prefix + 1) };
}

/** A string that two keys share only when their bytes are the same. */
export function keyName(key: Uint8Array): string {
  // Arguments of one call are limited; most keys are short, so that this is one call.
  if (key.length <= 1024) return String.fromCharCode.apply(null, key as unknown as number[]);
  let name = "";
  for (let at = 0; at < key.length; at += 1024)
    name += String.fromCharCode.apply(null, key.subarray(at, at + 1024) as unknown as number[]);
  return name;
}

/** Bytewise order, as LevelDB has it. */
export function compareBytes(one: Uint8Array, other: Uint8Array): number {
  const shared = Math.min(one.length, other.length);
  for (let at = 0; at < shared; at++) {
    const difference = (one[at] ?? 0) - (other[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return one.length - other.length;
}

/** 4 bytes, big-endian. Rows are small: a `DataView` of one takes longer to make than all that is read by it. */
export function uint32At(bytes: Uint8Array, offset: number): number {
  const high = ((bytes[offset] ?? 0) << 8) | (bytes[offset + 1] ?? 0);
  return ((high << 16) | ((bytes[offset + 2] ?? 0) << 8) | (bytes[offset + 3] ?? 0)) >>> 0;
}

export function putUint32(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value >>> 24;
  bytes[offset + 1] = value >>> 16;
  bytes[offset + 2] = value >>> 8;
  bytes[offset + 3] = value >>> 0;
}

/** A whole number below 2^53 in 8 bytes, big-endian. */
export function putWhole(bytes: Uint8Array, offset: number, value: number): void {
  putUint32(bytes, offset, Math.floor(value / 2 ** 32));
  putUint32(bytes, offset + 4, value);
}

/** The inverse of `putWhole`. What is 2^53 or above is damaged: NaN, which equals and orders like nothing. */
export function wholeAt(bytes: Uint8Array, offset: number): number {
  const value = uint32At(bytes, offset) * 2 ** 32 + uint32At(bytes, offset + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** As `putWhole`, for rows that are large or have a view anyway. */
export function writeWhole(view: DataView, offset: number, value: number): void {
  view.setUint32(offset, Math.floor(value / 2 ** 32));
  view.setUint32(offset + 4, value >>> 0);
}

export function readWhole(view: DataView, offset: number): number {
  const value = view.getUint32(offset) * 2 ** 32 + view.getUint32(offset + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

/** Keys in [from, to), in order of bytes. An empty `from` is below every key, `to` null above every key. */
export interface KeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array | null;
}

/** The least key above `key`. */
export function successorOf(key: Uint8Array): Uint8Array {
  const successor = new Uint8Array(key.length + 1);
  successor.set(key);
  return successor;
}
