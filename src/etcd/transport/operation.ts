/**
 * @module
 * A request to the service, on behalf of a call. A stream makes many, each with its own ticket, timeout and errors.
 */

import type { Socket } from "node:net";
import type { Milestones, Ticket } from "../../actors/ingress/request.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import type { Call } from "../../server/service/auth/access.ts";
import type { ServiceRequest } from "../../server/service/request.ts";
import type { Service } from "../../server/service/service.ts";
import { EtcdError, etcdError, fromServiceError } from "../errors.ts";

export abstract class EtcdRequest implements ServiceRequest {
  readonly startedAtMs: number;
  readonly connection: Socket;
  readonly authorization: string | undefined;
  sender = "";
  isDenialLogged = false;
  closing = false;
  ticket: Ticket | undefined = undefined;
  milestones: Milestones | null = null;
  /** By the service's monotonic clock. */
  deadlineMs: number = Number.POSITIVE_INFINITY;
  /** The time before the handler started, which does not count towards the node's own timeout. */
  protected queuedMs = 0;
  protected readonly service: Service;
  abstract readonly isOpen: boolean;

  constructor(service: Service, connection: Socket, authorization: string | undefined) {
    this.service = service;
    this.startedAtMs = service.clock.monotonic();
    this.connection = connection;
    this.authorization = authorization;
  }

  /** As in etcd, a deadline can only shorten the node's own timeout. */
  timeoutMs(defaultMs: number): number {
    return Math.max(1, Math.ceil(Math.min(this.queuedMs + defaultMs, this.deadlineMs - this.startedAtMs)));
  }

  minRevision(): number {
    return 0;
  }

  sendError(code: ErrorCode, detail: string, _revision?: number, thrown?: Error): void {
    if (thrown instanceof EtcdError) return this.onError(thrown);
    const isLate = code === "TIMEOUT" && this.service.clock.monotonic() >= this.deadlineMs;
    this.onError(isLate ? deadlineExceeded() : fromServiceError(code, detail, this.authorization !== undefined));
  }

  redirect(): void {
    this.onError(etcdError("notLeader"));
  }

  abort(): void {
    this.onError(etcdError("invalidAuthToken", "UNAUTHENTICATED"));
  }

  fail(error: unknown): void {
    this.service.fail(this, error);
  }

  /** Calls `onCall` at once or later, unless the request fails. Never throws. */
  authenticate(onCall: (call: Call<this>) => void): void {
    try {
      this.service.assertOpen();
      const call = this.service.auth.authenticate(this);
      if (call === undefined) this.service.auth.authenticateLater(this, onCall);
      else onCall(call);
    } catch (error) {
      this.fail(error);
    }
  }

  protected abstract onError(error: EtcdError): void;
}

export function deadlineExceeded(): EtcdError {
  return new EtcdError("deadlineExceeded", "context deadline exceeded", "TIMEOUT");
}

/**
 * Its call keeps no list of operations, because nothing tells when one is done. After the call has ended, a pending
 * operation runs to its outcome or its timeout, and its errors are dropped.
 */
export class EtcdOperation extends EtcdRequest {
  readonly #call: EtcdRequest;
  readonly #onError: (error: EtcdError) => void;

  constructor(
    service: Service,
    call: EtcdRequest,
    authorization: string | undefined,
    onError: (error: EtcdError) => void,
  ) {
    super(service, call.connection, authorization);
    this.deadlineMs = call.deadlineMs;
    this.#call = call;
    this.#onError = onError;
  }

  get isOpen(): boolean {
    return this.#call.isOpen;
  }

  protected onError(error: EtcdError): void {
    if (!this.isOpen) return;
    try {
      this.#onError(error);
    } catch (thrown) {
      this.#call.fail(thrown);
    }
  }
}
