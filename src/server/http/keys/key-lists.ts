/**
 * @module
 * `GET /keys`: a page of a listing, or all of it as a stream.
 */

import type { ByteBudget } from "../../../base/async/byte-budget.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { successorOf } from "../../../kv/rows/keys.ts";
import type { KeyItem } from "../../../kv/rows/record.ts";
import type { RangeCursor } from "../../../kv/state-view.ts";
import { bad } from "../../parse/fields.ts";
import { itemText } from "../../parse/item-json.ts";
import {
  giveWay,
  isOpen,
  type MomentReads,
  momentHeaders,
  type ReadMoment,
  readableRevision,
} from "../../service/reads.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionFields, refuseFields } from "../exchange/header.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { wantsLines } from "./accept.ts";
import { encodeCursor } from "./cursor.ts";
import { streamItems } from "./key-stream.ts";
import { type ListQuery, pageItemsDefault, parseListQuery } from "./list-query.ts";
import { Page } from "./page.ts";

/** Streams at once: each keeps a moment of the state, and with it disk space, for as long as it takes. */
const streamsMax = 16;
/** Read and put into words at once: what else came meanwhile waits for that, half a millisecond on a machine that has nothing else to do. */
const step = { rowsMax: 128, bytesMax: 128 * 1024 };

export class KeyLists {
  readonly #requests: PendingRequests;
  readonly #moments: MomentReads;
  readonly #pages: ByteBudget;
  readonly #streams = new Semaphore(streamsMax, 0);

  constructor(requests: PendingRequests, moments: MomentReads, pages: ByteBudget) {
    this.#requests = requests;
    this.#moments = moments;
    this.#pages = pages;
  }

  onRequest(exchange: Exchange, text: string): void {
    const { headers } = exchange.request;
    refuseFields(headers, conditionFields);
    const query = parseListQuery(text, this.#requests.options.keyBytesMax);
    const { level, revision, range } = query;
    const asked = { kind: "read", range } as const;
    if (!wantsLines(headers.accept)) {
      const onMoment = (read: ReadMoment): Promise<void> => this.#page(exchange, query, read);
      return this.#moments.submit(exchange, { level, revision, onMoment, asked });
    }
    if (query.continues) throw bad("a stream has no pages: it takes no cursor");
    const onMoment = (read: ReadMoment): Promise<void> => this.#stream(exchange, query, read);
    this.#moments.submit(exchange, { level, revision, onMoment, asked, turnstile: this.#streams });
  }

  async #page(exchange: Exchange, query: ListQuery, { moment, ageMs }: ReadMoment): Promise<void> {
    const revision = readableRevision(moment, query.revision);
    const page = new Page(exchange, this.#pages, query.limit ?? pageItemsDefault);
    const cursor = moment.range({ ...query, revision });
    try {
      const last = await fillPage(this.#requests, exchange, { cursor, page });
      const rest = last === undefined ? undefined : encodeCursor({ ...restOf(query, last), revision });
      page.answer({ revision, name: "items", rest }, ["Vary", "Accept", ...momentHeaders(revision, ageMs)]);
    } finally {
      page.close();
      await cursor.close();
    }
  }

  async #stream(exchange: Exchange, query: ListQuery, { moment, ageMs }: ReadMoment): Promise<void> {
    const revision = readableRevision(moment, query.revision);
    const headers = ["Content-Type", "application/x-ndjson", "Vary", "Accept", "Cache-Control", "no-store"];
    headers.push(...momentHeaders(revision, ageMs));
    if (exchange.request.method === "HEAD") return exchange.sendWhole(200, headers, "");
    const cursor = moment.range({ ...query, revision });
    try {
      await streamItems(this.#requests, exchange, {
        cursor,
        headers,
        itemsMax: query.limit ?? Number.POSITIVE_INFINITY,
      });
    } finally {
      await cursor.close();
    }
  }
}

/** Reads until the page is full; gives its last item when more follow. */
async function fillPage(
  requests: PendingRequests,
  exchange: Exchange,
  { cursor, page }: { readonly cursor: RangeCursor; readonly page: Page },
): Promise<KeyItem | undefined> {
  let last: KeyItem | undefined;
  while (isOpen(exchange)) {
    const { items, done } = await cursor.next(page.isFull ? { ...step, rowsMax: 1 } : step);
    for (const item of items) {
      if (page.isFull) return last;
      page.add(itemText(item.key, item));
      last = item;
    }
    if (done) return undefined;
    await giveWay(requests);
  }
  return undefined;
}

/** What of the listing follows its item `last`. */
function restOf(query: ListQuery, last: KeyItem): ListQuery {
  const { range, order } = query;
  const rest = order === "asc" ? { ...range, from: successorOf(last.key) } : { ...range, to: last.key };
  return { ...query, range: rest };
}
