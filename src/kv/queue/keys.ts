/**
 * @module
 * The keys of one queue as a command sees them: the state, overlaid with the changes that it has drafted so far.
 *
 * Keys and values are handled as `keyName` strings, one character per byte. JSON's syntax is ASCII, so text in it
 * passes through without being decoded.
 */

import { operationsMax } from "../limits.ts";
import type { Execution } from "../machine/execution.ts";
import { dueTimeOf } from "../machine/lease-time.ts";
import { type DraftedChange, type DraftedState, forEachRecord } from "../machine/transaction-run.ts";
import { bytesOfName, type KeyRange, keyName } from "../rows/keys.ts";
import type { LeaseId } from "../rows/lease-id.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import type { Head, NameRange } from "./heads.ts";

/** The keys by which a head grows at a time. */
const loadedKeys = 500;
/** Sets the leases of `updateFor` apart from those that clients get. */
const leaseIdOffset = 2 ** 52;

export interface NamedKey {
  readonly key: Uint8Array;
  /** Its `keyName`. */
  readonly name: string;
}

/** A key that the command has read or changed. */
interface UsedKey extends NamedKey {
  /** Its last change, so that the command changes no key twice. Null deletes it. */
  drafted: (KeyRecord & { readonly ttlMs?: number }) | null | undefined;
  /** The result of `parsed` since that change. */
  fields: object | undefined;
}

export class QueueKeys {
  readonly prefix: string;
  /** The revision that the command's changes get. */
  readonly revision: number;
  readonly clusterVersion: number;
  /** The command's cluster time. */
  readonly time: number;
  readonly #execution: Execution;
  readonly #state: Pick<DraftedState, "present">;
  readonly #used = new Map<string, UsedKey>();
  /** In the order of their first changes. */
  readonly #changed: UsedKey[] = [];

  /** `state` includes the changes that the command has drafted elsewhere. */
  constructor(execution: Execution, prefix: string, state: Pick<DraftedState, "present">) {
    this.#state = state;
    this.#execution = execution;
    this.prefix = prefix;
    this.revision = execution.revision;
    this.clusterVersion = execution.clusterVersion;
    this.time = execution.time;
  }

  get(name: string): KeyRecord | undefined {
    return this.#recordOf(this.#use(name));
  }

  /** Parses a value once, however often the command reads it. All calls for a name must pass the same `parse`. */
  parsed<Fields extends object>(name: string, parse: (record?: KeyRecord) => Fields | undefined): Fields | undefined {
    const used = this.#use(name);
    used.fields ??= parse(this.#recordOf(used));
    return used.fields as Fields | undefined;
  }

  has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  /** The key as it was before the command. */
  stored(name: string): KeyRecord | undefined {
    const used = this.#use(name);
    return this.#execution.batch.present(used.key, used.name);
  }

  /** The cluster time until the key's lease is due, which may be negative. Infinity if it has none. */
  remainingTtlMsOf({ leaseId, ttlMs }: KeyRecord & { readonly ttlMs?: number }): number {
    if (ttlMs !== undefined) return ttlMs;
    if (leaseId === 0) return Number.POSITIVE_INFINITY;
    const { batch, termStartTime } = this.#execution;
    const lease = batch.leases.get(leaseId);
    // The command itself grants it.
    if (lease === undefined) return 0;
    return dueTimeOf(lease, { termStartTime, lastRestartTime: batch.leases.lastRestartTime }) - this.time;
  }

  /** Creates the key again if it exists, so that its `createRevision` is the command's. */
  put(name: string, value: Uint8Array, leaseId: LeaseId = 0): void {
    const { revision } = this;
    this.#draft(this.#use(name), { value, createRevision: revision, modRevision: revision, version: 1, leaseId });
  }

  /** Keeps the `createRevision` that the key had before the command. */
  update(name: string, value: Uint8Array, expiresAt?: number): void {
    const { revision } = this;
    const used = this.#use(name);
    const { createRevision = revision, version = 0 } = this.#state.present(used.key, used.name) ?? {};
    const record = { value, createRevision, modRevision: revision, version: version + 1, leaseId: 0, expiresAt };
    this.#draft(used, record);
  }

  /** Like `update`, for a key that is deleted after `ttlMs` of cluster time, so that no wall clock ends it early. */
  updateFor(name: string, value: Uint8Array, ttlMs: number): void {
    this.update(name, value);
    const record = this.get(name);
    if (record !== undefined) this.#draft(this.#use(name), { ...record, ttlMs });
  }

  /** Returns whether the key existed. */
  delete(name: string): boolean {
    const used = this.#use(name);
    if (this.#recordOf(used) === undefined) return false;
    this.#draft(used, null);
    return true;
  }

  /** The first keys of the range, without the drafted changes. */
  headOf(range: NameRange): Head {
    return this.#execution.batch.queueHeads.headOf(this.prefix, range);
  }

  /** For a take, and one of the head's names. Later takes share the result, until the key changes. */
  recordInHead(head: Head, name: string): ItemRecord | undefined {
    if (this.#used.get(name)?.drafted !== undefined) return parseItemRecord(this.get(name));
    const known = head.fieldsOf(name);
    if (known !== undefined) return known as ItemRecord;
    const stored = this.get(name);
    const fields = parseItemRecord(stored);
    if (stored !== undefined && fields !== undefined && stored.value.length <= flatRecordBytesMax)
      head.remember(name, fields, stored.value.length);
    return fields;
  }

  /** Extends the head until it has `count` names, or all of its range. */
  *load(head: Head, count: number): Steps<void> {
    if (head.names.length >= count || head.isComplete) return;
    const target = count + loadedKeys;
    yield* this.#scan(head.rest, (key) => {
      head.extend(key);
      return head.names.length < target;
    });
    if (head.names.length < target) head.extend(null);
  }

  /** The first result that `select` gives for a name of the range. The names are without the drafted changes. */
  *find<Found>([from, to]: NameRange, select: (name: string) => Found | undefined): Steps<Found | undefined> {
    let found: Found | undefined;
    yield* this.#scan({ from: this.#use(from).key, to: this.#use(to).key }, (key) => {
      found = select(keyName(key.subarray(this.prefix.length)));
      return found === undefined;
    });
    return found;
  }

  #scan(range: KeyRange, visit: (key: Uint8Array) => boolean): Steps<void> {
    const { batch, itemsPerStep } = this.#execution;
    const source = { records: (rest: KeyRange) => batch.uncachedRecords(rest) };
    return forEachRecord({ itemsPerStep, range, order: "asc", source }, ({ key }) => visit(key));
  }

  changedKeys(): readonly NamedKey[] {
    return this.#changed;
  }

  /** Appends to the changes of the command's other queues. */
  addChangesTo(changes: DraftedChange[]): void {
    for (const { key, name, drafted: record } of this.#changed) {
      const row = this.#execution.batch.present(key, name)?.row;
      if (record) {
        const { ttlMs = 0, version } = record;
        const leased = ttlMs === 0 ? record : { ...record, leaseId: this.#newLeaseId(changes.length) };
        changes.push({ kind: "put", key, name, record: leased, ttlMs, isRecreated: version === 1 });
      } else if (row !== undefined) changes.push({ kind: "delete", rows: [{ key, value: row }] });
    }
  }

  #newLeaseId(position: number): LeaseId {
    const { batch, index } = this.#execution;
    return batch.leases.unusedId(leaseIdOffset + index * operationsMax + position);
  }

  #use(name: string): UsedKey {
    let used = this.#used.get(name);
    if (used === undefined) {
      const whole = this.prefix + name;
      used = { key: bytesOfName(whole), name: whole, drafted: undefined, fields: undefined };
      this.#used.set(name, used);
    }
    return used;
  }

  #recordOf({ key, name, drafted }: UsedKey): KeyRecord | undefined {
    return drafted === undefined ? this.#state.present(key, name) : (drafted ?? undefined);
  }

  #draft(used: UsedKey, record: Exclude<UsedKey["drafted"], undefined>): void {
    if (used.drafted === undefined) this.#changed.push(used);
    used.drafted = record;
    used.fields = undefined;
  }
}

/** The value of a waiting or running item's key. */
export interface ItemRecord {
  readonly id: string;
  readonly [field: string]: unknown;
}

/** A record that a client writes has an id of at most 4 KiB, and an error and a stack of 4096 characters, all escaped. */
const recordBytesMax = 64 * 1024;

/** Undefined for a value that no queue wrote. */
export function parseItemRecord(record: Pick<KeyRecord, "value"> | undefined): ItemRecord | undefined {
  if (record === undefined || record.value.length > recordBytesMax) return undefined;
  try {
    const fields = JSON.parse(keyName(record.value)) as Partial<ItemRecord> | null;
    // An escape beyond one byte has no place in a `keyName`.
    return typeof fields?.id === "string" && !/[\u0100-\uffff]/.test(fields.id) ? (fields as ItemRecord) : undefined;
  } catch {
    return undefined;
  }
}

export const flatRecordBytesMax = 4096;
/** An object in ASCII, without escapes, arrays or other objects. */
const flatRecordPattern = /^\{[ -Z^-z|~]*\}$/;

/** The fields of a ticket or of a batch's record, which survive being encoded again. Undefined for any other value. */
export function parseFlatRecord(
  record: Pick<KeyRecord, "value"> | undefined,
): Readonly<Record<string, unknown>> | undefined {
  if (record === undefined || record.value.length > flatRecordBytesMax) return undefined;
  const text = keyName(record.value);
  try {
    return flatRecordPattern.test(text) ? (JSON.parse(text) as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

/** Leaves room to count on without a loss of precision. */
export function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value < 2 ** 52;
}

const ownBytesMax = 1024;

/**
 * The fields by which an item's own options override the worker's in its running record. `own` is copied whole, so
 * clients can add options without a cluster version. It is ignored unless it is a small, flat object in ASCII: any
 * other might not survive being encoded again.
 */
export function ownFieldsOf({ own }: ItemRecord): object | undefined {
  if (typeof own !== "object" || own === null || Array.isArray(own)) return undefined;
  if (Object.values(own).some((value) => typeof value === "object" && value !== null)) return undefined;
  const text = JSON.stringify(own);
  if (text.length > ownBytesMax || /[^ -~]/.test(text)) return undefined;
  const { attemptsMax, backoffMs } = own as Readonly<Record<string, unknown>>;
  return { ...(isAtLeast(attemptsMax, 1) && { attemptsMax }), ...(isAtLeast(backoffMs, 0) && { backoffMs }), own };
}

/** The first cluster version in which a take copies an item's last error into its running record. */
export const runningErrorClusterVersion = 19;

/** Undefined unless the item has an error that survives being encoded again, and leaves room in a record. */
export function lastErrorOf({ error }: ItemRecord): string | undefined {
  if (typeof error !== "string") return undefined;
  const text = JSON.stringify(error);
  return text.length <= recordBytesMax / 2 && !/[\u0100-\uffff]/.test(text) ? error : undefined;
}

function isAtLeast(value: unknown, min: number): boolean {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= min;
}
