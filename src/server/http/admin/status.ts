/**
 * @module
 * Requests about this node alone: liveness, readiness, status, metrics and recovery.
 */

import type { RecoveryOrder } from "../../../actors/runtime/context.ts";
import { parseDialledAddress } from "../../../base/address/address.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { metricsContentType } from "../../status/family.ts";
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

/** Marks the poll of an instance that has nothing new to show. Any other poll wakes the instance that it reaches. */
export const quietHeader = "balsa-quiet";

const withoutAuto = "this route needs a node that was started by auto() or with --auto";

export function getInstance({ service }: Context, call: ExchangeCall, { query }: Target): void {
  validate(call.request, query);
  service.maintenance.instance(call, call.request.headers[quietHeader] !== undefined, (status) => {
    if (status === undefined) call.request.reject("ROUTE_NOT_FOUND", withoutAuto);
    else call.request.json(200, status);
  });
}

export const recoveryDenied = "a recovery needs the cluster's secret, or the token in the node's directory";

export function requestRecovery({ service }: Context, call: ExchangeCall, { query }: Target): void {
  call.request.kind = "cluster";
  validateTimeout(call.request.headers);
  service.maintenance.recover(call, parseRecoveryOrder(query), (result) => {
    if (result === "noInstance") call.request.reject("ROUTE_NOT_FOUND", withoutAuto);
    else if (result === "denied") call.request.reject("FORBIDDEN", recoveryDenied);
    else call.request.json(202, {});
  });
}

/** The query of `POST /cluster/recover`. Throws BAD_REQUEST. */
export function parseRecoveryOrder(query: string): RecoveryOrder {
  const parameters = parseQuery(query, ["dead", "forget"]);
  const dead = (parameters.get("dead") ?? "").split(",").filter((text) => text !== "");
  if (dead.some((text) => parseDialledAddress(text) === null))
    throw new BalsaError("BAD_REQUEST", "dead must be addresses as host:port, separated by commas");
  const forget = parameters.get("forget");
  if (forget !== undefined && !/^[0-9a-f]{32}$/.test(forget))
    throw new BalsaError("BAD_REQUEST", "forget must be the id of a cluster");
  return { dead, forget };
}

export function getMetrics({ service }: Context, call: ExchangeCall, { query }: Target): void {
  validate(call.request, query);
  service.maintenance.metrics(call, (text) => call.request.send(200, ["Content-Type", metricsContentType], text));
}

function validate(exchange: Exchange, query: string): void {
  parseQuery(query, []);
  exchange.kind = "observe";
  validateTimeout(exchange.request.headers);
}
