/**
 * @module
 * The queue under locks and elections, with the keys of etcd's Go package `concurrency`, so that its users and callers
 * of these services exclude each other. Each entry is the key `NAME/LEASE`, with the lease id in hexadecimal. The key
 * that was created first holds the lock, or leads.
 */

import { assert } from "../../base/errors/assert.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Result } from "../../kv/result.ts";
import type { KeyRange } from "../../kv/rows/keys.ts";
import { type LeaseId, leaseIdOf } from "../../kv/rows/lease-id.ts";
import type { KeyItem } from "../../kv/rows/record.ts";
import { type Compare, rangeOfPrefix, type TransactionOperation } from "../../kv/transaction.ts";
import type { EtcdContext } from "../context.ts";
import { EtcdError, etcdError } from "../errors.ts";
import { checkKeySize } from "../kv/requests.ts";
import { rejectionError } from "../kv/responses.ts";
import type { RpcBase } from "../rpc.ts";
import { type AppliedStep, ConcurrencySteps, type Scanned, watchedKey } from "./steps.ts";

/** The lease that a request without one gets, as in etcd. Nothing keeps it alive. */
const defaultTtlMs = 60_000;

export interface WaiterEntry {
  readonly key: Uint8Array;
  /** Tells the entry from a later one with the same key. */
  readonly createRevision: number;
}

export interface Joined extends WaiterEntry {
  readonly leaseId: LeaseId;
  /** Whether this call created it. */
  readonly isNew: boolean;
  /** The store's revision when the entry was created or found. */
  readonly revision: number;
  /** The value that the entry has. */
  readonly value: Uint8Array;
}

export function waiterRange(name: Uint8Array): KeyRange {
  return rangeOfPrefix(Buffer.concat([name, Buffer.from("/")]));
}

/** The operations of one call. */
export class WaiterQueue {
  readonly steps: ConcurrencySteps;
  readonly #rpc: RpcBase;
  readonly #keyBytesMax: number;

  constructor({ service, options }: EtcdContext, rpc: RpcBase) {
    this.steps = new ConcurrencySteps(service, rpc);
    this.#rpc = rpc;
    this.#keyBytesMax = options.keyBytesMax;
  }

  /** Creates the lease's entry, unless it exists. */
  async join(range: KeyRange, lease: bigint, value: Uint8Array): Promise<Joined> {
    const leaseId = await this.#leaseOrNew(lease);
    const key = Buffer.concat([range.from, Buffer.from(leaseId.toString(16))]);
    const put = { kind: "put", key, value, leaseId, ttlMs: 0 } as const;
    const { revision, result } = await this.#ifPresent({ key, createRevision: 0 }, put, { kind: "get", key });
    if (result.succeeded) return { key, leaseId, isNew: true, revision, value, createRevision: revision };
    const found = result.results?.[0];
    assert(
      found?.kind === "get" && found.item !== null && found.item.value !== null,
      "a key that failed the compare exists",
    );
    return { key, leaseId, isNew: false, revision, value: found.item.value, createRevision: found.item.createRevision };
  }

  /**
   * Resolves with a revision at which the entry is first, or with undefined if it was deleted. A waiter watches only
   * its predecessor, so a release wakes one waiter. If the wait fails or the client leaves, the entry is removed.
   */
  async untilFirst(range: KeyRange, entry: Joined): Promise<number | undefined> {
    let hasWaited = false;
    try {
      for (;;) {
        const { revision, value: position } = await this.#positionOf(range, entry);
        if (!position.exists) return undefined;
        if (position.predecessor === undefined) return revision;
        hasWaited = true;
        await this.steps.nextChange([watchedKey(position.predecessor.key), watchedKey(entry.key)], revision);
      }
    } catch (error) {
      // Any other entry may hold the lock for another call with the same lease: an earlier one, or the client's retry.
      if (hasWaited || (entry.isNew && this.#rpc.isOpen)) await this.leave(entry).catch(ignoreRejection);
      throw error;
    }
  }

  /** The key that was created first. */
  first(range: KeyRange): Promise<Scanned<KeyItem | undefined>> {
    return this.steps.scan<KeyItem | undefined>({ range, values: true }, undefined, (first, item) =>
      first === undefined || item.createRevision < first.createRevision ? item : first,
    );
  }

  /** Resolves with the revision, or with undefined if the entry is gone. */
  async update(entry: WaiterEntry, lease: bigint, value: Uint8Array): Promise<number | undefined> {
    this.#checkKey(entry.key);
    const leaseId = await this.#leaseOrNew(lease);
    const { revision, result } = await this.#ifPresent(entry, {
      kind: "put",
      key: entry.key,
      value,
      leaseId,
      ttlMs: 0,
    });
    return result.succeeded ? revision : undefined;
  }

  /** Does nothing if the entry is gone. Resolves with the revision. */
  async leave(entry: WaiterEntry): Promise<number> {
    return (await this.#ifPresent(entry, { kind: "delete", key: entry.key })).revision;
  }

  /** Deletes the key, whichever entry has it. Resolves with the revision. */
  async delete(key: Uint8Array): Promise<number> {
    this.#checkKey(key);
    return expectResult("deleted", await this.steps.write({ kind: "delete", key, condition: { kind: "none" } }))
      .revision;
  }

  #positionOf(range: KeyRange, { key, createRevision }: WaiterEntry): Promise<Scanned<Position>> {
    return this.steps.scan<Position>({ range, values: false }, { exists: false }, (position, item) => {
      if (item.createRevision === createRevision && Buffer.compare(item.key, key) === 0)
        return { ...position, exists: true };
      const isCloser =
        item.createRevision < createRevision && item.createRevision > (position.predecessor?.createRevision ?? 0);
      return isCloser ? { ...position, predecessor: item } : position;
    });
  }

  async #ifPresent(
    { key, createRevision }: WaiterEntry,
    then: TransactionOperation,
    ...failure: TransactionOperation[]
  ): Promise<AppliedAs<"txn">> {
    this.#checkKey(key);
    const compare: Compare = { key, target: "createRevision", operator: "=", operand: createRevision };
    const transaction = { compares: [compare], success: [then], failure };
    return expectResult("txn", await this.steps.write({ kind: "txn", transaction }));
  }

  async #leaseOrNew(lease: bigint): Promise<LeaseId> {
    if (lease !== 0n) return leaseIdOf(lease);
    return expectResult("leaseGranted", await this.steps.write({ kind: "leaseGrant", ttlMs: defaultTtlMs })).result
      .leaseId;
  }

  #checkKey(key: Uint8Array): void {
    if (key.length === 0) throw new EtcdError("unknown", etcdError("emptyKey").message);
    checkKeySize(key, this.#keyBytesMax);
  }
}

interface Position {
  readonly exists: boolean;
  /** The last entry that was created before. */
  readonly predecessor?: WaiterEntry;
}

interface AppliedAs<Kind extends Result["kind"]> extends AppliedStep {
  readonly result: Extract<Result, { kind: Kind }>;
}

function expectResult<Kind extends Result["kind"]>(kind: Kind, applied: AppliedStep): AppliedAs<Kind> {
  if (applied.result.kind === kind) return applied as AppliedAs<Kind>;
  // These two services of etcd pass on the text of an error, but not its code.
  if (applied.result.kind === "leaseNotFound") throw new EtcdError("unknown", etcdError("leaseNotFound").message);
  throw rejectionError(applied.result);
}

/** A key that could not be removed ends with its lease. */
function ignoreRejection(error: unknown): void {
  if (!(error instanceof BalsaError)) throw error;
}
