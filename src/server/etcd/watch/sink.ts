/**
 * @module
 * The events of one watch as responses on its stream. A response has whole revisions. Its fragments follow each other
 * directly, because etcd's Go client assembles one response at a time.
 */

import type { ClockTimer } from "../../../base/async/clock.ts";
import type { KeyChange } from "../../../kv/state-view.ts";
import type { ChangeEvent, WatchSink } from "../../service/watch/sink.ts";
import { EtcdError } from "../errors.ts";
import { enums } from "../schema/table.ts";
import type { Decoded } from "../schema/types.ts";
import { eventBytes, eventOf, fragmentsOf, type WatchEvent } from "./events.ts";
import { type LargeRevisions, smallRevisionBytesMax } from "./large-revisions.ts";
import type { WatchOutput } from "./output.ts";

/** A client that leaves a large revision unread for this long is disconnected. */
const largeStallMsMax = 30_000;

export interface SinkOptions {
  readonly watchId: bigint;
  /** The store's revision when the watch was accepted. */
  readonly revision: number;
  readonly request: Pick<Decoded<"WatchCreateRequest">, "filters" | "prevKv" | "fragment">;
  readonly largeRevisions: LargeRevisions;
  /** The service has ended the watch. */
  readonly onEnded: () => void;
  /** The watch cannot continue, and must be canceled with this reason. */
  readonly onFailed: (reason: string) => void;
}

export class ResponseSink implements WatchSink {
  /** Counts whole revisions only: the rest cannot be flushed. */
  buffered = 0;
  onDrained: (() => void) | undefined = undefined;
  /** Set whenever events are sent. */
  hasSentEvents = false;
  readonly #output: WatchOutput;
  readonly #options: Omit<SinkOptions, "request">;
  readonly #wantsPuts: boolean;
  readonly #wantsDeletes: boolean;
  readonly #withPrevious: boolean;
  readonly #mayFragment: boolean;
  /** The first `#wholeCount` are of whole revisions. */
  #events: WatchEvent[] = [];
  #wholeCount = 0;
  #partialBytes = 0;
  /** The bytes reserved in `largeRevisions`: for the partial revision, and for whole ones that are unread. */
  #reservedPartial = 0;
  #reservedWhole = 0;
  /** The bytes sent since the stream's backlog was last empty. */
  #unreadBytes = 0;
  #stallTimer: ClockTimer | undefined;

  constructor(output: WatchOutput, { request, ...options }: SinkOptions) {
    this.#output = output;
    this.#options = options;
    this.#wantsPuts = !request.filters.includes(enums.FilterType.NOPUT);
    this.#wantsDeletes = !request.filters.includes(enums.FilterType.NODELETE);
    this.#withPrevious = request.prevKv;
    this.#mayFragment = request.fragment;
  }

  /** This watch's part of the stream's backlog. */
  get backlog(): number {
    return Math.min(this.#unreadBytes, this.#output.rpc.backlog);
  }

  sizeOf({ change }: ChangeEvent): number {
    return this.#wants(change) ? eventBytes(eventOf(change, this.#withPrevious)) : 0;
  }

  add({ change }: ChangeEvent, isLast: boolean): void {
    if (this.#wants(change)) {
      const event = eventOf(change, this.#withPrevious);
      this.#events.push(event);
      this.#partialBytes += eventBytes(event);
      if (this.#events.length > this.#wholeCount + 1 && !this.#reserve(change.revision)) return;
    }
    if (!isLast) return;
    this.#wholeCount = this.#events.length;
    this.buffered += this.#partialBytes;
    this.#reservedWhole += this.#reservedPartial;
    this.#partialBytes = 0;
    this.#reservedPartial = 0;
  }

  #wants({ record }: KeyChange): boolean {
    return record === null ? this.#wantsDeletes : this.#wantsPuts;
  }

  /** Reserves memory for the partial revision if it is large. Otherwise ends the watch, and returns false. */
  #reserve(revision: number): boolean {
    if (this.#partialBytes <= smallRevisionBytesMax) return true;
    const { largeRevisions, onFailed } = this.#options;
    if (largeRevisions.reserve(this.#partialBytes - this.#reservedPartial)) {
      this.#reservedPartial = this.#partialBytes;
      return true;
    }
    this.flush();
    if (this.#partialBytes > largeRevisions.bytesMax)
      onFailed(`balsa: the events of revision ${revision} have more than ${largeRevisions.bytesMax} bytes`);
    else this.#output.rpc.fail(new EtcdError("unavailable", "balsa: too many watches receive large revisions"));
    return false;
  }

  flush(): void {
    const events = this.#events.splice(0, this.#wholeCount);
    this.#wholeCount = 0;
    this.buffered = 0;
    const revision = events.at(-1)?.kv?.modRevision;
    if (revision === undefined) return;
    const output = this.#output;
    const { watchId } = this.#options;
    const fragments = this.#mayFragment ? fragmentsOf(events, output.context.options.requestBytesMax) : [events];
    for (const part of fragments)
      this.#unreadBytes += output.send(revision, { watchId, events: part, fragment: part !== fragments.at(-1) });
    this.hasSentEvents = true;
    output.eventRevision = Math.max(output.eventRevision, revision);
    if (this.#reservedWhole > 0) this.setStallTimeout(0);
    output.whenDrained(this.#onRead);
  }

  readonly #onRead = (): void => {
    this.#unreadBytes = 0;
    // A large revision is flushed as soon as it is whole, so none is still buffered.
    this.#options.largeRevisions.release(this.#reservedWhole);
    this.#reservedWhole = 0;
    this.#stallTimer?.cancel();
    this.onDrained?.();
  };

  sendCreated(): void {
    this.#output.send(this.#options.revision, { watchId: this.#options.watchId, created: true });
  }

  /** The transport keeps the connection alive. Progress is sent only to clients that request it. */
  sendProgress(): void {}

  /** `end` follows, and reports the compaction. */
  sendLagged(): void {}

  setStallTimeout(requestedMs: number): void {
    this.#stallTimer?.cancel();
    const timeoutMs = requestedMs === 0 && this.#reservedWhole > 0 ? largeStallMsMax : requestedMs;
    if (timeoutMs === 0) return;
    const { readBytes, context, rpc } = this.#output;
    const check = (): void => {
      if (this.#output.readBytes > readBytes) this.setStallTimeout(requestedMs);
      else rpc.abort();
    };
    this.#stallTimer = context.service.clock.setTimer(timeoutMs, check).unref();
  }

  end(): void {
    this.#options.onEnded();
  }

  /** What was sent stays reserved until the stream has drained or closed. */
  close(): void {
    this.#options.largeRevisions.release(this.#reservedPartial);
    this.#reservedPartial = 0;
    this.#events = [];
    this.#wholeCount = 0;
    this.#partialBytes = 0;
    this.buffered = 0;
    if (this.#reservedWhole === 0) this.#stallTimer?.cancel();
  }
}
