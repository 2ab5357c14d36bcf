/**
 * @module
 * What all HTTP handlers share: the service, the limits, and the memory budgets for bodies and pages.
 */

import { ByteBudget } from "../../base/async/byte-budget.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import type { Call } from "../service/auth/access.ts";
import type { Service } from "../service/service.ts";
import {
  announcesBody,
  checkDeclaredLength,
  countsAsNoBody,
  declaredLength,
  drain,
  noBodyBytesMax,
  noBodyDetail,
  readBody,
  requireIdentity,
} from "./exchange/body.ts";
import type { Exchange } from "./exchange/exchange.ts";
import type { HttpOptions } from "./exchange/options.ts";

export type ExchangeCall = Call<Exchange>;

/** The parsed request target. */
export interface Target {
  readonly path: string;
  /** What follows the `?`. */
  readonly query: string;
  /** The raw value of `:id` in the path; empty if the route has none. */
  readonly id: string;
}

/** What a batch needs of the router, to run its requests. */
interface Routing {
  onRequest(exchange: Exchange): void;
  abandon(exchange: Exchange): void;
}

export class Context {
  readonly service: Service;
  readonly options: HttpOptions;
  readonly router: Routing;
  readonly pages: ByteBudget;
  /** The budget for the bodies of pending requests. */
  readonly #bodies: ByteBudget;

  constructor(service: Service, options: HttpOptions, router: Routing) {
    this.router = router;
    this.service = service;
    this.options = options;
    this.pages = new ByteBudget(options.pagesBytesMax);
    this.#bodies = new ByteBudget(options.bodiesBytesMax);
  }

  /** Like `receive`, with the limit for JSON bodies. */
  receiveJson(call: ExchangeCall, onBody: (body: Uint8Array) => void): void {
    this.receive(call, this.options.bodyBytesMax, onBody);
  }

  /** Reads the body and passes it to `onBody`. Call it after the rest of the request is validated. */
  receive({ request: exchange }: ExchangeCall, bytesMax: number, onBody: (body: Uint8Array) => void): void {
    const { request } = exchange;
    this.service.assertOpen();
    requireIdentity(request);
    checkDeclaredLength(request, bytesMax);
    this.#read(exchange, bytesMax, onBody, (code, detail) => exchange.reject(code, detail));
  }

  /**
   * Calls `onNone` unless the request has a body, which gets BAD_REQUEST. Ignoring it would drop a condition or a bound
   * that the sender relies on.
   */
  receiveNothing(exchange: Exchange, onNone: () => void, advice?: string): void {
    if (!announcesBody(exchange.request)) return onNone();
    const reject = (): void => exchange.reject("BAD_REQUEST", noBodyDetail(advice));
    if (declaredLength(exchange.request) > noBodyBytesMax) {
      drain(exchange.request);
      return reject();
    }
    this.#read(
      exchange,
      noBodyBytesMax,
      (body) => (countsAsNoBody(body) ? onNone() : reject()),
      (code, detail) => (code === "VALUE_TOO_LARGE" ? reject() : exchange.reject(code, detail)),
    );
  }

  #read(
    exchange: Exchange,
    bytesMax: number,
    onBody: (body: Uint8Array) => void,
    onRejected: (code: ErrorCode, detail: string) => void,
  ): void {
    const onComplete = (body: Uint8Array, release: () => void): void => {
      if (exchange.responded) return release();
      exchange.receiving = false;
      exchange.releaseBody = release;
      exchange.receivedAtMs = this.service.clock.monotonic();
      try {
        onBody(body);
      } catch (error) {
        this.service.fail(exchange, error);
      }
    };
    exchange.receiving = true;
    exchange.sendContinue();
    readBody(exchange.request, bytesMax, this.#bodies, onComplete, onRejected);
  }
}
