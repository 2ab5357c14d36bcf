/**
 * @module
 * `PUT` and `DELETE /cache/<group>`: cache groups are made, changed and ended on all nodes.
 */

import type { Outcome } from "../../../actors/ingress/request.ts";
import { isAllowedOrigin, isGroupName } from "../../../base/cache/group-rules.ts";
import type { Operation } from "../../../kv/command.ts";
import { groupObject, parseGroup } from "../../cache/group-settings.ts";
import type { CacheGroups } from "../../cache/groups.ts";
import { groupIn } from "../../cache/key.ts";
import { originForbidden } from "../../cache/origin-source.ts";
import { bad } from "../../parse/fields.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery } from "../exchange/query.ts";
import { answerRefusal } from "../exchange/refusal.ts";
import { parseWriteAsk, submitWrite } from "../writes/write-options.ts";
import { noSuchGroup } from "./reads.ts";

const parameters: readonly string[] = ["redirect"];
const nothing = new Uint8Array(0);

export class GroupWrites {
  readonly #requests: PendingRequests;
  readonly #groups: CacheGroups;

  constructor(requests: PendingRequests, groups: CacheGroups) {
    this.#requests = requests;
    this.#groups = groups;
  }

  onPut(exchange: Exchange, id: string, text: string): void {
    exchange.kind = "write";
    const name = newNameIn(id);
    if (this.#groups.isOfProgram(name)) throw bad(`the values of the group ${name} come from this node's program`);
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters: parseQuery(text, parameters) });
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      const settings = parseGroup(body);
      const { source } = settings;
      if (source.kind === "origin" && !isAllowedOrigin(source.url, this.#requests.options.cacheOrigins))
        throw originForbidden(source.url);
      const operation = groupOperation(name, Buffer.from(JSON.stringify(groupObject(settings))));
      submitWrite(this.#requests, exchange, { answer: answerPut }, { operation, ask, body });
    });
  }

  onDelete(exchange: Exchange, id: string, text: string): void {
    exchange.kind = "write";
    const name = groupIn(id);
    if (this.#groups.isOfProgram(name)) throw bad(`the group ${name} ends with this node's program`);
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters: parseQuery(text, parameters) });
    const answer = (_: Exchange, outcome: Outcome): void => answerDelete(exchange, outcome, name);
    submitWrite(this.#requests, exchange, { answer }, { operation: groupOperation(name, null), ask, body: nothing });
  }
}

/** Null ends the group. */
function groupOperation(name: string, value: Uint8Array | null): Operation {
  return { kind: "setting", space: "caches", name: Buffer.from(name), value, expected: "any" };
}

function newNameIn(id: string): string {
  const name = groupIn(id);
  if (isGroupName(name)) return name;
  throw bad("a group's name is text of 1 to 64 characters without slashes");
}

function answerPut(exchange: Exchange, outcome: Outcome): void {
  if (outcome.kind !== "applied") return;
  const { result } = outcome;
  if (result.kind !== "settingChanged") return answerRefusal(exchange, result, []);
  if (result.existed) return exchange.send(204, [], "");
  exchange.send(201, ["Location", exchange.request.url?.split("?", 1)[0] ?? ""], "");
}

function answerDelete(exchange: Exchange, outcome: Outcome, name: string): void {
  if (outcome.kind !== "applied") return;
  const { result } = outcome;
  if (result.kind !== "settingChanged") return answerRefusal(exchange, result, []);
  if (!result.existed) throw noSuchGroup(name);
  exchange.send(204, [], "");
}
