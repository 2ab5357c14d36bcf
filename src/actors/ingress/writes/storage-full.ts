/**
 * @module
 * Which writes are rejected while disks are nearly full, and the error detail and alarm for that.
 */

import { unreachable } from "../../../base/errors/assert.ts";
import { seeSymptom } from "../../../base/errors/symptoms.ts";
import { deletesRange, type Operation } from "../../../kv/command.ts";
import { operationsIn } from "../../../kv/ranges/transaction.ts";
import type { TransactionOperation } from "../../../kv/transaction.ts";
import { quorumReached } from "../../../raft/members/quorum.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { LeadershipChanged, SpaceChanged } from "../../protocol/ingress-raft.ts";
import type { Alarm } from "../../protocol/status.ts";
import { onlyCoordinates } from "./coordination.ts";

type Leadership = Pick<LeadershipChanged, "leaderId" | "configuration">;

/** Whether the operation gets `STORAGE_FULL`. */
export function lacksSpace(operation: Operation, space: SpaceChanged, leadership: Leadership): boolean {
  if (!space.refusing) return false;
  if (!addsData(operation)) return deletesRange(operation) && needsFullFollower(space, leadership);
  return isFull(space, leadership.leaderId) || needsFullFollower(space, leadership) || !onlyCoordinates(operation);
}

/** Whether the node is below its floor of free space. */
function isFull({ short }: SpaceChanged, node: NodeId | null): boolean {
  return short.some(({ id, freeSpace }) => id === node && freeSpace === "none");
}

/** Whether the leader and the followers above their floor are no quorum. */
function needsFullFollower(space: SpaceChanged, { leaderId, configuration }: Leadership): boolean {
  return quorumReached(configuration, (voter) => (voter !== leaderId && isFull(space, voter) ? 0 : 1)) === 0;
}

/** Whether the operation may increase the stored data. Deletions, compactions and keep-alives stay allowed. */
export function addsData(operation: Operation | TransactionOperation): boolean {
  switch (operation.kind) {
    case "put":
    case "increment":
    case "putAll":
    case "leaseGrant":
    case "sessionOpen":
      return true;
    case "metadata":
      // An operator who has lost all tokens needs a new one to delete anything. `metadataBytesMax` bounds their size.
      return operation.value !== null && operation.space !== "tokens";
    case "txn":
      // The branch is only known when the transaction is applied.
      return operation.transaction.success.some(addsData) || operation.transaction.failure.some(addsData);
    case "rangeTxn":
      return operationsIn(operation.transaction).some(({ kind }) => kind === "put");
    // A take moves keys within a queue, and draining one frees space.
    case "take":
    case "get":
    case "range":
    case "delete":
    case "deleteRange":
    case "leaseKeepAlive":
    case "leaseRevoke":
    case "leaseExpire":
    case "leasesExpire":
    case "keysExpire":
    case "compact":
      return false;
    default:
      return unreachable(operation);
  }
}

export function storageFullDetail({ short }: SpaceChanged): string {
  const members = short.map(({ id }) => id).join(", ");
  return `the disks of these members are nearly full: ${members}. ${seeSymptom.storageFull}`;
}

/** For `GET /status`: one alarm for all members that are short of space. */
export function spaceAlarms(space: SpaceChanged): readonly (Alarm & { readonly refusing: boolean })[] {
  const { short, refusing } = space;
  if (short.length === 0) return [];
  const stopped = short.filter(({ freeSpace }) => freeSpace === "none").map(({ id }) => id);
  const parts = [
    storageFullDetail(space),
    refusing ? "new data is rejected" : "the others are a quorum and accept new data",
    ...(stopped.length === 0 ? [] : [`without space for more entries: ${stopped.join(", ")}`]),
  ];
  return [{ kind: "storage-full", nodes: short.map(({ id }) => id), refusing, detail: parts.join("; ") }];
}
