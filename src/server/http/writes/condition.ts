/**
 * @module
 * Turns the condition of a PUT or DELETE (RFC 9110, section 13.1) into a command's condition.
 */

import type { IncomingHttpHeaders } from "node:http";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Condition, Operation } from "../../../kv/command.ts";
import { comparesMax } from "../../../kv/limits.ts";
import type { Result } from "../../../kv/result.ts";
import { successorOf } from "../../../kv/rows/keys.ts";
import type { Compare, TransactionOperation } from "../../../kv/transaction.ts";
import { isAnyTag, revisionsIn } from "../keys/entity-tag.ts";

/** A command's condition has at most one revision; several need a transaction. */
export type WriteCondition = Condition | { readonly kind: "modRevisions"; readonly revisions: readonly number[] };

/** Throws BAD_REQUEST. */
export function parseWriteCondition(headers: IncomingHttpHeaders, method: "PUT" | "DELETE"): WriteCondition {
  const ifMatch = headers["if-match"];
  const ifNoneMatch = headers["if-none-match"];
  if (ifMatch === undefined && ifNoneMatch === undefined) return noCondition;
  if (ifNoneMatch === undefined) return parseIfMatch(ifMatch ?? "");
  if (ifMatch !== undefined) throw new BalsaError("BAD_REQUEST", "If-Match and If-None-Match exclude each other");
  if (method === "DELETE") throw new BalsaError("BAD_REQUEST", "If-None-Match is not supported on DELETE");
  if (!isAnyTag(ifNoneMatch)) throw new BalsaError("BAD_REQUEST", "on a write If-None-Match takes only *");
  return { kind: "absent" };
}

const noCondition: Condition = { kind: "none" };
/** No key was ever changed at revision 0. */
const neverHolds: Condition = { kind: "modRevision", revision: 0 };

function parseIfMatch(text: string): WriteCondition {
  if (isAnyTag(text)) return { kind: "present" };
  const revisions = revisionsIn(text);
  const [revision] = revisions;
  if (revision === undefined) return neverHolds;
  if (revisions.length === 1) return { kind: "modRevision", revision };
  if (revisions.length <= comparesMax) return { kind: "modRevisions", revisions };
  throw new BalsaError("BAD_REQUEST", `If-Match names more than ${comparesMax} revisions`);
}

type KeyChange = Extract<TransactionOperation, { kind: "put" | "delete" }>;

/** An operation that makes the change only if the key's `modRevision` is one of `revisions` when it is executed. */
export function whenAtOneOf(revisions: readonly number[], change: KeyChange): Operation {
  const { key } = change;
  const compares = revisions.map((operand): Compare => ({ key, target: "modRevision", operator: "!=", operand }));
  const present = { from: key, to: successorOf(key) };
  // A transaction can only AND its compares. The key is at one of the revisions if not all of them differ.
  return {
    kind: "txn",
    transaction: {
      compares,
      success: [{ kind: "range", range: present, order: "asc", limit: 1, values: false }],
      failure: [change],
    },
  };
}

/** The result of a change to one key, unwrapped if it ran in a `whenAtOneOf` transaction. */
export function resultOfChange(result: Result): Result {
  if (result.kind !== "txn") return result;
  const [only] = result.results ?? [];
  switch (only?.kind) {
    case "put":
      return { kind: "put", modRevision: only.modRevision, ...(only.leaseId === 0 ? null : { leaseId: only.leaseId }) };
    case "delete":
      return { kind: "deleted", deleted: only.deleted };
    case "range":
      return { kind: "conditionFailed", modRevision: only.items[0]?.modRevision ?? 0 };
    case "get":
    case "txn":
    case undefined:
      return result;
  }
}
