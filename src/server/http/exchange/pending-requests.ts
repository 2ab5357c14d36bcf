/**
 * @module
 * What handlers share: reading a body, asking the node behind, and refusing. Each kind of request brings what answers it.
 */

import type { IngressRequest, Milestones, Outcome } from "../../../actors/ingress/request.ts";
import { Ticket } from "../../../actors/ingress/ticket.ts";
import { ByteBudget } from "../../../base/async/byte-budget.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { Access } from "../../service/auth/access.ts";
import type { Backend } from "../../service/backend.ts";
import { tooStale } from "../../service/freshness.ts";
import { StateRefusal } from "../../service/state-refusal.ts";
import { type Scheme, Schemes } from "../guard/schemes.ts";
import { announcesMore, drain, readBody, requireIdentity, tooLarge } from "./body.ts";
import type { Exchange } from "./exchange.ts";
import { parseTimeoutMs } from "./header.ts";
import type { HttpOptions } from "./options.ts";

/** Answers the requests of its kind once it is known what became of them. May throw a BalsaError instead. */
export interface Answerer {
  answer(exchange: Exchange, outcome: Outcome): void;
}

/** Leads an outcome back to the exchange that has asked. */
export class ExchangeTicket extends Ticket {
  /** Both are undefined once it waits no more: a holder may keep the ticket for longer, but not the request's body. */
  exchange: Exchange | undefined;
  answerer: Answerer | undefined;
  readonly #requests: PendingRequests;

  constructor(requests: PendingRequests, exchange: Exchange, answerer: Answerer) {
    super();
    this.#requests = requests;
    this.exchange = exchange;
    this.answerer = answerer;
  }

  override onOutcome(outcome: Outcome, milestones: Milestones | null): void {
    this.#requests.answer(this, outcome, milestones);
  }
}

export class PendingRequests {
  readonly backend: Backend;
  readonly options: HttpOptions;
  readonly access: Access;
  /** Bodies of requests that are not answered yet. */
  readonly #bodies: ByteBudget;
  readonly #schemes = new Schemes();
  #waiting = 0;
  #stopping = false;

  constructor(backend: Backend, options: HttpOptions) {
    this.backend = backend;
    this.options = options;
    this.access = new Access(backend, options, (exchange, onCaughtUp) =>
      this.catchUp(exchange, parseTimeoutMs(exchange.request.headers, options.defaultTimeoutMs), onCaughtUp),
    );
    this.#bodies = new ByteBudget(options.bodiesBytesMax);
  }

  /** Requests that wait for the node behind. */
  get waiting(): number {
    return this.#waiting;
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  stop(): void {
    this.#stopping = true;
  }

  /** Throws SHUTTING_DOWN once the node takes nothing new. */
  assertOpen(): void {
    if (this.#stopping) throw new BalsaError("SHUTTING_DOWN", "this node is shutting down");
  }

  /** Asks the node; `answerer` is told the outcome. */
  submit(exchange: Exchange, answerer: Answerer, request: IngressRequest, timeoutMs: number): void {
    this.assertOpen();
    this.access.requireNode(exchange);
    exchange.receiving = false;
    exchange.ticket = new ExchangeTicket(this, exchange, answerer);
    this.#waiting += 1;
    this.backend.submit(exchange.ticket, request, exchange.startedAtMs + timeoutMs);
  }

  /** A write whose outcome nobody waits for. */
  propose(request: Extract<IngressRequest, { readonly kind: "write" }>): void {
    this.backend.submit(new Ticket(), request, performance.now() + this.options.defaultTimeoutMs);
  }

  /** Goes on once this node has applied everything that was answered anywhere before now. */
  catchUp(exchange: Exchange, timeoutMs: number, onCaughtUp: () => void): void {
    const answer = (_: Exchange, outcome: Outcome): void => {
      if (outcome.kind === "readable") onCaughtUp();
    };
    this.submit(exchange, { answer }, { kind: "read", stale: false, minRevision: 0, redirect: false }, timeoutMs);
  }

  /** Reads the body, then goes on with it. Called once nothing but the body can be wrong with the request itself. */
  receive(exchange: Exchange, bytesMax: number, onBody: (body: Uint8Array) => void): void {
    const { request } = exchange;
    this.assertOpen();
    requireIdentity(request);
    if (announcesMore(request, bytesMax)) {
      drain(request);
      throw tooLarge(bytesMax);
    }
    const goOn = (body: Uint8Array, release: () => void): void => {
      if (exchange.answered) return release();
      exchange.releaseBody = release;
      exchange.receivedAtMs = performance.now();
      try {
        onBody(body);
      } catch (error) {
        this.fail(exchange, error);
      }
    };
    exchange.receiving = true;
    exchange.inviteBody();
    readBody(request, bytesMax, this.#bodies, goOn, (code, detail) => exchange.refuse(code, detail));
  }

  /** Hands a waiting request its answer; nothing when its client is gone. */
  answer(ticket: ExchangeTicket, outcome: Outcome, milestones: Milestones | null): void {
    const { exchange, answerer } = ticket;
    if (exchange === undefined || answerer === undefined) return;
    this.#detach(ticket);
    exchange.milestones = milestones;
    exchange.closing ||= this.#stopping;
    try {
      this.#render(exchange, answerer, outcome);
    } catch (error) {
      this.fail(exchange, error);
    }
  }

  /** The client is gone, or has been answered otherwise. */
  abandon(exchange: Exchange): void {
    exchange.answered = true;
    exchange.releaseBody?.();
    const { ticket } = exchange;
    if (ticket?.exchange === undefined) return;
    this.#detach(ticket);
    this.backend.cancel(ticket);
  }

  #detach(ticket: ExchangeTicket): void {
    ticket.exchange = undefined;
    ticket.answerer = undefined;
    this.#waiting -= 1;
  }

  /** Answers with the error: a refusal as it says, anything else as the failure of this node. */
  fail(exchange: Exchange, error: unknown): void {
    if (error instanceof StateRefusal)
      return exchange.refuse(error.code, error.message, ["Balsa-Revision", String(error.revision)]);
    if (error instanceof BalsaError) return exchange.refuse(error.code, error.message);
    exchange.closing = true;
    exchange.refuse("INTERNAL", "the node failed; its log says why");
    this.backend.fail(error);
  }

  #render(exchange: Exchange, answerer: Answerer, outcome: Outcome): void {
    if (outcome.kind === "refused") {
      if (outcome.code === "TOO_STALE") throw tooStale(this.backend, outcome.detail);
      return exchange.refuse(outcome.code, outcome.detail);
    }
    if (outcome.kind === "redirect") return this.#redirect(exchange, outcome.httpAddr);
    if (outcome.kind === "readable") this.access.requireNode(exchange);
    answerer.answer(exchange, outcome);
  }

  #redirect(exchange: Exchange, httpAddr: string): void {
    const { socket, url = "/" } = exchange.request;
    const sendOn = (scheme: Scheme): void => exchange.send(307, ["Location", `${scheme}://${httpAddr}${url}`], "");
    // A cluster goes from plain connections to TLS by way of both.
    if (this.options.tls.mode === "off") return sendOn("http");
    this.#schemes.for(httpAddr, socket).then(sendOn, (error: unknown) => this.fail(exchange, error));
  }
}
