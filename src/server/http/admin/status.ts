/**
 * @module
 * Requests about this node alone: liveness, readiness, status and metrics.
 */

import { hangDetail } from "../../status/status.ts";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { validateTimeout } from "../exchange/header.ts";
import { parseFlag, parseQuery } from "../exchange/query.ts";

/** Responds 200 if every check passes, and otherwise 503 with the failing checks. `verbose` lists all checks. */
export function getReadiness({ service }: Context, exchange: Exchange, query: string): void {
  exchange.kind = "observe";
  const isVerbose = parseFlag(parseQuery(query, ["verbose"]), "verbose");
  const checks = service.maintenance.readiness();
  const failing = checks.filter((check) => !check.ok);
  const ready = failing.length === 0;
  const body = ready && !isVerbose ? { ready } : { ready, checks: isVerbose ? checks : failing };
  exchange.json(ready ? 200 : 503, body);
}

export function getLiveness({ service }: Context, exchange: Exchange, query: string): void {
  validate(exchange, query);
  const hung = service.maintenance.hungActors();
  if (hung.length === 0) exchange.json(200, { live: true });
  else exchange.json(503, { live: false, hung, detail: hangDetail(hung) });
}

export function getFingerprint({ service }: Context, exchange: Exchange, query: string): void {
  validate(exchange, query);
  exchange.json(200, { fingerprint: service.fingerprint });
}

export function getStatus({ service }: Context, call: ExchangeCall, { query }: Target): void {
  validate(call.request, query);
  service.maintenance.status(call, (status) => call.request.json(200, status));
}

export function getInstance({ service }: Context, call: ExchangeCall, { query }: Target): void {
  validate(call.request, query);
  service.maintenance.instance(call, (status) => {
    if (status === undefined) call.request.reject("ROUTE_NOT_FOUND", "this node is no instance of auto");
    else call.request.json(200, status);
  });
}

export function getMetrics({ service }: Context, call: ExchangeCall, { query }: Target): void {
  validate(call.request, query);
  service.maintenance.metrics(call, (contentType, text) => call.request.send(200, ["Content-Type", contentType], text));
}

function validate(exchange: Exchange, query: string): void {
  parseQuery(query, []);
  exchange.kind = "observe";
  validateTimeout(exchange.request.headers);
}
