/**
 * @module
 * The audit log of etcd's API. As for HTTP, it has each administrative call, and denied calls up to a rate limit.
 */

import type { ErrorCode } from "../../base/errors/codes.ts";
import type { AuditWriter } from "../../server/service/auth/audit-writer.ts";
import type { EtcdError } from "../errors.ts";
import type { RpcBase } from "../rpc.ts";

/** The lines name HTTP's statuses, so that one search finds the denials of both ports. */
const denialStatuses: Partial<Record<ErrorCode, number>> = { UNAUTHENTICATED: 401, FORBIDDEN: 403 };

export interface AuditedCall extends Pick<RpcBase, "sender" | "audit" | "isDenialLogged"> {
  readonly path: string;
  /** The client's address. */
  readonly from: string;
}

/** Logs a call that has ended. `error` is undefined if it succeeded. */
export function auditCall(writer: AuditWriter, call: AuditedCall, error: EtcdError | undefined): void {
  if (error !== undefined && auditIfDenied(writer, call, error)) return;
  if (call.audit === undefined) return;
  const failure = error?.code === "CONNECTION_LOST" ? "lost its connection" : `failed: ${error?.message}`;
  writer.write(call.path, error === undefined ? "succeeded" : failure, {
    by: call.sender,
    from: call.from,
    ...call.audit,
  });
}

/** Returns whether the error is a denial. */
export function auditIfDenied(writer: AuditWriter, call: AuditedCall, error: EtcdError): boolean {
  const { path, sender, from, isDenialLogged = false } = call;
  const status = denialStatuses[error.code];
  if (status === undefined) return false;
  if (!isDenialLogged && writer.countDenial(status))
    writer.write(path, `was denied with ${status}`, { by: sender, from });
  return true;
}
