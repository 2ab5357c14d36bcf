/**
 * @module
 * The cluster versions whose entries, peer messages and snapshots this build reads. docs/reference/formats.md lists
 * them.
 */

import type { Command, Operation } from "../../kv/command.ts";
import { linesClusterVersion, queueOptionsClusterVersion } from "../../kv/limits.ts";
import { leasesUsed } from "../../kv/permission.ts";
import type { MetadataSpace } from "../../kv/rows/keys.ts";
import { isWideLeaseId } from "../../kv/rows/lease-id.ts";
import { type TransactionOperation, wholeRange, wholeRangeClusterVersion } from "../../kv/transaction.ts";

export { lastingTtlClusterVersion } from "../../kv/limits.ts";

/**
 * The highest supported cluster version. Version 1 is what release 0.1 reads. Version 2 adds peer records. Version 3
 * adds write sessions and commands that expire many leases. Version 4 adds cluster metadata and commands that name
 * their token. docs/reference/formats.md lists what later versions add.
 */
export const clusterVersionMax = 15;

/**
 * The first cluster version in which the log may hold each operation. A node stops on an operation that it does not
 * know.
 */
export const operationClusterVersions: Readonly<Record<Operation["kind"], number>> = {
  put: 1,
  delete: 1,
  putAll: 1,
  deleteRange: 1,
  txn: 1,
  leaseGrant: 1,
  leaseKeepAlive: 1,
  leaseRevoke: 1,
  leaseExpire: 1,
  compact: 1,
  sessionOpen: 3,
  leasesExpire: 3,
  metadata: 4,
  increment: 7,
  keysExpire: 7,
  rangeTxn: 8,
  take: 10,
};

/** Cache groups with `followCacheControl` or `passContentType`. An earlier release would silently ignore both. */
export const groupOptionsClusterVersion = 5;

/** Messages that nodes relay to each other, and never store. */
export const relayClusterVersion = 11;

/** Grants that name their lease id, and wide ids in any command. */
const chosenLeaseIdsClusterVersion = 8;

const pageDeletionClusterVersion = 14;

/** The cluster version that a metadata change needs. A null value is a deletion. */
export function metadataClusterVersion({
  space,
  value,
}: {
  readonly space: MetadataSpace;
  readonly value: Uint8Array | null;
}): number {
  if (space === "clientUrls") return 8;
  // Nodes write these documents with `JSON.stringify`, which adds no spaces and escapes every quote within a string.
  const hasGroupOptions =
    space === "caches" &&
    value !== null &&
    /"(?:followCacheControl|passContentType)":true/.test(new TextDecoder().decode(value));
  return hasGroupOptions ? groupOptionsClusterVersion : operationClusterVersions.metadata;
}

/** The cluster version that an operation needs, given its content. */
export function operationClusterVersion(operation: Operation): number {
  if (operation.kind === "txn" && (operation.now !== undefined || joinsLine(operation))) return linesClusterVersion;
  if (readsWholeRange(operation)) return wholeRangeClusterVersion;
  if (isPageDeletion(operation)) return pageDeletionClusterVersion;
  if (operation.kind === "take" && operation.take.rate !== undefined) return queueOptionsClusterVersion;
  if (usesChosenLeaseId(operation))
    return Math.max(chosenLeaseIdsClusterVersion, operationClusterVersions[operation.kind]);
  if (operation.kind === "put" && operation.keepsExpiry === true) return operationClusterVersions.increment;
  if (setsExpiry(operation)) return operationClusterVersions.keysExpire;
  return operation.kind === "metadata" ? metadataClusterVersion(operation) : operationClusterVersions[operation.kind];
}

export function isPageDeletion(operation: Operation): boolean {
  return operation.kind === "deleteRange" && operation.modRevisionMax !== undefined;
}

function usesChosenLeaseId(operation: Operation): boolean {
  if (operation.kind === "leaseGrant") return operation.leaseId !== undefined;
  return leasesUsed(operation).some(({ leaseId }) => isWideLeaseId(leaseId));
}

function joinsLine(operation: TransactionOperation): boolean {
  if (operation.kind !== "txn") return operation.kind === "put" && operation.joinsLine === true;
  return operation.transaction.success.some(joinsLine) || operation.transaction.failure.some(joinsLine);
}

function readsWholeRange(operation: Operation | TransactionOperation): boolean {
  if (operation.kind === "range") return operation.limit === wholeRange;
  if (operation.kind !== "txn") return false;
  return operation.transaction.success.some(readsWholeRange) || operation.transaction.failure.some(readsWholeRange);
}

function setsExpiry(operation: Operation | TransactionOperation): boolean {
  if (operation.kind === "put") return operation.expiresAt !== undefined;
  if (operation.kind !== "txn") return false;
  return operation.transaction.success.some(setsExpiry) || operation.transaction.failure.some(setsExpiry);
}

/** The cluster version that a command needs. Write numbers came with sessions, and tokens with metadata. */
export function commandClusterVersion({
  operation,
  principal,
  idempotency,
}: Omit<Command, "origin" | "sequence">): number {
  return Math.max(
    operationClusterVersion(operation),
    idempotency?.position === undefined ? 1 : operationClusterVersions.sessionOpen,
    principal === undefined ? 1 : operationClusterVersions.metadata,
  );
}
