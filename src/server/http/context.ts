/**
 * @module
 * What all HTTP handlers share: the service, the limits, and the memory budgets for bodies and pages.
 */

import { ByteBudget } from "../../base/async/byte-budget.ts";
import type { Call } from "../service/auth/access.ts";
import type { Service } from "../service/service.ts";
import { announcesMore, drain, readBody, requireIdentity, tooLarge } from "./exchange/body.ts";
import type { Exchange } from "./exchange/exchange.ts";
import type { HttpOptions } from "./exchange/options.ts";
import { createPageBudget } from "./keys/page.ts";

export type ExchangeCall = Call<Exchange>;

/** Where a request was sent. */
export interface Target {
  readonly path: string;
  /** What follows the `?`. */
  readonly query: string;
  /** What stands for `:id` in the path, as it was sent; empty where the path has none. */
  readonly id: string;
}

export class Context {
  readonly service: Service;
  readonly options: HttpOptions;
  readonly pages: ByteBudget = createPageBudget();
  /** Bodies of requests that are not answered yet. */
  readonly #bodies: ByteBudget;

  constructor(service: Service, options: HttpOptions) {
    this.service = service;
    this.options = options;
    this.#bodies = new ByteBudget(options.bodiesBytesMax);
  }

  /** Like `receive`, with the limit for JSON bodies. */
  receiveJson(call: ExchangeCall, onBody: (body: Uint8Array) => void): void {
    this.receive(call, this.options.bodyBytesMax, onBody);
  }

  /** Reads the body, then goes on with it. Called once nothing but the body can be wrong with the request itself. */
  receive({ request: exchange }: ExchangeCall, bytesMax: number, onBody: (body: Uint8Array) => void): void {
    const { request } = exchange;
    this.service.assertOpen();
    requireIdentity(request);
    if (announcesMore(request, bytesMax)) {
      drain(request);
      throw tooLarge(bytesMax);
    }
    const goOn = (body: Uint8Array, release: () => void): void => {
      if (exchange.answered) return release();
      exchange.receiving = false;
      exchange.releaseBody = release;
      exchange.receivedAtMs = performance.now();
      try {
        onBody(body);
      } catch (error) {
        this.service.fail(exchange, error);
      }
    };
    exchange.receiving = true;
    exchange.inviteBody();
    readBody(request, bytesMax, this.#bodies, goOn, (code, detail) => exchange.refuse(code, detail));
  }
}
