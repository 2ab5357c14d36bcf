/**
 * @module
 * One Watch stream: creates and cancels its watches. Requests are handled one at a time, because clients match `created`
 * responses to requests by their order. Those that queue up meanwhile share the next read barrier.
 */

import { ByteBudget } from "../../base/async/byte-budget.ts";
import { rangeOfKey } from "../../kv/permission.ts";
import { afterRevision, compareBytes } from "../../kv/rows/keys.ts";
import type { Call } from "../../server/service/auth/access.ts";
import type { Service } from "../../server/service/service.ts";
import type { WatchableRevisions } from "../../server/service/watch/hub.ts";
import type { WatchedRange, WatcherOptions } from "../../server/service/watch/watcher.ts";
import type { EtcdContext } from "../context.ts";
import { type EtcdError, etcdError } from "../errors.ts";
import type { Handlers, RequestOf } from "../methods.ts";
import type { Decoded } from "../schema/types.ts";
import { largeRevisionBytesMax } from "./large-revisions.ts";
import { WatchOutput, type WatchRpc } from "./output.ts";
import { noWatchId, type OpenWatch, WatchProgress } from "./progress.ts";
import { ResponseSink } from "./sink.ts";

export const watchesPerStreamMax = 10_000;

/** The stream is not read while its queue has this many requests, or this many bytes. */
const queuedMax = 256;
const queuedBytesMax = 64 * 1024;

type CreateRequest = Decoded<"WatchCreateRequest">;

type Barrier = Required<Pick<WatcherOptions, "stale" | "hasPassedBarrier">>;

interface QueuedRequest {
  readonly request: RequestOf<"Watch">;
  readonly bytes: number;
}

export class EtcdWatchStream {
  readonly #context: EtcdContext;
  readonly #rpc: WatchRpc;
  readonly #output: WatchOutput;
  readonly #largeRevisions: ByteBudget;
  readonly #watches = new Map<bigint, OpenWatch>();
  /** Watches that a compaction has canceled, oldest first. As in etcd, each keeps its id until its client cancels it. */
  readonly #compacted = new Set<bigint>();
  readonly #progress: WatchProgress;
  #nextId = 0n;
  readonly #queue: QueuedRequest[] = [];
  #queuedBytes = 0;
  /** How many requests at the head of the queue had arrived before the last passed read barrier began. */
  #covered = 0;
  #isStarting = false;
  #isDraining = false;

  constructor(context: EtcdContext, rpc: WatchRpc, largeRevisions: ByteBudget) {
    this.#context = context;
    this.#rpc = rpc;
    this.#output = new WatchOutput(context, rpc);
    this.#largeRevisions = largeRevisions;
    this.#progress = new WatchProgress(this.#output, this.#watches);
  }

  onMessage(request: RequestOf<"Watch">): void {
    const bytes = this.#rpc.requestBytes;
    this.#queue.push({ request, bytes });
    this.#queuedBytes += bytes;
    this.#drain();
  }

  close(): void {
    this.#queue.length = 0;
    this.#progress.close();
    for (const watchId of [...this.#watches.keys()]) this.#remove(watchId);
  }

  /** Handles queued requests until a watch has to wait. */
  #drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    try {
      while (!this.#isStarting) {
        const next = this.#queue.shift();
        if (next === undefined) break;
        this.#queuedBytes -= next.bytes;
        const isCovered = this.#covered > 0;
        if (isCovered) this.#covered--;
        this.#handle(next.request, isCovered);
      }
    } catch (error) {
      // The caller may be the previous watch, which must not get this error.
      this.#rpc.fail(error);
    }
    this.#isDraining = false;
    if (this.#queue.length >= queuedMax || this.#queuedBytes >= queuedBytesMax) this.#rpc.pause();
    else this.#rpc.resume();
  }

  /** An empty request is ignored. */
  #handle({ createRequest, cancelRequest, progressRequest }: RequestOf<"Watch">, isCovered: boolean): void {
    if (createRequest !== undefined) this.#create(createRequest, isCovered);
    else if (cancelRequest !== undefined) this.#cancel(cancelRequest.watchId);
    else if (progressRequest !== undefined) this.#progress.request();
  }

  #create(request: CreateRequest, isCovered: boolean): void {
    const watched = watchedRangeOf(request);
    const { keyBytesMax } = this.#context.options;
    // The end of a range may be the longest key with a zero appended.
    if (request.key.length > keyBytesMax || request.rangeEnd.length > keyBytesMax + 1)
      return this.#reject(`balsa: a key has at most ${keyBytesMax} bytes`);
    if (watched === undefined) return this.#reject("mvcc: watcher range is empty");
    if (request.watchId !== 0n && this.#isTaken(request.watchId))
      return this.#reject("mvcc: duplicate watch ID provided on the WatchStream");
    if (request.watchId === noWatchId) return this.#reject("balsa: -1 is not a watch ID");
    if (this.#watches.size >= watchesPerStreamMax)
      return this.#reject(`balsa: a stream has at most ${watchesPerStreamMax} watches`);
    this.#isStarting = true;
    this.#start(request, watched, { stale: !this.#context.service.hasLeader, hasPassedBarrier: isCovered });
  }

  /**
   * A watch starts with a read barrier, so that it knows of every acknowledged write and compaction. Without a leader it
   * starts from this node's state, as in etcd.
   */
  #start(request: CreateRequest, watched: WatchedRange, barrier: Barrier): void {
    const covered = barrier.hasPassedBarrier ? this.#covered : this.#queue.length;
    const onDone = (hasPassedBarrier: boolean): void => {
      if (hasPassedBarrier) this.#covered = covered;
      this.#isStarting = false;
      this.#drain();
    };
    const onError = (error: EtcdError): void => {
      if (error.status === "unavailable") {
        if (barrier.hasPassedBarrier) return this.#start(request, watched, { ...barrier, hasPassedBarrier: false });
        return barrier.stale ? this.#rpc.fail(error) : this.#start(request, watched, { ...barrier, stale: true });
      }
      if (error.code === "COMPACTED") this.#createCompacted(this.#takeId(request));
      else this.#reject(reasonOf(error));
      onDone(error.code === "COMPACTED");
    };
    this.#rpc.operation((call) => this.#watch(call, request, watched, barrier, () => onDone(true)), onError);
  }

  #watch(call: Call, request: CreateRequest, watched: WatchedRange, barrier: Barrier, onStarted: () => void): void {
    const after = request.startRevision === 0 ? null : afterRevision(request.startRevision - 1);
    const options = {
      ranges: [watched],
      after,
      maxAgeMs: Infinity,
      ...barrier,
      includesCompacted: true,
      waitsForClient: true,
    };
    this.#context.service.watches.watch(call, options, (revision, start) => {
      const watchId = this.#takeId(request);
      const sink = new ResponseSink(this.#output, {
        watchId,
        revision,
        request,
        largeRevisions: this.#largeRevisions,
        onEnded: () => this.#onEnded(watchId),
        onFailed: (reason) => this.#cancel(watchId, reason),
      });
      const { progressNotify } = request;
      this.#watches.set(watchId, { handle: start(sink), sink, after: after?.revision ?? revision, progressNotify });
      // The stream may have closed during the read barrier.
      if (!this.#rpc.isOpen) this.#remove(watchId);
      onStarted();
    });
  }

  #isTaken(watchId: bigint): boolean {
    return this.#watches.has(watchId) || this.#compacted.has(watchId);
  }

  #takeId({ watchId }: CreateRequest): bigint {
    if (watchId !== 0n) return watchId;
    while (this.#isTaken(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #reject(cancelReason: string): void {
    this.#output.send(this.#revisions.current, { watchId: noWatchId, created: true, canceled: true, cancelReason });
  }

  #createCompacted(watchId: bigint): void {
    this.#output.send(this.#revisions.current, { watchId, created: true });
    this.#cancelCompacted(watchId);
  }

  /** The service ends a watch only if the node stops, or its next changes are compacted. */
  #onEnded(watchId: bigint): void {
    if (this.#context.service.stopping) return this.#rpc.fail(etcdError("stopped"));
    this.#remove(watchId);
    try {
      this.#cancelCompacted(watchId);
    } catch (error) {
      this.#rpc.fail(error);
    }
  }

  /** The header has no revision, so that no client resumes from it. */
  #cancelCompacted(watchId: bigint): void {
    this.#output.send(0, { watchId, canceled: true, compactRevision: this.#revisions.first });
    this.#compacted.add(watchId);
    const [oldest] = this.#compacted;
    if (oldest !== undefined && this.#compacted.size > watchesPerStreamMax) this.#compacted.delete(oldest);
  }

  /** An unknown id gets no response. */
  #cancel(watchId: bigint, cancelReason?: string): void {
    if (!this.#remove(watchId) && !this.#compacted.delete(watchId)) return;
    this.#output.send(cancelReason === undefined ? this.#revisions.current : 0, {
      watchId,
      canceled: true,
      cancelReason,
    });
  }

  #remove(watchId: bigint): boolean {
    this.#watches.get(watchId)?.handle.onClosed();
    return this.#watches.delete(watchId);
  }

  get #revisions(): WatchableRevisions {
    return this.#context.service.watches.revisions;
  }
}

/** Copies the keys. An empty key stands for the lowest one. Undefined if the range is empty. */
function watchedRangeOf({ key, rangeEnd }: CreateRequest): WatchedRange | undefined {
  const from = key.length === 0 ? new Uint8Array(1) : new Uint8Array(key);
  if (rangeEnd.length === 0) return { key: from, range: rangeOfKey(from) };
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { key: null, range: { from, to: null } };
  return compareBytes(from, rangeEnd) < 0 ? { key: null, range: { from, to: new Uint8Array(rangeEnd) } } : undefined;
}

/** etcd prints a gRPC status here. Its Go client compares the text to decide whether to authenticate again. */
function reasonOf({ status, message }: EtcdError): string {
  return `rpc error: code = ${status.charAt(0).toUpperCase()}${status.slice(1)} desc = ${message}`;
}

// The Watch service.

const largeRevisionsByNode = new WeakMap<Service, ByteBudget>();

export const watchHandlers: Handlers = {
  /** The end of the client's requests does not end its watches. */
  Watch(context, { request: rpc }) {
    const largeRevisions = largeRevisionsByNode.getOrInsertComputed(
      context.service,
      () => new ByteBudget(largeRevisionBytesMax),
    );
    const stream = new EtcdWatchStream(context, rpc, largeRevisions);
    rpc.onMessage = (request) => stream.onMessage(request);
    rpc.onClosed = () => stream.close();
  },
};
