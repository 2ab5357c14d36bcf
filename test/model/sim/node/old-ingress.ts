/**
 * @module
 * The ingress of earlier releases has no gate. It rejects each write that the cluster version does not allow, so an old
 * log holds only the commands of its version.
 */

import { type IngressRequest, type RequestRejection, rejection } from "../../../../src/actors/ingress/request.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { comparesMax, operationsMax } from "../../../../src/kv/limits.ts";
import { leasesUsed } from "../../../../src/kv/permission.ts";
import { isWideLeaseId } from "../../../../src/kv/rows/lease-id.ts";
import { measureTransaction, type TransactionOperation, wholeRange } from "../../../../src/kv/transaction.ts";
import { clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import type { SimulatedProcess } from "./process.ts";

/** Null if the process passes the request on. */
export function oldIngressRejection(
  { raft, ingress }: SimulatedProcess,
  request: IngressRequest,
): RequestRejection | null {
  if (request.kind !== "write" || (raft.config.options.clusterVersionMin ?? 1) > 1) return null;
  const { operation, principal, idempotency } = request;
  const needed = Math.max(
    versionOf(operation),
    leasesUsed(operation).some(({ leaseId }) => isWideLeaseId(leaseId)) ? 8 : 1,
    idempotency?.position === undefined ? 1 : 3,
    principal === undefined ? 1 : 4,
  );
  if (clusterVersionOf(ingress.node.leadership.configuration) >= needed) return null;
  return rejection("TOO_STALE", `the write needs cluster version ${needed}`);
}

function versionOf(operation: Operation | TransactionOperation): number {
  switch (operation.kind) {
    case "txn": {
      const { operations, compares } = measureTransaction(operation.transaction);
      if (operations > operationsMax || compares > comparesMax) return 16;
      const { success, failure } = operation.transaction;
      return Math.max("now" in operation ? 15 : 1, ...[...success, ...failure].map(versionOf));
    }
    case "put":
      if ("track" in operation) return 16;
      if ("joinsLine" in operation) return 15;
      return operation.expiresAt !== undefined || "keepsExpiry" in operation ? 7 : 1;
    case "range":
      return operation.limit === wholeRange ? 14 : 1;
    case "deleteRange":
      return "modRevisionMax" in operation ? 14 : 1;
    case "take":
      return operation.take.rate === undefined ? 10 : 13;
    case "leaseGrant":
      return operation.leaseId === undefined ? 1 : 8;
    case "rangeTxn":
      return 8;
    case "increment":
    case "keysExpire":
      return 7;
    case "metadata":
      return 4;
    case "sessionOpen":
    case "leasesExpire":
      return 3;
    case "get":
    case "delete":
    case "putAll":
    case "leaseKeepAlive":
    case "leaseRevoke":
    case "leaseExpire":
    case "compact":
      return 1;
  }
}
