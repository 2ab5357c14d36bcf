/**
 * @module
 * A naive model of the state machine: everything in maps of strings, with every past state kept.
 */

import type { Command, Condition, Operation } from "../../../src/kv/command.ts";
import { type MachineLimits, machineLimits } from "../../../src/kv/limits.ts";
import type { MachineEntry } from "../../../src/kv/machine/machine.ts";
import { rangeOfKey } from "../../../src/kv/permission.ts";
import type { KeyRange } from "../../../src/kv/rows/keys.ts";
import type { LeaseId } from "../../../src/kv/rows/lease-id.ts";
import {
  type CountCompare,
  isInRange,
  type Transaction,
  type TransactionOperation,
} from "../../../src/kv/transaction.ts";
import { changesTwice } from "./changes-twice-model.ts";
import { changeMetadata, type ModelMetadataItem } from "./metadata-model.ts";
import { holds, netChanges, runRangeTransaction } from "./range-model.ts";
import { WriteSessionModel } from "./write-session-model.ts";

export interface ModelRecord {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly leaseId: LeaseId;
  readonly expiresAt?: number;
}

export interface ModelLease {
  readonly ttlMs: number;
  readonly implicit: boolean;
  readonly renewedTime: number;
  readonly renewal: number;
}

export interface ModelChange {
  readonly revision: number;
  readonly ordinal: number;
  readonly key: string;
  readonly record: ModelRecord | null;
  readonly previous: ModelRecord | null;
}

/** A result in plain values. */
type Plain = Readonly<Record<string, unknown>>;

interface ModelIdempotencyRecord {
  readonly hash: string;
  readonly time: number;
  readonly result: Plain;
  readonly revision: number;
}

/** The working copy of the state for one command, which may be discarded. */
interface WorkingState {
  records: Map<string, ModelRecord>;
  leases: Map<number, ModelLease>;
  changes: ModelChange[];
}

function hasCount({ records }: WorkingState, { range, count, modRevisionMax, expiredBy }: CountCompare): boolean {
  const counted = [...records]
    .filter(([name]) => isInRange(Buffer.from(name, "latin1"), range))
    .filter(([, { expiresAt = Infinity }]) => expiredBy === 0 || expiresAt > expiredBy);
  return counted.length === count && counted.every(([, { modRevision }]) => modRevision <= modRevisionMax);
}

class RejectionError extends Error {
  readonly result: Plain;

  constructor(result: Plain) {
    super("refused");
    this.result = result;
  }
}

export function leftByNewLeaderMs({ ttlMs, implicit, renewal }: ModelLease): number {
  return Math.min(ttlMs, implicit && renewal === 0 ? 2_000 : 5 * 60_000);
}

export class Model {
  readonly limits: MachineLimits;
  index = 0;
  revision = 0;
  time = 0;
  term = 0;
  termStartTime = 0;
  clusterVersion = 1;
  /** The start of the last term that restarted all leases. */
  restartTime = 0;
  compactedRevision = 0;
  records: Map<string, ModelRecord> = new Map();
  leases: Map<number, ModelLease> = new Map();
  readonly sessions: Map<string, ModelIdempotencyRecord> = new Map();
  /** The reason to reject a command with this encoded token, or null. Set by tests that use tokens. */
  authorize: (operation: Operation, token: string) => "tokenRevoked" | "forbidden" | null = () => "tokenRevoked";
  readonly writeSessions: WriteSessionModel;
  /** By kind and name. */
  readonly metadata: Map<string, ModelMetadataItem> = new Map();
  readonly changes: ModelChange[] = [];
  /** The whole state as of each revision: each command works on a copy. */
  readonly states: ReadonlyMap<string, ModelRecord>[] = [new Map()];
  #grants = 0;

  constructor(limits: MachineLimits = machineLimits) {
    this.limits = limits;
    this.writeSessions = new WriteSessionModel(limits.sessionAgeMin);
  }

  /** The result for the command's client; null for an entry without a command. */
  apply(entry: MachineEntry): { result: Plain; revision: number } | null {
    this.index++;
    this.time = entry.time;
    if (entry.term !== this.term) this.termStartTime = entry.time;
    this.term = entry.term;
    if (this.clusterVersion < 12) this.restartTime = this.termStartTime;
    if (entry.kind === "configuration") this.clusterVersion = Math.max(this.clusterVersion, entry.clusterVersion ?? 1);
    return entry.kind === "command" ? this.#command(entry.command) : null;
  }

  dueTimeOf(lease: ModelLease): number {
    const endTime = Math.max(lease.renewedTime, this.restartTime) + lease.ttlMs;
    return Math.max(endTime, this.termStartTime + leftByNewLeaderMs(lease));
  }

  /** The result of a read-only transaction at a past revision. */
  readOnlyResult(transaction: Transaction, revision: number): Plain {
    const work = { records: new Map(this.states[revision]), leases: new Map<number, ModelLease>(), changes: [] };
    return { kind: "txn", ...this.#transact(work, transaction, { keys: 0 }) };
  }

  #command({ principal, idempotency, operation }: Command): { result: Plain; revision: number } {
    const token = principal && this.metadata.get(`tokens ${latin1Of(principal.token)}`);
    const reject = (): { result: Plain; revision: number } | null => {
      const isThere = token?.index === principal?.index;
      const kind = principal === undefined ? null : this.authorize(operation, isThere ? (token?.value ?? "") : "");
      return kind === null ? null : { result: { kind }, revision: this.revision };
    };
    const execute = (): { result: Plain; revision: number } => this.#execute(operation);
    if (idempotency === undefined) return reject() ?? execute();
    const name = latin1Of(idempotency.key);
    const hash = latin1Of(idempotency.requestHash);
    const { position } = idempotency;
    if (position !== undefined) {
      const outcome = this.writeSessions.write({ name, hash, place: position }, this.time, { reject, execute });
      if (typeof outcome !== "string") return outcome;
      const kind = outcome === "mismatch" ? "idempotencyMismatch" : "sessionForgotten";
      return { result: { kind }, revision: this.revision };
    }
    const known = this.sessions.get(name);
    if (known !== undefined) {
      const isSame = known.hash === hash;
      if (isSame) return { result: known.result, revision: known.revision };
      return { result: { kind: "idempotencyMismatch" }, revision: this.revision };
    }
    const rejection = reject();
    if (rejection !== null) return rejection;
    let gone = 0;
    for (const [oldest, session] of this.sessions) {
      if (gone === 4 || session.time > this.time - this.limits.sessionAgeMin) break;
      this.sessions.delete(oldest);
      gone++;
    }
    const executed = execute();
    this.sessions.set(name, { hash, time: this.time, ...executed });
    return executed;
  }

  #execute(operation: Operation): { result: Plain; revision: number } {
    this.#grants = 0;
    const work: WorkingState = { records: new Map(this.records), leases: new Map(this.leases), changes: [] };
    try {
      const result = this.#operate(work, operation);
      for (const [id, lease] of work.leases) {
        const isHeld = (): boolean => [...work.records.values()].some(({ leaseId }) => leaseId === id);
        if (lease.implicit && this.leases.has(id) && !isHeld()) work.leases.delete(id);
      }
      this.records = work.records;
      this.leases = work.leases;
      if (work.changes.length > 0) {
        this.revision++;
        this.changes.push(...work.changes);
        this.states.push(this.records);
      }
      return { result, revision: this.revision };
    } catch (error) {
      if (error instanceof RejectionError) return { result: error.result, revision: this.revision };
      throw error;
    }
  }

  #operate(work: WorkingState, operation: Operation): Plain {
    switch (operation.kind) {
      case "put": {
        const key = latin1Of(operation.key);
        this.#expect(operation.condition, work.records.get(key));
        const { leaseId = 0, expiresAt } = (operation.keepsExpiry ? work.records.get(key) : operation) ?? {};
        const granted = operation.ttlMs === undefined ? 0 : this.#grant(work, operation.ttlMs, true);
        this.#put(work, key, latin1Of(operation.value), granted === 0 ? leaseId : granted, expiresAt);
        const put = { kind: "put", modRevision: this.revision + 1 };
        return granted === 0 ? put : { ...put, leaseId: granted };
      }
      case "increment":
        return this.#increment(work, operation);
      case "delete": {
        const key = latin1Of(operation.key);
        this.#expect(operation.condition, work.records.get(key));
        return { kind: "deleted", deleted: this.#delete(work, key) };
      }
      case "putAll":
        for (const { key, value } of operation.pairs) this.#put(work, latin1Of(key), latin1Of(value), 0);
        return { kind: "putAll" };
      case "deleteRange":
        return { kind: "deleted", deleted: this.#deleteRangeOrPage(work, operation.range, operation.modRevisionMax) };
      case "txn":
        if (changesTwice(operation.transaction)) throw new RejectionError({ kind: "keyChangedTwice" });
        return { kind: "txn", ...this.#transact(work, operation.transaction, { keys: 0 }) };
      case "rangeTxn": {
        const [put, remove] = [this.#put.bind(this, work), this.#delete.bind(this, work)];
        const net = () => netChanges(work.changes, this.records);
        const putKeys = () => net().flatMap(({ key, record }) => (record === null ? [] : key));
        const store = { before: this, records: work.records, put, delete: remove, putKeys };
        const result = runRangeTransaction(store, operation.transaction);
        work.changes.splice(0, work.changes.length, ...net());
        return result;
      }
      case "take":
        throw new RangeError("takes have their own model, in test/unit/client/recipes");
      case "leaseGrant": {
        const leaseId = this.#grant(work, operation.ttlMs, false);
        return { kind: "leaseGranted", leaseId, ttlMs: operation.ttlMs };
      }
      case "leaseKeepAlive":
        return { kind: "leasesRenewed", leases: operation.leaseIds.map((id) => this.#keepAlive(work, id)) };
      case "leaseRevoke":
      case "leaseExpire":
        return this.#endLease(work, operation);
      case "leasesExpire": {
        // In tests, there are few enough for one command.
        const ended = operation.leases.map((due) => {
          if (!work.leases.has(Number(due.leaseId))) return 0;
          return this.#endLease(work, { kind: "leaseExpire", ...due })["deleted"] as number;
        });
        return { kind: "leaseEnded", deleted: ended.reduce((sum, deleted) => sum + deleted, 0) };
      }
      case "keysExpire":
        return { kind: "deleted", deleted: this.#expireKeys(work, operation) };
      case "compact":
        return this.#compact(operation.revision);
      case "metadata":
        return changeMetadata(this.metadata, operation, this.index);
      case "sessionOpen":
        this.writeSessions.open(latin1Of(operation.sessionId), this.time);
        return { kind: "sessionOpened", sessionId: latin1Of(operation.sessionId) };
    }
  }

  #increment(work: WorkingState, operation: Extract<Operation, { kind: "increment" }>): Plain {
    const present = work.records.get(latin1Of(operation.key));
    this.#expect(operation.condition, present);
    const count = Number(present?.value ?? 0);
    if (!Number.isSafeInteger(count) || String(count) !== (present?.value ?? "0"))
      throw new RejectionError({ kind: "notAnInteger", what: "value" });
    const sum = count + operation.by;
    if (!Number.isSafeInteger(sum)) throw new RejectionError({ kind: "notAnInteger", what: "sum" });
    const base = present === undefined ? operation : ({ key: operation.key, leaseId: 0, keepsExpiry: true } as const);
    this.#operate(work, { ...base, kind: "put", value: Buffer.from(String(sum)), condition: { kind: "none" } });
    return { kind: "incremented", value: sum };
  }

  #expireKeys(work: WorkingState, { keys, wallTime }: Extract<Operation, { kind: "keysExpire" }>): number {
    for (const { key, modRevision } of keys) {
      const record = work.records.get(latin1Of(key));
      if (record !== undefined && record.createRevision <= modRevision && (record.expiresAt ?? Number.NaN) <= wallTime)
        this.#delete(work, latin1Of(key));
    }
    return work.changes.length;
  }

  #expect(condition: Condition, present: ModelRecord | undefined): void {
    const isMet =
      condition.kind === "present"
        ? present !== undefined
        : condition.kind === "absent"
          ? present === undefined
          : condition.kind === "none" || present?.modRevision === condition.revision;
    if (!isMet) throw new RejectionError({ kind: "conditionFailed", modRevision: present?.modRevision ?? 0 });
  }

  #grant(work: WorkingState, ttlMs: number, implicit: boolean): number {
    const id = this.index * 128 + this.#grants++;
    work.leases.set(id, { ttlMs, implicit, renewedTime: this.time, renewal: 0 });
    return id;
  }

  #keepAlive(work: WorkingState, leaseId: LeaseId): Plain {
    const lease = work.leases.get(Number(leaseId));
    if (lease === undefined) return { leaseId, ttlMs: 0 };
    work.leases.set(Number(leaseId), { ...lease, renewedTime: this.time, renewal: lease.renewal + 1 });
    return { leaseId, ttlMs: lease.ttlMs };
  }

  #endLease(work: WorkingState, operation: Extract<Operation, { kind: "leaseRevoke" | "leaseExpire" }>): Plain {
    const { leaseId } = operation;
    const lease = work.leases.get(Number(leaseId));
    if (lease === undefined) throw new RejectionError({ kind: "leaseNotFound", leaseId });
    if (operation.kind === "leaseExpire") {
      const dueTime = this.dueTimeOf(lease);
      if (lease.renewal !== operation.renewal || this.time < dueTime) return { kind: "leaseEnded", deleted: 0 };
    }
    const keys = [...work.records].filter(([, record]) => record.leaseId === leaseId).map(([key]) => key);
    for (const key of keys.sort()) this.#delete(work, key);
    work.leases.delete(Number(leaseId));
    return { kind: "leaseEnded", deleted: keys.length };
  }

  #compact(revision: number): Plain {
    if (revision === 0 || revision > this.revision)
      throw new RejectionError({ kind: "wrongRevision", revision: this.revision });
    const { compactedRevision } = this;
    if (revision <= compactedRevision) throw new RejectionError({ kind: "alreadyCompacted", compactedRevision });
    this.compactedRevision = revision;
    return { kind: "compacted", compactedRevision: revision };
  }

  #transact(
    work: WorkingState,
    transaction: Transaction,
    deleted: { keys: number },
  ): { succeeded: boolean; results: Plain[] } {
    const succeeded = transaction.compares.every((compare) =>
      "range" in compare
        ? hasCount(work, compare)
        : holds(work.records, { ...compare, range: rangeOfKey(compare.key) }),
    );
    const branch = succeeded ? transaction.success : transaction.failure;
    return { succeeded, results: branch.map((operation) => this.#inTransaction(work, operation, deleted)) };
  }

  #inTransaction(work: WorkingState, operation: TransactionOperation, deleted: { keys: number }): Plain {
    switch (operation.kind) {
      case "put": {
        const granted = operation.ttlMs > 0 ? this.#grant(work, operation.ttlMs, true) : 0;
        const leaseId = granted === 0 ? operation.leaseId : granted;
        // A lease counts as it was before the transaction, whatever happens to its keys in it.
        if (granted === 0 && leaseId !== 0 && !this.leases.has(Number(leaseId)))
          throw new RejectionError({ kind: "leaseNotFound", leaseId });
        this.#put(work, latin1Of(operation.key), latin1Of(operation.value), leaseId, operation.expiresAt);
        return { kind: "put", modRevision: this.revision + 1, leaseId: granted };
      }
      case "get": {
        const key = latin1Of(operation.key);
        const record = work.records.get(key);
        return { kind: "get", item: record === undefined ? null : { key, ...record } };
      }
      case "range": {
        const found = within(work.records, operation.range);
        if (operation.order === "desc") found.reverse();
        const items = found.slice(0, operation.limit).map(([key, record]) => ({ key, ...record }));
        return { kind: "range", items: items.map((item) => (operation.values ? item : { ...item, value: null })) };
      }
      case "delete":
        return { kind: "delete", deleted: this.#delete(work, latin1Of(operation.key)) };
      case "deleteRange":
        return { kind: "delete", deleted: this.#deleteRange(work, operation.range, deleted) };
      case "txn":
        return { kind: "txn", ...this.#transact(work, operation.transaction, deleted) };
    }
  }

  #deleteRangeOrPage(work: WorkingState, range: KeyRange, modRevisionMax: number | undefined): number {
    if (modRevisionMax === undefined) return this.#deleteRange(work, range, { keys: 0 });
    const old = within(work.records, range).filter(([, { modRevision }]) => modRevision <= modRevisionMax);
    for (const [key] of old) this.#delete(work, key);
    return old.length;
  }

  #deleteRange(work: WorkingState, range: KeyRange, deleted: { keys: number }): number {
    const keys = within(work.records, range).map(([key]) => key);
    deleted.keys += keys.length;
    if (deleted.keys > this.limits.deletedKeysMax) throw new RejectionError({ kind: "tooLarge", what: "deletion" });
    for (const key of keys) this.#delete(work, key);
    return keys.length;
  }

  #put(work: WorkingState, key: string, value: string, leaseId: LeaseId, expiresAt?: number): void {
    if (leaseId !== 0 && !work.leases.has(Number(leaseId)))
      throw new RejectionError({ kind: "leaseNotFound", leaseId });
    const previous = work.records.get(key) ?? null;
    const modRevision = this.revision + 1;
    const createRevision = previous?.createRevision ?? modRevision;
    const record = {
      value,
      createRevision,
      modRevision,
      version: (previous?.version ?? 0) + 1,
      leaseId,
      ...(expiresAt === undefined ? {} : { expiresAt }),
    };
    work.records.set(key, record);
    work.changes.push({ revision: modRevision, ordinal: work.changes.length, key, record, previous });
  }

  #delete(work: WorkingState, key: string): number {
    const previous = work.records.get(key);
    if (previous === undefined) return 0;
    work.records.delete(key);
    const ordinal = work.changes.length;
    work.changes.push({ revision: this.revision + 1, ordinal, key, record: null, previous });
    return 1;
  }
}

/** Bytes as a string that sorts in the same order. */
export function latin1Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** The records in the range, in order of keys. */
export function within(records: ReadonlyMap<string, ModelRecord>, { from, to }: KeyRange): [string, ModelRecord][] {
  return [...records]
    .filter(([key]) => key >= latin1Of(from) && (to === null || key < latin1Of(to)))
    .sort(([one], [other]) => (one < other ? -1 : 1));
}
