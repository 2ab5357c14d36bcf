/**
 * @module
 * Answers to requests that change leases.
 */

import type { Result } from "../../../kv/result.ts";
import { StateRefusal } from "../../service/state-refusal.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { answerRefusal } from "../exchange/refusal.ts";

export function answerLease(exchange: Exchange, revision: number, result: Result): void {
  const headers = ["Balsa-Revision", String(revision)];
  if (result.kind === "leaseGranted") {
    const id = String(result.leaseId);
    headers.push("Location", `/lease/${id}`);
    exchange.json(201, { id, ttlMs: result.ttlMs }, headers);
  } else if (result.kind === "leasesKept") {
    const [kept] = result.leases;
    if (kept === undefined || kept.ttlMs === 0) throw leaseNotFound(kept?.leaseId ?? 0, revision);
    exchange.json(200, { id: String(kept.leaseId), ttlMs: kept.ttlMs }, headers);
  } else if (result.kind === "leaseEnded") {
    headers.push("Balsa-Deleted", String(result.deleted));
    exchange.send(204, headers, "");
  } else {
    answerRefusal(exchange, result, headers);
  }
}

export function leaseNotFound(leaseId: number, revision: number): StateRefusal {
  return new StateRefusal("LEASE_NOT_FOUND", `there is no lease ${leaseId}`, revision);
}
