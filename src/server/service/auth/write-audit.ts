/**
 * @module
 * The audit log's lines for writes to audited prefixes: one for each request, once it has ended. They have no values,
 * and no error details, which could quote one.
 *
 * Batches, transactions, the etcd port and the app's own client count. `by` is empty without credentials, and `from` is
 * `local` for the node's own app. If a write changed nothing, its `revision` is an earlier write's.
 *
 * A transaction names the audited keys of the branch that ran. If only the other branch has any, the line names those,
 * with `not-applied`. A denied write gets this line in place of the usual one for a denial, and without its rate limit.
 * A malformed or unauthenticated request gets none.
 */

import type { RequestOutcome } from "../../../actors/ingress/request.ts";
import { type ErrorCode, errorKinds } from "../../../base/errors/codes.ts";
import { auditedWrite, type LogFields } from "../../../base/logger.ts";
import type { Operation } from "../../../kv/command.ts";
import type { Result } from "../../../kv/result.ts";
import type { KeyRange } from "../../../kv/rows/keys.ts";
import { overlap, rangeOfPrefix } from "../../../kv/transaction.ts";
import { errorOfResult } from "../errors.ts";
import type { ServiceRequest } from "../request.ts";
import type { AuditOutput } from "./audit-writer.ts";
import { formatAuditedRange, writtenRanges } from "./audited-keys.ts";

/** Covers each key of a transaction that `balsa apply` sends. */
const namesMax = 128;

interface PendingWrite {
  readonly operation: Operation;
  /** Those of its keys and ranges that are audited. */
  readonly ranges: readonly KeyRange[];
  /** Read at the start: a closed socket no longer has its address. */
  readonly from: string;
}

/** Each method but `start` does nothing unless the request is an audited write that has no line yet. */
export class WriteAudit {
  readonly #output: AuditOutput;
  readonly #audited: readonly KeyRange[];
  readonly #pending = new WeakMap<ServiceRequest, PendingWrite>();

  constructor(output: AuditOutput, prefixes: readonly string[]) {
    this.#output = output;
    this.#audited = prefixes.map((prefix) => rangeOfPrefix(Buffer.from(prefix)));
  }

  /** Call it before the write can fail. A later call replaces the operation. */
  start(request: ServiceRequest, operation: Operation): void {
    const ranges = this.#auditedOf(writtenRanges(operation));
    if (ranges.length === 0) return;
    const { connection } = request;
    const address = "remoteAddress" in connection ? connection.remoteAddress : undefined;
    this.#pending.set(request, { operation, ranges, from: typeof address === "string" ? address : "" });
  }

  /** Also takes the outcomes of the reads that precede a write. */
  onOutcome(request: ServiceRequest, outcome: RequestOutcome): void {
    // The leader receives a redirected write, and logs it.
    if (outcome.kind === "redirect") this.#pending.delete(request);
    else if (outcome.kind === "refused") this.onError(request, outcome.code);
    else if (outcome.kind === "applied") this.#onResult(request, outcome.revision, outcome.result);
  }

  onError(request: ServiceRequest, code: ErrorCode): void {
    const write = this.#pending.get(request);
    if (write === undefined) return;
    const { status, outcome } = errorKinds[code];
    const isDenied = status === 401 || status === 403;
    if (isDenied) request.isDenialLogged = true;
    const failure = outcome === "unknown" ? `has an unknown outcome after ${code}` : `was rejected with ${code}`;
    this.#end(request, write, isDenied ? `was denied with ${status}` : failure, { outcome, code });
  }

  #onResult(request: ServiceRequest, revision: number, result: Result): void {
    const write = this.#pending.get(request);
    if (write === undefined) return;
    if (!writeResults.has(result.kind)) return this.onError(request, errorOfResult(result, false)[0]);
    const ranges = this.#auditedOf(writtenRanges(write.operation, result));
    if (ranges.length === 0)
      return this.#end(request, write, "was skipped by its compares", { outcome: "not-applied" });
    const deleted = result.kind === "deleted" && { deleted: result.deleted };
    this.#end(request, { ...write, ranges }, "was applied", { outcome: "applied", revision, ...deleted });
  }

  #auditedOf(ranges: readonly KeyRange[]): readonly KeyRange[] {
    return ranges.filter((range) => this.#audited.some((audited) => overlap(range, audited)));
  }

  #end(request: ServiceRequest, { ranges, from }: PendingWrite, ending: string, fields: LogFields): void {
    this.#pending.delete(request);
    const names = new Set<string>();
    let moreKeys = 0;
    for (const range of ranges) {
      if (names.size < namesMax) names.add(formatAuditedRange(range));
      else moreKeys += 1;
    }
    const keys = { keys: `[${[...names].join()}]`, ...(moreKeys > 0 && { moreKeys }) };
    this.#output.audit(`${auditedWrite} ${ending}`, { by: request.sender, from, ...fields, ...keys });
  }
}

/** Any other result of a write to keys is a rejection. */
const writeResults: ReadonlySet<Result["kind"]> = new Set([
  "put",
  "incremented",
  "deleted",
  "putAll",
  "txn",
  "rangeTxn",
  "taken",
]);
