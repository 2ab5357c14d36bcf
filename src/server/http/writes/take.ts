/**
 * @module
 * `POST /queue/take`: a queue's worker acknowledges finished items, and takes due ones.
 */

import { workerFolder } from "../../../base/queue-format.ts";
import type { Operation } from "../../../kv/command.ts";
import { type FreeSlot, runningLimitMax, type Take, type TakeRate, takeSlotsMax } from "../../../kv/queue/take.ts";
import type { Result } from "../../../kv/result.ts";
import { Fields, invalidRequest } from "../../parse/fields.ts";
import { textOrBase64 } from "../../parse/item-json.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { revisionHeaders } from "../exchange/header.ts";
import { parseLeaseId } from "../leases/lease-id.ts";
import { writeBody } from "./key-writes.ts";
import { sendRejection } from "./response.ts";

const numberFields = ["now", "runningMax", "attemptsMax", "backoffMs"];
const takeFields = ["queue", "worker", "lease", "slots", "fills", "acceptsSuspect", "rate", ...numberFields];
const queueBytesMax = 2048;
const workerBytesMax = 64;

export function takeItems(context: Context, call: ExchangeCall, { query }: Target): void {
  let workerNow = 0;
  const operationOf = (body: Uint8Array): Operation => {
    const take = parseTake(body);
    workerNow = take.now;
    return { kind: "take", take };
  };
  writeBody(context, call, query, operationOf, (exchange, revision, result) =>
    sendTakeResult(context, exchange, revision, result, workerNow),
  );
}

function parseTake(body: Uint8Array): Take {
  const fields = Fields.of(parseJsonObject(body), "the body", takeFields);
  const runningMax = fields.wholeNumber("runningMax") ?? 0;
  if (runningMax > runningLimitMax) throw invalidRequest(`runningMax takes a number up to ${runningLimitMax}`);
  const take = {
    queue: segmentIn(fields, "queue", queueBytesMax),
    worker: segmentIn(fields, "worker", workerBytesMax),
    leaseId: parseLeaseId(fields.text("lease") ?? ""),
    now: fields.requiredNumber("now"),
    fills: flagIn(fields, "fills"),
    acceptsSuspect: flagIn(fields, "acceptsSuspect"),
    runningMax,
    attemptsMax: fields.requiredNumber("attemptsMax"),
    backoffMs: fields.requiredNumber("backoffMs"),
    slots: slotsIn(fields.list("slots")),
  };
  return fields.has("rate") ? { ...take, rate: parseRate(fields.get("rate")) } : take;
}

function parseRate(value: unknown): TakeRate {
  const fields = Fields.of(value, "rate", ["max", "perMs"]);
  const rate = { max: fields.requiredNumber("max"), perMs: fields.requiredNumber("perMs") };
  if (rate.max === 0 || rate.perMs === 0) throw invalidRequest("max and perMs of rate take a number from 1");
  return rate;
}

function slotsIn(list: readonly unknown[]): readonly FreeSlot[] {
  if (list.length > takeSlotsMax) throw invalidRequest(`the body has more than ${takeSlotsMax} slots`);
  const slots = list.map((each, at) => {
    const fields = Fields.of(each, `slots[${at}]`, ["slot", "finished"]);
    return { slot: fields.requiredNumber("slot"), finished: fields.wholeNumber("finished") ?? 0 };
  });
  if (new Set(slots.map(({ slot }) => slot)).size < slots.length) throw invalidRequest("the body has a slot twice");
  return slots;
}

function segmentIn(fields: Fields, name: string, bytesMax: number): Uint8Array {
  const text = fields.text(name) ?? "";
  if (text.length <= bytesMax && /^[!-.0-~]+$/.test(text)) return Buffer.from(text);
  throw invalidRequest(`${name} takes 1 to ${bytesMax} visible ASCII characters other than /`);
}

/** Default true. */
function flagIn(fields: Fields, name: string): boolean {
  const value = fields.get(name) ?? true;
  if (typeof value !== "boolean") throw invalidRequest(`${name} takes true or false`);
  return value;
}

function sendTakeResult(
  { service, options }: Context,
  exchange: Exchange,
  revision: number,
  result: Result,
  workerNow: number,
): void {
  const headers = revisionHeaders(revision);
  if (result.kind === "leaseNotFound") {
    // The state machine only looks for the worker's key. Workers of every release register again after this code.
    const missing = `the worker has no key below the queue's ${workerFolder} on lease ${result.leaseId}`;
    return exchange.reject("LEASE_NOT_FOUND", `${missing}: it has not registered, or the lease has ended`, headers);
  }
  if (result.kind !== "taken") return sendRejection(exchange, result, headers);
  const items = result.items.map(({ slot, fence, running, value }) => ({
    slot,
    fence,
    ...textOrBase64("running", running),
    ...(value === null ? null : textOrBase64("value", value)),
  }));
  // Cluster time advances in ticks. A worker that came back before the next one would poll.
  const { tickMs = 1 } = options;
  const waitMs = result.waitMs && Math.min(Math.ceil(result.waitMs / tickMs) * tickMs, Number.MAX_SAFE_INTEGER);
  headers.push("Balsa-Cluster-Version", String(service.clusterVersion));
  const { end } = result;
  if (end === "rate") return exchange.json(200, { revision, end, nextTime: null, waitMs, items }, headers);
  // Workers of every release wait for `nextTime` by their own clock, so it also stands for the end of a group's window.
  const nextTime = waitMs ? Math.min(workerNow + waitMs, result.nextTime || Number.POSITIVE_INFINITY) : result.nextTime;
  exchange.json(200, { revision, end, nextTime: nextTime || null, items }, headers);
}
