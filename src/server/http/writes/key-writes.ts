/**
 * @module
 * Requests that become commands: PUT and DELETE of a key, several keys at once, deletion of a range, compaction.
 */

import type { Outcome } from "../../../actors/ingress/request.ts";
import type { Operation } from "../../../kv/command.ts";
import { bad, Fields } from "../../parse/fields.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery, type QueryParameters } from "../exchange/query.ts";
import { keyIn } from "../keys/key.ts";
import { namesRange, rangeIn, rangeParameters } from "../keys/range.ts";
import { parseLeaseId } from "../leases/lease-id.ts";
import { parseWriteCondition, resultOfChange, type WriteCondition, whenAtOneOf } from "./condition.ts";
import { parsePairs } from "./pairs-body.ts";
import { answerDeletedRange, answerWrite } from "./response.ts";
import { parseWriteAsk, submitWrite } from "./write-options.ts";

const keyFields: readonly string[] = ["balsa-min-revision"];
const plainParameters: readonly string[] = ["redirect"];
const putParameters: readonly string[] = [...plainParameters, "ttl", "lease"];
const deleteRangeParameters: readonly string[] = [...plainParameters, ...rangeParameters];
const nothing = new Uint8Array(0);

export class KeyWrites {
  readonly #requests: PendingRequests;

  constructor(requests: PendingRequests) {
    this.#requests = requests;
  }

  onKey(exchange: Exchange, method: "PUT" | "DELETE", path: string, text: string): void {
    const { options } = this.#requests;
    exchange.kind = "write";
    const key = keyIn(path, options.keyBytesMax);
    const condition = parseWriteCondition(exchange.request.headers, method);
    const parameters = parseQuery(text, method === "PUT" ? putParameters : plainParameters);
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters }, keyFields);
    if (method === "DELETE") {
      const operation: Operation =
        condition.kind === "modRevisions"
          ? whenAtOneOf(condition.revisions, { kind: "delete", key })
          : { kind: "delete", key, condition };
      return submitWrite(this.#requests, exchange, this, { operation, ask, body: nothing });
    }
    if (exchange.request.headers["content-range"] !== undefined)
      throw bad("a value is put whole: Content-Range, as of an upload that is resumed, is not supported");
    const life = lifeIn(parameters);
    this.#requests.receive(exchange, options.valueBytesMax, (value) => {
      const operation = putOf(key, value, life, condition);
      submitWrite(this.#requests, exchange, this, { operation, ask, body: value });
    });
  }

  onPairs(exchange: Exchange, text: string): void {
    this.#onBody(exchange, text, (body) => ({ kind: "putAll", pairs: parsePairs(body, this.#requests.options) }));
  }

  onCompact(exchange: Exchange, text: string): void {
    this.#onBody(exchange, text, (body) => {
      const revision = Fields.of(parseJsonObject(body), "the body", ["revision"]).whole("revision");
      if (revision === undefined) throw bad("the body has no revision");
      return { kind: "compact", revision };
    });
  }

  onDeleteRange(exchange: Exchange, text: string): void {
    exchange.kind = "write";
    const parameters = parseQuery(text, deleteRangeParameters);
    const fields = Fields.ofQuery(parameters);
    if (!namesRange(fields)) throw bad("say which keys: prefix, or start and end; prefix= means all of them");
    const operation: Operation = { kind: "deleteRange", range: rangeIn(fields, this.#requests.options.keyBytesMax) };
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters });
    submitWrite(this.#requests, exchange, { answer: answerDeletedRange }, { operation, ask, body: nothing });
  }

  answer(exchange: Exchange, outcome: Outcome): void {
    if (outcome.kind === "applied") answerWrite(exchange, outcome.revision, resultOfChange(outcome.result));
  }

  #onBody(exchange: Exchange, text: string, operationOf: (body: Uint8Array) => Operation): void {
    exchange.kind = "write";
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters: parseQuery(text, plainParameters) });
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      submitWrite(this.#requests, exchange, this, { operation: operationOf(body), ask, body });
    });
  }
}

function putOf(key: Uint8Array, value: Uint8Array, { leaseId, ttlMs }: Life, condition: WriteCondition): Operation {
  if (condition.kind === "modRevisions")
    return whenAtOneOf(condition.revisions, { kind: "put", key, value, leaseId, ttlMs: ttlMs ?? 0 });
  if (ttlMs === undefined) return { kind: "put", key, value, leaseId, condition };
  return { kind: "put", key, value, leaseId, ttlMs, condition };
}

/** How long a key lives. */
interface Life {
  readonly leaseId: number;
  readonly ttlMs?: number;
}

/** `?ttl=`, `?lease=`, or for ever. */
function lifeIn(parameters: QueryParameters): Life {
  if (parameters.size === 0) return { leaseId: 0 };
  const [ttlMs, lease] = [Fields.ofQuery(parameters).ttl("ttl"), parameters.get("lease")];
  if (ttlMs !== undefined && lease !== undefined) throw bad("ttl and lease exclude each other");
  if (ttlMs !== undefined) return { leaseId: 0, ttlMs };
  return { leaseId: lease === undefined ? 0 : parseLeaseId(lease) };
}
