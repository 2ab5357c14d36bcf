/**
 * @module
 * Reads of several rows that must be consistent: waits until the state is fresh enough, then opens one read view for
 * all of them.
 */

import type { IngressRequest } from "../../actors/ingress/request.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { AccessRequest } from "../../kv/permission.ts";
import { type ReadView, ReadViewClosedError, type StateView } from "../../kv/state-view.ts";
import type { Call } from "./auth/access.ts";
import type { Backend } from "./backend.ts";
import { type Dispatcher, linearizableRead } from "./dispatcher.ts";
import { compactedDetail, StateError } from "./errors.ts";
import { ageOf } from "./freshness.ts";

/** Maximum concurrent reads: each buffers rows in memory. */
const readingMax = 8;
/** The shortest delay that a timer supports. */
const yieldMs = 1;
/** A read restarts if a snapshot replaces the state, which is rare. */
const attemptsMax = 3;

/** How fresh a read must be, and which node serves it. */
export interface ReadFreshness {
  readonly stale: boolean;
  /** Whether the read may rely on the leader's lease. */
  readonly byLease: boolean;
  /** Infinite if any age is acceptable. */
  readonly maxAgeMs: number;
  readonly redirect: boolean;
}

export const linearizable: ReadFreshness = { stale: false, byLease: false, maxAgeMs: Infinity, redirect: false };

/** Which state a result comes from. */
export interface ReadHeader {
  readonly revision: number;
  /** The age of the state for a stale read. Negative for other reads, and if it is unknown. */
  readonly ageMs: number;
}

/** One page of a listing, which the protocol encodes. */
export interface PageSink<Item> {
  readonly isFull: boolean;
  add(item: Item): void;
}

/** Reads and responds, or throws a BalsaError. Called again if a snapshot replaces the state meanwhile. */
type OnView = (readView: ReadView, ageMs: number) => Promise<void>;

interface ViewRead {
  readonly level: ReadFreshness;
  /** The revision to read at; undefined for the current one. */
  readonly revision?: number | undefined;
  /** What the read accesses. Authorized on submission, and again before reading. */
  readonly accessRequest: AccessRequest;
  /** For a stream: the semaphore that limits streams of its kind. Other reads share one semaphore. */
  readonly streams?: Semaphore | undefined;
  /** The semaphore of a kind of read that must not delay the others. */
  readonly slots?: Semaphore;
  /** Whether it waits behind other reads for as long as its client does. Default: until its timeout. */
  readonly waitsWithClient?: boolean;
}

export class ViewReads {
  readonly #dispatcher: Dispatcher;
  readonly #semaphore: Semaphore;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
    this.#semaphore = new Semaphore(readingMax, dispatcher.options.connectionsMax);
  }

  /** Reads once the state is as fresh as requested. Throws BAD_REQUEST. */
  submit(call: Call, read: ViewRead, onView: OnView): void {
    const { level, revision = 0, accessRequest } = read;
    call.authorize(accessRequest);
    const timeoutMs = this.#dispatcher.timeoutMsOf(call);
    // Without the leader, this node cannot tell a future revision from one that it has not applied yet.
    const minRevision = Math.max(call.request.minRevision(), level.stale ? revision : 0);
    this.#dispatcher.assertOpen();
    const deadlineMs = read.waitsWithClient === true ? Number.POSITIVE_INFINITY : call.request.startedAtMs + timeoutMs;
    const start = (): void => this.#start(call, read, deadlineMs, onView);
    const barrier = barrierFor(this.#dispatcher.backend, level, minRevision);
    if (barrier === undefined) start();
    else this.#dispatcher.wait(call, barrier, timeoutMs, start);
  }

  #start(call: Call, read: ViewRead, deadlineMs: number, onView: OnView): void {
    const semaphore = read.streams ?? read.slots ?? this.#semaphore;
    const acquired = semaphore.acquire();
    if (acquired === undefined)
      throw new BalsaError("OVERLOADED", "this node has reached its limit of lists and streams");
    acquired
      .then(() => this.#read(call, read, deadlineMs, onView))
      .catch((error: unknown) => this.#dispatcher.fail(call.request, error))
      .finally(() => semaphore.release());
  }

  async #read(call: Call, read: ViewRead, deadlineMs: number, onView: OnView): Promise<void> {
    if (this.#dispatcher.options.clock.monotonic() > deadlineMs)
      throw new BalsaError("OVERLOADED", "the read waited behind others until its time ran out");
    for (let attempt = 1; call.request.isOpen; attempt++) {
      call.authorize(read.accessRequest);
      if (read.level.stale) call.requireCurrent();
      const onStreamEnd = read.streams === undefined ? undefined : call.abortOnRevocation();
      try {
        return await withReadView(this.#dispatcher.backend, read.level, onView);
      } catch (error) {
        if (!(error instanceof ReadViewClosedError) || attempt === attemptsMax) throw asClientError(error);
      } finally {
        onStreamEnd?.();
      }
    }
  }
}

/** What a read must wait for. Undefined if this node's state can be read now. */
export function barrierFor(backend: Backend, level: ReadFreshness, minRevision: number): IngressRequest | undefined {
  const { stale, byLease, redirect } = level;
  if (byLease) return { kind: "leaseRead", minRevision, redirect };
  if (!stale && minRevision === 0 && !redirect) return linearizableRead;
  const view = stale ? backend.view() : undefined;
  if (view !== undefined && (minRevision === 0 || view.revision() >= minRevision)) return undefined;
  return { kind: "read", stale, minRevision, redirect };
}

/** Opens a read view for `onView`, and closes it afterwards. Throws TOO_STALE. */
async function withReadView(backend: Backend, level: ReadFreshness, onView: OnView): Promise<void> {
  const view = openView(backend.view());
  const ageMs = level.stale ? ageOf(backend, level.maxAgeMs) : -1;
  const readView = view.readView();
  try {
    await onView(readView, ageMs);
  } finally {
    await readView.close();
  }
}

/**
 * The revision to read at: the given one, or the current one if undefined. Throws COMPACTED, and BAD_REQUEST for a
 * future revision.
 */
export function readableRevision(readView: ReadView, revision: number | undefined): number {
  if (revision === undefined) return readView.revision;
  switch (readView.availabilityOf(revision)) {
    case "readable":
      return revision;
    case "compacted":
      throw new StateError("COMPACTED", compactedDetail(readView.compactedRevision), readView.revision);
    case "future":
      throw new StateError(
        "BAD_REQUEST",
        `revision ${revision} lies in the future: the store is at ${readView.revision}`,
        readView.revision,
      );
  }
}

type Yielding = Pick<Dispatcher, "waiting"> & { readonly options: Pick<Dispatcher["options"], "clock"> };

/**
 * Yields to other work on this thread. While requests wait for the backend, it also sleeps briefly: they pass through a
 * dozen threads, which need the processors that a listing would keep busy.
 */
export function yieldToOthers({ waiting, options: { clock } }: Yielding): Promise<void> {
  return waiting === 0 ? new Promise((resolve) => clock.defer(resolve)) : clock.pace(yieldMs);
}

export function openView(view: StateView | undefined): StateView {
  if (view === undefined) throw new BalsaError("TOO_STALE", "the state of this node is not open");
  return view;
}

function asClientError(error: unknown): unknown {
  if (!(error instanceof ReadViewClosedError)) return error;
  return new BalsaError("TOO_STALE", "the state of this node was replaced while it was read; try again");
}
