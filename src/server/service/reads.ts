/**
 * @module
 * Reads whose parts have to agree: how fresh the state must be, then one moment of it for all of them.
 */

import type { Outcome } from "../../actors/ingress/request.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Asked } from "../../kv/permission.ts";
import { MomentClosedError, type StateMoment, type StateView } from "../../kv/state-view.ts";
import type { Exchange } from "../http/exchange/exchange.ts";
import { parseMinRevision, parseTimeoutMs } from "../http/exchange/header.ts";
import type { PendingRequests } from "../http/exchange/pending-requests.ts";
import type { Level } from "../http/exchange/query.ts";
import { compactedDetail } from "../http/exchange/refusal.ts";
import { ageOf } from "./freshness.ts";
import { StateRefusal } from "./state-refusal.ts";

/** Moments read at once: each keeps rows in memory on their way. */
const readingMax = 8;
/** The shortest that a timer takes. */
const giveWayMs = 1;
/** A state that is replaced under a reader is read anew; it is not replaced often. */
const attemptsMax = 3;

/** What a read answers from. */
export interface ReadMoment {
  readonly moment: StateMoment;
  /** What Balsa-Age-Ms says; below 0 nothing is said. */
  readonly ageMs: number;
}

/** Reads and answers. May throw a BalsaError instead; called again when the state is replaced under it. */
export type OnMoment = (read: ReadMoment) => Promise<void>;

export interface MomentAsk {
  readonly level: Level;
  /** The revision that is to be read; undefined: as of now. */
  readonly revision: number | undefined;
  readonly onMoment: OnMoment;
  /** What of the state it reads. Judged now, and again when it is read. */
  readonly asked: Asked;
  /** Whom it waits behind, where these are not the other reads. */
  readonly turnstile?: Semaphore;
}

interface PendingMoment {
  readonly level: Level;
  readonly onMoment: OnMoment;
  readonly asked: Asked;
  readonly deadlineMs: number;
  readonly turnstile: Semaphore;
}

export class MomentReads {
  readonly #requests: PendingRequests;
  readonly #turnstile: Semaphore;

  constructor(requests: PendingRequests) {
    this.#requests = requests;
    this.#turnstile = new Semaphore(readingMax, requests.options.connectionsMax);
  }

  /** Reads once the state is as recent as asked. Throws BAD_REQUEST. */
  submit(exchange: Exchange, { level, revision, onMoment, asked, turnstile = this.#turnstile }: MomentAsk): void {
    this.#requests.access.require(exchange, asked);
    const { backend, options } = this.#requests;
    const { stale, byLease, redirect } = level;
    const { headers } = exchange.request;
    exchange.kind = "list";
    const timeoutMs = parseTimeoutMs(headers, options.defaultTimeoutMs);
    // Alone, this node cannot know whether a revision that it has not reached lies in the future or is on its way.
    const minRevision = Math.max(parseMinRevision(headers), stale ? (revision ?? 0) : 0);
    const deadlineMs = exchange.startedAtMs + timeoutMs;
    const answer = (_: Exchange, outcome: Outcome): void => {
      if (outcome.kind === "readable") this.#begin(exchange, { level, onMoment, asked, deadlineMs, turnstile });
    };
    this.#requests.assertOpen();
    const view = backend.view();
    if (stale && view !== undefined && view.revision() >= minRevision) return answer(exchange, { kind: "readable" });
    const request = byLease
      ? ({ kind: "leaseRead", minRevision, redirect } as const)
      : ({ kind: "read", stale, minRevision, redirect } as const);
    this.#requests.submit(exchange, { answer }, request, timeoutMs);
  }

  #begin(exchange: Exchange, read: PendingMoment): void {
    const { turnstile } = read;
    const entered = turnstile.acquire();
    if (entered === undefined)
      throw new BalsaError("OVERLOADED", "this node makes as many lists and streams as it takes");
    entered
      .then(() => this.#read(exchange, read))
      .catch((error: unknown) => this.#requests.fail(exchange, error))
      .finally(() => turnstile.release());
  }

  async #read(exchange: Exchange, { level, deadlineMs, onMoment, asked }: PendingMoment): Promise<void> {
    if (performance.now() > deadlineMs)
      throw new BalsaError("OVERLOADED", "the read waited behind others until its time ran out");
    for (let attempt = 1; isOpen(exchange); attempt++) {
      this.#requests.access.require(exchange, asked);
      if (level.stale) this.#requests.access.requireCurrent(exchange);
      try {
        return await withMoment(this.#requests, level, onMoment);
      } catch (error) {
        if (!(error instanceof MomentClosedError) || attempt === attemptsMax) throw asRefusal(error);
      }
    }
  }
}

/** Opens a moment for `onMoment` and closes it afterwards. Throws TOO_STALE. */
export async function withMoment({ backend }: PendingRequests, level: Level, onMoment: OnMoment): Promise<void> {
  const view = openView(backend.view());
  const ageMs = level.stale ? ageOf(backend, level.maxAgeMs) : -1;
  const moment = view.moment();
  try {
    await onMoment({ moment, ageMs });
  } finally {
    await moment.close();
  }
}

/** Throws COMPACTED, and BAD_REQUEST for a revision that is not there yet. Undefined: the present one. */
export function readableRevision(moment: StateMoment, revision: number | undefined): number {
  if (revision === undefined) return moment.revision;
  switch (moment.availabilityOf(revision)) {
    case "readable":
      return revision;
    case "compacted":
      throw new StateRefusal("COMPACTED", compactedDetail(moment.compactedRevision), moment.revision);
    case "future":
      throw new StateRefusal(
        "BAD_REQUEST",
        `revision ${revision} lies in the future: the store stands at ${moment.revision}`,
        moment.revision,
      );
  }
}

/** Balsa-Revision, and Balsa-Age-Ms where it is to be said. */
export function momentHeaders(revision: number, ageMs: number): string[] {
  const headers = ["Balsa-Revision", String(revision)];
  if (ageMs >= 0) headers.push("Balsa-Age-Ms", String(ageMs));
  return headers;
}

/**
 * Lets everything else that waits on this thread go first. While requests wait for the node behind, it waits for a
 * moment more: their way leads over a dozen threads, which want the processors that a listing would keep busy.
 */
export function giveWay({ waiting }: Pick<PendingRequests, "waiting">): Promise<void> {
  return new Promise((resolve) => {
    if (waiting === 0) setImmediate(resolve);
    else setTimeout(resolve, giveWayMs);
  });
}

/** Whether there is still somebody to answer. */
export function isOpen({ answered, request }: Exchange): boolean {
  return !answered && !request.socket.destroyed;
}

export function openView(view: StateView | undefined): StateView {
  if (view === undefined) throw new BalsaError("TOO_STALE", "the state of this node is not open");
  return view;
}

function asRefusal(error: unknown): unknown {
  if (!(error instanceof MomentClosedError)) return error;
  return new BalsaError("TOO_STALE", "the state of this node was replaced while it was read; try again");
}
