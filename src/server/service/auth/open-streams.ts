/**
 * @module
 * Open responses: watches, streams, backups. They are cut when their token or certificate is revoked, or the token expires.
 */

import type { Exchange } from "../../http/exchange/exchange.ts";

/** How late the end of a token may be noticed. */
const lookMs = 250;

export class OpenAnswers {
  readonly #isValid: (exchange: Exchange) => boolean;
  readonly #open = new Set<Exchange>();
  #ticker: NodeJS.Timeout | undefined;

  constructor(isValid: (exchange: Exchange) => boolean) {
    this.#isValid = isValid;
  }

  follow(exchange: Exchange): void {
    this.#open.add(exchange);
    this.#ticker ??= setInterval(() => this.look(), lookMs).unref();
    exchange.response.once("close", () => {
      this.#open.delete(exchange);
      if (this.#open.size > 0) return;
      clearInterval(this.#ticker);
      this.#ticker = undefined;
    });
  }

  look(): void {
    for (const exchange of this.#open) if (!this.#isValid(exchange)) exchange.request.socket.destroy();
  }
}
