/**
 * @module
 * Leases: granted, kept alive, shown and ended.
 */

import type { Outcome } from "../../../actors/ingress/request.ts";
import type { ByteBudget } from "../../../base/async/byte-budget.ts";
import type { Asked } from "../../../kv/permission.ts";
import type { Lease, StateMoment } from "../../../kv/state-view.ts";
import { bad, Fields } from "../../parse/fields.ts";
import { textOrBase64 } from "../../parse/item-json.ts";
import { parseNothing } from "../../parse/json-body.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import { percentDecode } from "../../parse/percent.ts";
import { giveWay, isOpen, type MomentReads, momentHeaders, type ReadMoment } from "../../service/reads.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionFields, refuseFields } from "../exchange/header.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { levelParameters, parseLevel, parseQuery } from "../exchange/query.ts";
import { pageItemsDefault, parseLimit } from "../keys/list-query.ts";
import { Page } from "../keys/page.ts";
import { parseWriteAsk, submitWrite } from "../writes/write-options.ts";
import { parseLeaseId } from "./lease-id.ts";
import { answerLease, leaseNotFound } from "./response.ts";

const writeParameters: readonly string[] = ["redirect"];
const listParameters: readonly string[] = [...levelParameters, "limit", "cursor"];
const keysAtOnce = 1000;
const leasesAtOnce = 256;
const nothing = new Uint8Array(0);
/** Of each lease, its keys are judged when they are known. */
const noKeys: Asked = { kind: "readKeys", keys: [] };

export class Leases {
  readonly #requests: PendingRequests;
  readonly #moments: MomentReads;
  readonly #pages: ByteBudget;

  constructor(requests: PendingRequests, moments: MomentReads, pages: ByteBudget) {
    this.#requests = requests;
    this.#moments = moments;
    this.#pages = pages;
  }

  onGrant(exchange: Exchange, text: string): void {
    exchange.kind = "write";
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters: parseQuery(text, writeParameters) });
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      const ttlMs = Fields.of(parseJsonObject(body), "the body", ["ttl"]).ttl("ttl");
      if (ttlMs === undefined) throw bad("the body has no ttl");
      submitWrite(this.#requests, exchange, this, { operation: { kind: "leaseGrant", ttlMs }, ask, body });
    });
  }

  onKeepAlive(exchange: Exchange, id: string, text: string): void {
    exchange.kind = "write";
    const leaseId = leaseIdIn(id);
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters: parseQuery(text, writeParameters) });
    this.#requests.receive(exchange, this.#requests.options.bodyBytesMax, (body) => {
      parseNothing(body);
      if (ask.name === undefined && exchange.grant === undefined) {
        const { redirect, timeoutMs } = ask;
        return this.#requests.submit(exchange, this, { kind: "keepAlive", leaseId, redirect }, timeoutMs);
      }
      const operation = { kind: "leaseKeepAlive", leaseIds: [leaseId] } as const;
      submitWrite(this.#requests, exchange, this, { operation, ask, body });
    });
  }

  onRevoke(exchange: Exchange, id: string, text: string): void {
    exchange.kind = "write";
    const operation = { kind: "leaseRevoke", leaseId: leaseIdIn(id) } as const;
    const ask = parseWriteAsk(this.#requests, exchange, { text, parameters: parseQuery(text, writeParameters) });
    submitWrite(this.#requests, exchange, this, { operation, ask, body: nothing });
  }

  answer(exchange: Exchange, outcome: Outcome): void {
    if (outcome.kind === "applied") answerLease(exchange, outcome.revision, outcome.result);
  }

  onGet(exchange: Exchange, id: string, text: string): void {
    const leaseId = leaseIdIn(id);
    refuseFields(exchange.request.headers, conditionFields);
    const level = parseLevel(parseQuery(text, levelParameters));
    this.#moments.submit(exchange, {
      level,
      revision: undefined,
      asked: noKeys,
      onMoment: async ({ moment, ageMs }) => {
        const lease = moment.lease(leaseId);
        if (lease === undefined) throw leaseNotFound(leaseId, moment.revision);
        exchange.json(200, await this.#shown(exchange, moment, lease), momentHeaders(moment.revision, ageMs));
      },
    });
  }

  /** In pages, by the order of their ids: a lease for a key alone is one of them. */
  onList(exchange: Exchange, text: string): void {
    refuseFields(exchange.request.headers, conditionFields);
    const parameters = parseQuery(text, listParameters);
    const limit = parseLimit(parameters.get("limit")) ?? pageItemsDefault;
    const ask = { after: afterCursor(parameters.get("cursor")), limit };
    const onMoment = (read: ReadMoment): Promise<void> => this.#list(exchange, ask, read);
    this.#moments.submit(exchange, { level: parseLevel(parameters), revision: undefined, onMoment, asked: noKeys });
  }

  async #list(
    exchange: Exchange,
    ask: { readonly after: number; readonly limit: number },
    { moment, ageMs }: ReadMoment,
  ): Promise<void> {
    const page = new Page(exchange, this.#pages, ask.limit);
    let { after } = ask;
    let more = true;
    try {
      while (more && !page.isFull && isOpen(exchange)) {
        const leases = await moment.leases({ after, limit: leasesAtOnce });
        more = leases.length > 0;
        for (const lease of leases) {
          if (page.isFull) break;
          page.add(JSON.stringify(await this.#shown(exchange, moment, lease)));
          after = lease.leaseId;
        }
        await giveWay(this.#requests);
      }
      if (more) more = (await moment.leases({ after, limit: 1 })).length > 0;
      const rest = more ? String(after) : undefined;
      page.answer({ revision: undefined, name: "leases", rest }, momentHeaders(moment.revision, ageMs));
    } finally {
      page.close();
    }
  }

  /** A lease with all its keys, as clients are shown it. */
  async #shown(exchange: Exchange, moment: StateMoment, { leaseId, ttlMs, dueTime }: Lease): Promise<object> {
    const keys: (string | object)[] = [];
    let after: Uint8Array | null = null;
    for (;;) {
      const some: readonly Uint8Array[] = await moment.leaseKeys({ leaseId, after, limit: keysAtOnce });
      this.#requests.access.require(exchange, { kind: "readKeys", keys: some });
      for (const key of some) {
        const named = textOrBase64("key", key);
        keys.push(named["key"] ?? named);
        after = key;
      }
      if (some.length < keysAtOnce) break;
    }
    const remainingMs = Math.max(0, Math.round(dueTime - moment.time - this.#requests.backend.sinceAppliedMs()));
    return { id: String(leaseId), ttlMs, remainingMs, keys };
  }
}

/** The lease that a page ended with; 0 for the first page. */
function afterCursor(cursor: string | undefined): number {
  if (cursor === undefined) return 0;
  const leaseId = /^[1-9]\d{0,15}$/.test(cursor) ? Number(cursor) : Number.NaN;
  if (Number.isSafeInteger(leaseId)) return leaseId;
  throw bad("the cursor is not one that this store gave");
}

/** As it stands in the path. */
function leaseIdIn(id: string): number {
  const decoded = percentDecode(id);
  if (decoded === undefined) throw bad("a % in the path is not followed by two hexadecimal digits");
  return parseLeaseId(decoded.toString());
}
