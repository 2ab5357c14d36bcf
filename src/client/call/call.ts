/**
 * @module
 * What a call to the cluster is, and which of its failures allow to send it again.
 */

import type { BalsaError } from "../../base/errors/balsa-error.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import type { Exchange } from "../transport/exchange.ts";
import { clusterIdHeader, type KnownCluster } from "./known-cluster.ts";
import { freshKey, type Repetition, type WriteNames } from "./write-names.ts";

/** What every call of the client takes. */
export interface CallOptions {
  /**
   * Ends the call, which then throws the signal's reason. A write that is ended so may have been applied, or may be
   * yet.
   */
  readonly signal?: AbortSignal | undefined;
  /** Of the whole call, over however many nodes: 1 to 60 000. The client's own when not given. */
  readonly timeoutMs?: number | undefined;
}

export interface WriteOptions extends CallOptions {
  /**
   * Names this write. If any client sends it again under the same key within 10 minutes, it is applied once and answered
   * with its first outcome. 1 to 128 visible ASCII characters. Default: the client names the write itself.
   */
  readonly idempotencyKey?: string | undefined;
}

export interface Call extends CallOptions {
  readonly method: Exchange["method"];
  readonly path: string;
  readonly body?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the program may end while it is under way. Default false. */
  readonly background?: boolean | undefined;
  /** Whether it waits behind no other call of the client, since something is lost when it comes late. Default false. */
  readonly urgent?: boolean | undefined;
  /** Whether the node holds the request until something else has happened, as with `minRevision`. Default false. */
  readonly waits?: boolean | undefined;
  readonly repetition: Repetition;
  /** Names the write when its turn has come; it may be repeated as that says then. */
  readonly names?: WriteNames | undefined;
  /** Waited for before the call is sent, though not for all of its time. */
  readonly follows?: Promise<unknown> | undefined;
  /** The only cluster in which the call has a meaning. Once that is replaced, the call fails with `COMPACTED`. */
  readonly cluster?: KnownCluster | undefined;
  /** The revision that the node must have applied before it reads. */
  readonly minRevision?: number | undefined;
  /** Whether the node must also have applied the newest revision that the client has seen in the current cluster. */
  readonly isMonotonic?: boolean | undefined;
}

export const read: Repetition = { kind: "read" };
export const once: Repetition = { kind: "once" };
export const idempotent: Repetition = { kind: "idempotent" };

/** Failures that another node, or the same one a little later, may not have. */
const passing: ReadonlySet<ErrorCode> = new Set([
  "NO_LEADER",
  "OVERLOADED",
  "LEADERSHIP_LOST",
  "TOO_STALE",
  "SHUTTING_DOWN",
  "TIMEOUT",
  "UNREACHABLE",
  "CONNECTION_LOST",
] satisfies ErrorCode[]);

/** Whether another node, or the same one a little later, may serve what failed like this. */
export function isPassing({ code }: BalsaError): boolean {
  return passing.has(code);
}

/** Whether the same request may be sent again without a risk of applying it twice. */
export function mayRepeat({ kind }: Repetition, error: BalsaError): boolean {
  return isPassing(error) && (kind !== "once" || error.outcome === "not-applied");
}

/**
 * The next repetition, after a failure that allows one.
 *
 * The cluster has a bounded room for sessions, and another for keys. If it has none for what the client made up, a write of a
 * session goes on under a key, and one with a key without it: then it is sent once only. This needs that no earlier attempt
 * may have been applied.
 */
export function after(repetition: Repetition, error: BalsaError, inDoubt: boolean): Repetition {
  if (error.code !== "OVERLOADED" || inDoubt) return repetition;
  if (repetition.kind === "numbered") return freshKey();
  return repetition.kind === "keyed" && repetition.own ? once : repetition;
}

/** What a command itself was refused for: under its key, the same for each time that it was sent. */
const outcomesOfCommands: ReadonlySet<ErrorCode> = new Set([
  "PRECONDITION_FAILED",
  "LEASE_NOT_FOUND",
  "COMPACTED",
] satisfies ErrorCode[]);

/** Whether this refusal also settles an earlier attempt of which nothing is known. */
export function settles({ kind }: Repetition, error: BalsaError): boolean {
  return kind === "read" || ((kind === "keyed" || kind === "numbered") && outcomesOfCommands.has(error.code));
}

/**
 * The headers that name the revision and the cluster which an attempt relies on. With the id, another cluster rejects the
 * request at once: it neither waits for a foreign revision nor touches a lease that has the same id.
 */
export function expectationFields(call: Call, current: KnownCluster): Readonly<Record<string, string>> {
  const seen = call.isMonotonic === true ? current.revision : 0;
  const minRevision = Math.max(call.minRevision ?? 0, seen);
  const id = call.cluster?.id ?? (seen > 0 ? current.id : undefined);
  const fields: Record<string, string> = {};
  if (minRevision > 0) fields["balsa-min-revision"] = String(minRevision);
  if (id !== undefined) fields[clusterIdHeader] = id;
  return fields;
}

/** What tells the cluster which write it is. */
export function nameFields(repetition: Repetition): Readonly<Record<string, string>> {
  if (repetition.kind === "keyed") return { "idempotency-key": repetition.key };
  if (repetition.kind === "numbered") return { "balsa-session": repetition.session.placeOf(repetition.number) };
  return {};
}
