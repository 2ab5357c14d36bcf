/**
 * @module
 * GET and HEAD of a key: how fresh the state must be, then the read itself.
 */

import type { IngressRequest, Outcome } from "../../../actors/ingress/request.ts";
import { rangeOfKey } from "../../../kv/permission.ts";
import { ageOf } from "../../service/freshness.ts";
import {
  isOpen,
  type MomentReads,
  type OnMoment,
  openView,
  type ReadMoment,
  readableRevision,
} from "../../service/reads.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseMinRevision, parseTimeoutMs } from "../exchange/header.ts";
import type { Answerer, PendingRequests } from "../exchange/pending-requests.ts";
import { ReadQueryParser } from "../exchange/query.ts";
import { RecordPreference } from "./accept.ts";
import { keyIn } from "./key.ts";
import { parseReadTerms, type ReadAsk } from "./read-options.ts";
import { answerRead } from "./read-response.ts";

const linearizableRead: IngressRequest = { kind: "read", stale: false, minRevision: 0, redirect: false };

export class KeyReads implements Answerer {
  readonly #requests: PendingRequests;
  readonly #moments: MomentReads;
  readonly #queries = new ReadQueryParser();
  readonly #preference = new RecordPreference();
  /** Stale reads of this turn of the event loop. */
  #stale: Exchange[] = [];

  constructor(requests: PendingRequests, moments: MomentReads) {
    this.#requests = requests;
    this.#moments = moments;
  }

  onRequest(exchange: Exchange, path: string, queryText: string): void {
    const { options } = this.#requests;
    const query = this.#queries.parse(queryText);
    const { stale, byLease, maxAgeMs, redirect, revision } = query;
    const headers = exchange.request.headers;
    const minRevision = parseMinRevision(headers);
    const timeoutMs = parseTimeoutMs(headers, options.defaultTimeoutMs);
    const ask: ReadAsk = {
      key: keyIn(path, options.keyBytesMax),
      stale,
      maxAgeMs,
      minRevision,
      terms: parseReadTerms(headers, this.#preference.isRecord(headers.accept)),
    };
    if (exchange.grant !== undefined) this.#judge(exchange, ask);
    if (revision !== undefined) {
      const onMoment: OnMoment = (read) => this.#readAt(exchange, ask, revision, read);
      const asked = { kind: "read", range: rangeOfKey(ask.key) } as const;
      return this.#moments.submit(exchange, { level: query, revision, onMoment, asked });
    }
    exchange.kind = stale ? "staleRead" : "read";
    exchange.read = ask;
    this.#requests.assertOpen();
    if (stale && this.#isReadable(minRevision)) return this.#readAtTurnsEnd(exchange);
    if (byLease) return this.#requests.submit(exchange, this, { kind: "leaseRead", minRevision, redirect }, timeoutMs);
    const plain = !stale && minRevision === 0 && !redirect;
    const request = plain ? linearizableRead : ({ kind: "read", stale, minRevision, redirect } as const);
    this.#requests.submit(exchange, this, request, timeoutMs);
  }

  answer(exchange: Exchange, outcome: Outcome): void {
    if (outcome.kind === "readable") this.#readNow(exchange);
  }

  #isReadable(minRevision: number): boolean {
    const view = this.#requests.backend.view();
    return view !== undefined && (minRevision === 0 || view.revision() >= minRevision);
  }

  /**
   * The answers of a turn leave together. To wake a client costs this thread a sixth of the whole request, and a client
   * that is answered one by one sleeps again before the next answer.
   */
  #readAtTurnsEnd(exchange: Exchange): void {
    if (this.#stale.push(exchange) === 1) setImmediate(() => this.#readStale());
  }

  #readStale(): void {
    const exchanges = this.#stale;
    this.#stale = [];
    for (const exchange of exchanges) {
      try {
        this.#readNow(exchange);
      } catch (error) {
        this.#requests.fail(exchange, error);
      }
    }
  }

  #readNow(exchange: Exchange): void {
    if (exchange.read !== undefined) this.#read(exchange, exchange.read);
  }

  #read(exchange: Exchange, ask: ReadAsk): void {
    if (exchange.grant !== undefined) this.#judge(exchange, ask);
    const { backend } = this.#requests;
    const view = openView(backend.view());
    const ageMs = ask.stale ? ageOf(backend, ask.maxAgeMs) : -1;
    answerRead(exchange, ask, view.read(ask.key), ageMs);
  }

  #judge(exchange: Exchange, { key, stale }: ReadAsk): void {
    const { access } = this.#requests;
    access.require(exchange, { kind: "read", range: rangeOfKey(key) });
    if (stale) access.requireCurrent(exchange);
  }

  /** As of a revision: what the key was then has to be looked for. */
  async #readAt(exchange: Exchange, ask: ReadAsk, asked: number, { moment, ageMs }: ReadMoment): Promise<void> {
    const revision = readableRevision(moment, asked);
    const record = await moment.getAt(ask.key, revision, () => isOpen(exchange));
    if (isOpen(exchange)) answerRead(exchange, ask, { revision, record }, ageMs);
  }
}
