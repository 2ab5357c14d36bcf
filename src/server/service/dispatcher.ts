/**
 * @module
 * Submits calls to the ingress actor and delivers their outcomes: writes, read barriers, cancellation and shutdown.
 * It is internal to the service. Protocols never get it.
 */

import { type IngressRequest, type Milestones, type RequestOutcome, Ticket } from "../../actors/ingress/request.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Idempotency, Operation } from "../../kv/command.ts";
import type { Result } from "../../kv/result.ts";
import type { Call } from "./auth/access.ts";
import { principalOf, scopedTo } from "./auth/token-table.ts";
import { WriteAudit } from "./auth/write-audit.ts";
import type { Backend } from "./backend.ts";
import { StateError } from "./errors.ts";
import { tooStale } from "./freshness.ts";
import { MemoryGate } from "./memory-gate.ts";
import type { ServiceOptions } from "./options.ts";
import { DueKeys } from "./ranges/due-keys.ts";
import { OverdueGate } from "./ranges/overdue-gate.ts";
import type { ServiceRequest } from "./request.ts";

/** Receives an outcome that is neither an error nor a redirect. May throw a BalsaError, which is sent to the client. */
type OnOutcome<Request extends ServiceRequest, Argument> = (
  request: Request,
  outcome: RequestOutcome,
  argument: Argument,
) => void;

/** Receives the result of a write. If it changed nothing, `errorOfResult` has the error. May throw a BalsaError. */
export type OnApplied<Request> = (request: Request, revision: number, result: Result) => void;

export interface DispatchOptions {
  /** Whether a follower redirects the client to the leader, instead of forwarding the write. */
  readonly redirect: boolean;
  /** Undefined if a repeated request is executed again. */
  readonly idempotency: Idempotency | undefined;
}

export const plainWrite: DispatchOptions = { redirect: false, idempotency: undefined };

interface Waiter {
  readonly request: ServiceRequest;
  deliver(outcome: RequestOutcome): void;
}

/** A handler with its argument, so that a request needs no closure. Not a literal: see `IdMap`. */
class HandlerCall<Request extends ServiceRequest, Argument> implements Waiter {
  readonly request: Request;
  readonly #onOutcome: OnOutcome<Request, Argument>;
  readonly #argument: Argument;

  constructor(request: Request, onOutcome: OnOutcome<Request, Argument>, argument: Argument) {
    this.request = request;
    this.#onOutcome = onOutcome;
    this.#argument = argument;
  }

  deliver(outcome: RequestOutcome): void {
    this.#onOutcome(this.request, outcome, this.#argument);
  }
}

/** Routes an outcome to its request. */
class CallTicket extends Ticket {
  /** Cleared on delivery or cancellation: the actor may keep the ticket, but must not retain the request body. */
  waiter: Waiter | undefined;
  readonly #dispatcher: Dispatcher;

  constructor(dispatcher: Dispatcher, waiter: Waiter) {
    super();
    this.#dispatcher = dispatcher;
    this.waiter = waiter;
  }

  override onOutcome(outcome: RequestOutcome, milestones: Milestones | null): void {
    this.#dispatcher.deliver(this, outcome, milestones);
  }
}

/** The ticket of a request that the node itself makes. */
export class CallbackTicket extends Ticket {
  readonly #callback: (outcome: RequestOutcome) => void;

  constructor(callback: (outcome: RequestOutcome) => void) {
    super();
    this.#callback = callback;
  }

  override onOutcome(outcome: RequestOutcome): void {
    this.#callback(outcome);
  }
}

export const linearizableRead: IngressRequest = { kind: "read", stale: false, minRevision: 0, redirect: false };

export class Dispatcher {
  readonly backend: Backend;
  readonly options: ServiceOptions;
  /** Undefined without audited prefixes. */
  readonly audit: WriteAudit | undefined;
  readonly dueKeys: DueKeys = new DueKeys();
  readonly #gate: MemoryGate | undefined;
  readonly #overdueGate: OverdueGate;
  #waiting = 0;
  #stopping = false;

  constructor(backend: Backend, options: ServiceOptions) {
    this.backend = backend;
    this.options = options;
    this.#overdueGate = new OverdueGate(backend, this.dueKeys, options.clock);
    const { auditPrefixes = [] } = options;
    if (auditPrefixes.length > 0) this.audit = new WriteAudit(backend, auditPrefixes);
    if (options.commandMemoryMax !== undefined) this.#gate = new MemoryGate(backend, options.commandMemoryMax, options);
  }

  /** The number of requests that wait for the backend. */
  get waiting(): number {
    return this.#waiting + (this.#gate?.waiting ?? 0) + this.#overdueGate.waiting;
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  stop(): void {
    this.#stopping = true;
  }

  /** Throws SHUTTING_DOWN once the node accepts no new requests. */
  assertOpen(): void {
    if (this.#stopping) throw new BalsaError("SHUTTING_DOWN", "this node is shutting down");
  }

  /** The call's own timeout, or the node's default. */
  timeoutMsOf({ request }: Call): number {
    return request.timeoutMs(this.options.defaultTimeoutMs);
  }

  /** The caller has authorized the call. `onOutcome` is called at most once, and never before this returns. */
  submit<Request extends ServiceRequest, Argument>(
    { request }: Call<Request>,
    submission: IngressRequest,
    timeoutMs: number,
    onOutcome: OnOutcome<Request, Argument>,
    argument: Argument,
  ): void {
    this.assertOpen();
    request.ticket = new CallTicket(this, new HandlerCall(request, onOutcome, argument));
    this.#waiting += 1;
    this.backend.submit(request.ticket, submission, request.startedAtMs + timeoutMs);
  }

  /** Calls `onReadable` once this node's state is as recent as `barrier` requires. It must authorize again. */
  wait(call: Call, barrier: IngressRequest, timeoutMs: number, onReadable: () => void): void {
    this.submit(call, barrier, timeoutMs, deliverReadable, onReadable);
  }

  /** Authorizes and proposes an operation. With a token, the state machine authorizes it again when it is applied. */
  write<Request extends ServiceRequest>(
    call: Call<Request>,
    operation: Operation,
    { redirect, idempotency }: DispatchOptions,
    onApplied: OnApplied<Request>,
  ): void {
    this.audit?.start(call.request, operation);
    const write = authorizedWrite(call, operation, redirect);
    const submission = idempotency === undefined ? write : { idempotency: scopedTo(call.grant, idempotency), ...write };
    const timeoutMs = this.timeoutMsOf(call);
    if (!this.#gate?.delays(operation)) return this.#submitWrite(call, submission, timeoutMs, onApplied);
    const { request } = call;
    // The timeout starts again after a measurement, or a slow node could never delete a large range.
    const extendedMs = (): number => this.options.clock.monotonic() - request.startedAtMs + timeoutMs;
    const propose = (wasMeasured: boolean): void =>
      this.#submitWrite(call, submission, wasMeasured ? extendedMs() : timeoutMs, onApplied);
    const gated = { operation, request, propose, fail: (error: unknown) => this.fail(request, error) };
    // An earlier attempt may have deleted the range. So a rejection counts only once this node has caught up.
    const recheck = (error: unknown): void => {
      if (!(error instanceof BalsaError) || this.#stopping) return gated.fail(error);
      this.wait(call, linearizableRead, extendedMs(), () => this.#gate?.add(gated));
    };
    this.#gate.add(idempotency === undefined ? gated : { ...gated, fail: recheck });
  }

  #submitWrite<Request extends ServiceRequest>(
    call: Call<Request>,
    write: IngressRequest & { kind: "write" },
    timeoutMs: number,
    onApplied: OnApplied<Request>,
  ): void {
    const { operation } = write;
    if (!this.#overdueGate.delays(operation)) return this.submit(call, write, timeoutMs, deliverApplied, onApplied);
    const { request } = call;
    this.#overdueGate.add({
      operation,
      request,
      confirmLeader: () =>
        new Promise((resolve) => {
          const ticket = new CallbackTicket(({ kind }) => resolve(kind === "readable"));
          this.backend.submit(ticket, linearizableRead, request.startedAtMs + timeoutMs);
        }),
      propose: (fields) => this.submit(call, { ...write, ...fields }, timeoutMs, deliverApplied, onApplied),
      fail: (error) => this.fail(request, error),
    });
  }

  /** Like `write`, but the outcome is ignored. */
  propose(call: Call, operation: Operation): void {
    const deadlineMs = this.options.clock.monotonic() + this.options.defaultTimeoutMs;
    this.backend.submit(new Ticket(), authorizedWrite(call, operation, false), deadlineMs);
  }

  /** Does nothing if the request was cancelled. */
  deliver(ticket: CallTicket, outcome: RequestOutcome, milestones: Milestones | null): void {
    const waiter = this.#detach(ticket);
    if (waiter === undefined) return;
    const { request } = waiter;
    request.milestones = milestones;
    request.closing ||= this.#stopping;
    try {
      this.audit?.onOutcome(request, outcome);
      if (outcome.kind === "redirect") return request.redirect(outcome.httpAddr);
      if (outcome.kind === "refused") {
        if (outcome.code === "TOO_STALE") throw tooStale(this.backend, outcome.detail);
        return request.sendError(outcome.code, outcome.detail);
      }
      waiter.deliver(outcome);
    } catch (error) {
      this.fail(request, error);
    }
  }

  cancel(request: ServiceRequest): void {
    const { ticket } = request;
    this.audit?.onError(request, "CONNECTION_LOST");
    if (ticket instanceof CallTicket && this.#detach(ticket) !== undefined) this.backend.cancel(ticket);
  }

  #detach(ticket: CallTicket): Waiter | undefined {
    const { waiter } = ticket;
    if (waiter !== undefined) this.#waiting -= 1;
    ticket.waiter = undefined;
    return waiter;
  }

  /** Sends a BalsaError to the client. Any other error is a failure of this node, and stops it. */
  fail(request: ServiceRequest, error: unknown): void {
    this.audit?.onError(request, error instanceof BalsaError ? error.code : "INTERNAL");
    if (error instanceof StateError) return request.sendError(error.code, error.message, error.revision);
    if (error instanceof BalsaError) return request.sendError(error.code, error.message, undefined, error);
    request.closing = true;
    request.sendError("INTERNAL", "the node failed; its log says why");
    this.backend.fail(error);
  }
}

function authorizedWrite(call: Call, operation: Operation, redirect: boolean): IngressRequest & { kind: "write" } {
  call.authorize({ kind: "operation", operation });
  if (call.grant === undefined) return { kind: "write", operation, redirect };
  return { kind: "write", operation, redirect, principal: principalOf(call.grant) };
}

function deliverReadable(_: ServiceRequest, outcome: RequestOutcome, onReadable: () => void): void {
  if (outcome.kind === "readable") onReadable();
}

export function deliverApplied<Request>(
  request: Request,
  outcome: RequestOutcome,
  onApplied: OnApplied<Request>,
): void {
  if (outcome.kind === "applied") onApplied(request, outcome.revision, outcome.result);
}
