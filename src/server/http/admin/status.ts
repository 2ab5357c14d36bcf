/**
 * @module
 * Requests about this node alone: is it ready, how does it stand, what does it count.
 */

import { hangDetail } from "../../status/status.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseTimeoutMs } from "../exchange/header.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { parseFlag, parseQuery } from "../exchange/query.ts";

const noParameters: readonly string[] = [];
const verboseParameters: readonly string[] = ["verbose"];

export class NodeRequests {
  readonly #requests: PendingRequests;

  constructor(requests: PendingRequests) {
    this.#requests = requests;
  }

  /** 200 when every check holds, else 503 that says which do not; all of them with `verbose`. */
  onReady(exchange: Exchange, query: string): void {
    exchange.kind = "observe";
    const { backend, stopping, options } = this.#requests;
    const isVerbose = parseFlag(parseQuery(query, verboseParameters), "verbose");
    const running = { name: "running", ok: !stopping, detail: stopping ? "shutting down" : "serving" };
    const checks = [running, ...backend.readiness()];
    const failing = checks.filter((check) => !check.ok);
    const ready = failing.length === 0;
    if (ready && !options.hasProgram) this.#requests.access.requireTokens();
    const body = ready && !isVerbose ? { ready } : { ready, checks: isVerbose ? checks : failing };
    exchange.json(ready ? 200 : 503, body);
  }

  onLive(exchange: Exchange, query: string): void {
    this.#begin(exchange, query);
    const hung = this.#requests.backend.hungActors();
    if (hung.length === 0) exchange.json(200, { live: true });
    else exchange.json(503, { live: false, hung, detail: hangDetail(hung) });
  }

  onStatus(exchange: Exchange, query: string): void {
    this.#whenStarted(exchange, query, () => exchange.json(200, this.#requests.backend.status()));
  }

  onMetrics(exchange: Exchange, query: string): void {
    this.#whenStarted(exchange, query, () => this.#sendMetrics(exchange));
  }

  #sendMetrics(exchange: Exchange): void {
    const { backend } = this.#requests;
    backend.metrics().then(
      ({ contentType, text }) => exchange.send(200, ["Content-Type", contentType], text),
      (error: unknown) => {
        exchange.refuse("INTERNAL", "the metrics could not be gathered");
        backend.fail(error);
      },
    );
  }

  #whenStarted(exchange: Exchange, query: string, respond: () => void): void {
    const timeoutMs = this.#begin(exchange, query);
    if (this.#requests.backend.isStarted()) respond();
    else this.#requests.submit(exchange, { answer: respond }, { kind: "started" }, timeoutMs);
  }

  /** Validates the request, and returns its timeout in milliseconds. */
  #begin(exchange: Exchange, query: string): number {
    parseQuery(query, noParameters);
    exchange.kind = "observe";
    return parseTimeoutMs(exchange.request.headers, this.#requests.options.defaultTimeoutMs);
  }
}
