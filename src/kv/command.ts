/**
 * @module
 * Commands: clients' writes as they appear in the log (docs/architecture/data-model.md).
 *
 * `encodeCommand` defines their format on disk and on the wire.
 */

import type { MetadataChange } from "./metadata.ts";
import type { Take } from "./queue/take.ts";
import { isSingleKey, operationsIn, type RangeTransaction } from "./ranges/transaction.ts";
import type { KeyRange } from "./rows/keys.ts";
import type { LeaseId } from "./rows/lease-id.ts";
import type { Transaction, TransactionOperation } from "./transaction.ts";

/** The condition that the key must meet for the command to change anything. */
export type Condition =
  | { readonly kind: "none" }
  /** The key exists and was last changed at exactly this revision (If-Match). */
  | { readonly kind: "modRevision"; readonly revision: number }
  /** The key does not exist (If-None-Match: *). */
  | { readonly kind: "absent" }
  /** The key exists (If-Match: *). */
  | { readonly kind: "present" };

export interface KeyValuePair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A lease to expire, unless it has been renewed since. */
export interface DueLease {
  readonly leaseId: LeaseId;
  readonly renewal: number;
}

/** A key as the leader saw it. It is deleted if it has existed since that revision, and is still due. */
export interface DueKey {
  readonly key: Uint8Array;
  readonly modRevision: number;
}

export type Operation =
  /** `leaseId` 0: no lease. `ttlMs` grants a lease for this key alone, and `leaseId` is 0. */
  | {
      readonly kind: "put";
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly leaseId: LeaseId;
      readonly ttlMs?: number;
      /** In milliseconds since 1970. Excludes `leaseId` and `ttlMs`. Since cluster version 7. */
      readonly expiresAt?: number | undefined;
      /** The key keeps its lease and expiry. Excludes the three above. Since cluster version 7. */
      readonly keepsExpiry?: true;
      readonly condition: Condition;
    }
  /**
   * Adds `by`, a safe integer, to the key's decimal value. `leaseId`, `ttlMs` and `expiresAt` are as in `put`, but apply
   * only if the key is created. Since cluster version 7.
   */
  | {
      readonly kind: "increment";
      readonly key: Uint8Array;
      readonly by: number;
      readonly leaseId: LeaseId;
      readonly ttlMs?: number;
      readonly expiresAt?: number | undefined;
      readonly condition: Condition;
    }
  | { readonly kind: "delete"; readonly key: Uint8Array; readonly condition: Condition }
  /** Atomic, in one revision. No key may appear twice. */
  | { readonly kind: "putAll"; readonly pairs: readonly KeyValuePair[] }
  /** All keys in the range, in one revision. Keys that changed after `modRevisionMax` stay: since cluster version 14. */
  | { readonly kind: "deleteRange"; readonly range: KeyRange; readonly modRevisionMax?: number | undefined }
  /** `now`, since cluster version 15, is the proposer's wall clock. It dates the items that reach the front of a line. */
  | { readonly kind: "txn"; readonly transaction: Transaction; readonly now?: number }
  /** Its result is never saved, so its command has no `idempotency`. Since cluster version 8. */
  | { readonly kind: "rangeTxn"; readonly transaction: RangeTransaction }
  /** Acknowledges and takes items of a work queue. Since cluster version 10. */
  | { readonly kind: "take"; readonly take: Take }
  /**
   * With `leaseId`, since cluster version 8, the lease gets that id, or a generated one for 0, and `ttlMs` may reach
   * `longLeaseTtlMsMax`.
   */
  | { readonly kind: "leaseGrant"; readonly ttlMs: number; readonly leaseId?: LeaseId }
  | { readonly kind: "leaseKeepAlive"; readonly leaseIds: readonly LeaseId[] }
  /** Revokes the lease and deletes its keys. */
  | { readonly kind: "leaseRevoke"; readonly leaseId: LeaseId }
  /** Like `leaseRevoke`, but proposed by the leader's store on expiry. Does nothing if `renewal` has changed. */
  | { readonly kind: "leaseExpire"; readonly leaseId: LeaseId; readonly renewal: number }
  /**
   * Like `leaseExpire` for each lease, in one revision. Leases beyond the limits of one command (`expiredKeysMax`)
   * remain. Since cluster version 3.
   */
  | { readonly kind: "leasesExpire"; readonly leases: readonly DueLease[] }
  /**
   * Deletes those of the keys that expire by `wallTime`, the leader's clock when it proposed this, in one revision.
   * Since cluster version 7.
   */
  | { readonly kind: "keysExpire"; readonly wallTime: number; readonly keys: readonly DueKey[] }
  /** Opens a write session. The id is random, so that no cluster issues it twice. */
  | { readonly kind: "sessionOpen"; readonly sessionId: Uint8Array }
  /** Changes cluster metadata: a token or a cache group. Since cluster version 4. */
  | ({ readonly kind: "metadata" } & MetadataChange)
  /** Makes the revisions before `revision` unreadable. */
  | { readonly kind: "compact"; readonly revision: number };

/** A command's position in its client's write session. */
export interface SessionPosition {
  /** The write's number, unique in the session, from 1. */
  readonly number: number;
  /**
   * The lowest number whose response the client still awaits. At most `number`, and less than `sessionNumbersMax` below
   * it.
   */
  readonly awaited: number;
}

/** Identifies a retried command as the same command. */
export interface Idempotency {
  /** The client's idempotency key, 1 to `idempotencyKeyBytesMax` bytes. With a `position`, the session id. */
  readonly key: Uint8Array;
  /** The hash of the request as the client sent it: `requestHashBytes` bytes. */
  readonly requestHash: Uint8Array;
  /** Present for writes in a write session. */
  readonly position?: SessionPosition;
}

/** The token that a write was sent with. */
export interface Principal {
  /** The token's name, 1 to `metadataNameBytesMax` bytes. */
  readonly token: Uint8Array;
  /** Its `MetadataItem.index`, which distinguishes it from a later token of the same name. */
  readonly index: number;
}

export interface Command {
  /**
   * The process that received the request: random, below 2^48. 0: proposed by a store, and no request waits for the
   * result.
   */
  readonly origin: number;
  /** Counts that process's requests, from 1. */
  readonly sequence: number;
  /** If present, the command runs only if that token exists and has permission. Since cluster version 4. */
  readonly principal?: Principal;
  /** If present, the command runs once however often it is in the log, and every copy gets the first result. */
  readonly idempotency?: Idempotency;
  readonly operation: Operation;
}

/** Such a command is short, but copies its values to the history. That could fill the last space of every node at once. */
export function deletesRange(operation: Operation | TransactionOperation): boolean {
  if (operation.kind === "txn")
    return operation.transaction.success.some(deletesRange) || operation.transaction.failure.some(deletesRange);
  if (operation.kind === "rangeTxn")
    return operationsIn(operation.transaction).some((each) => each.kind === "delete" && !isSingleKey(each.range));
  return operation.kind === "deleteRange";
}
