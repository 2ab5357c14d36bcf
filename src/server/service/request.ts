/**
 * @module
 * What the service needs from a protocol's request: its credentials, its limits, and the ways to end it without a result.
 */

import type { Milestones, Ticket } from "../../actors/ingress/request.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";

/** A protocol implements this once. The service passes the same object to the callback that encodes the result. */
export interface ServiceRequest {
  /** When the request arrived, by the service's monotonic clock. Its timeout counts from here. */
  readonly startedAtMs: number;
  /** Identifies the connection. If it is a TLS socket, its client certificate can authenticate a node. */
  readonly connection: object;
  /** The token, in the form of an `Authorization` header. */
  readonly authorization: string | undefined;
  /** Whether the client still waits for a response. */
  readonly isOpen: boolean;

  /** Set by the service: the authenticated client, for the audit log. Empty if unknown. */
  sender: string;
  /** Set by the service: the audit log has this request's denial already, so the protocol adds no line. */
  isDenialLogged?: boolean | undefined;
  /** Set by the service when the node stops or fails: the connection should close after this response. */
  closing: boolean;
  /** Set by the service: the ticket of the last submission to the ingress actor. */
  ticket: Ticket | undefined;
  /** Set by the service: the timings of the last submission, once it has an outcome. */
  milestones: Milestones | null;

  /** The timeout that the client set, or `defaultMs`. May throw BAD_REQUEST. */
  timeoutMs(defaultMs: number): number;
  /** The lowest revision that a read must reflect; 0 for any. May throw BAD_REQUEST. */
  minRevision(): number;
  /** `revision` is the store's, if its state caused the error. `thrown` lets a protocol recognize its own errors. */
  sendError(code: ErrorCode, detail: string, revision?: number, thrown?: Error): void;
  /** Sends the client to the leader. Called only for an operation with the option `redirect`. */
  redirect(httpAddr: string): void;
  /** Ends a streaming response at once, because its credentials are no longer valid. */
  abort(): void;
}
