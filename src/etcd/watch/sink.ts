/**
 * @module
 * The events of one watch as responses on its stream. A response has whole revisions. Its fragments follow each other
 * directly, because etcd's Go client assembles one response at a time.
 */

import type { ByteBudget } from "../../base/async/byte-budget.ts";
import type { ClockTimer } from "../../base/async/clock.ts";
import type { KeyChange } from "../../kv/state-view.ts";
import type { ChangeEvent, WatchSink } from "../../server/service/watch/sink.ts";
import { EtcdError } from "../errors.ts";
import { keyValueOf } from "../kv/responses.ts";
import { enums } from "../schema/table.ts";
import type { Decoded, Encodable } from "../schema/types.ts";
import { smallRevisionBytesMax } from "./large-revisions.ts";
import type { WatchOutput } from "./output.ts";

export interface SinkOptions {
  readonly watchId: bigint;
  /** The store's revision when the watch was accepted. */
  readonly revision: number;
  readonly request: Pick<Decoded<"WatchCreateRequest">, "filters" | "prevKv" | "fragment">;
  readonly largeRevisions: ByteBudget;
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
  /** The part of `#partialBytes` that is reserved in `largeRevisions`. */
  #reservedBytes = 0;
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
    this.#release();
  }

  #release(): void {
    this.#options.largeRevisions.release(this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#partialBytes = 0;
  }

  #wants({ record }: KeyChange): boolean {
    return record === null ? this.#wantsDeletes : this.#wantsPuts;
  }

  /** Reserves memory for the partial revision if it is large. Otherwise ends the watch, and returns false. */
  #reserve(revision: number): boolean {
    if (this.#partialBytes <= smallRevisionBytesMax) return true;
    const { largeRevisions, onFailed } = this.#options;
    if (largeRevisions.reserve(this.#partialBytes - this.#reservedBytes)) {
      this.#reservedBytes = this.#partialBytes;
      return true;
    }
    this.flush();
    if (this.#partialBytes > largeRevisions.bytesMax)
      onFailed(`balsa: the events of revision ${revision} have more than ${largeRevisions.bytesMax} bytes`);
    else this.#output.rpc.fail(new EtcdError("unavailable", "balsa: too many watches receive large revisions"));
    return false;
  }

  flush(through?: number): void {
    const events = this.#events.splice(0, this.#wholeCount);
    this.#wholeCount = 0;
    this.buffered = 0;
    const last = events.at(-1)?.kv?.modRevision;
    if (last === undefined) return;
    // Some clients resume after the header's revision, so it is never ahead of the watch.
    const revision = through ?? last;
    const output = this.#output;
    const { watchId } = this.#options;
    const fragments = this.#mayFragment ? fragmentsOf(events, output.context.options.requestBytesMax) : [events];
    for (const part of fragments)
      this.#unreadBytes += output.send(revision, { watchId, events: part, fragment: part !== fragments.at(-1) });
    this.hasSentEvents = true;
    output.eventRevision = Math.max(output.eventRevision, revision);
    output.whenDrained(this.#onRead);
  }

  readonly #onRead = (): void => {
    this.#unreadBytes = 0;
    this.onDrained?.();
  };

  sendCreated(): void {
    this.#output.send(this.#options.revision, { watchId: this.#options.watchId, created: true });
  }

  /** The transport keeps the connection alive. Progress is sent only to clients that request it. */
  sendProgress(): void {}

  /** `end` follows, and reports the compaction. */
  sendLagged(): void {}

  setStallTimeout(timeoutMs: number): void {
    this.#stallTimer?.cancel();
    if (timeoutMs === 0) return;
    const { readBytes, context, rpc } = this.#output;
    const check = (): void => {
      if (this.#output.readBytes > readBytes) this.setStallTimeout(timeoutMs);
      else rpc.fail(new EtcdError("unavailable", "balsa: the client reads nothing, and other watches need its memory"));
    };
    this.#stallTimer = context.service.clock.setTimer(timeoutMs, check).unref();
  }

  end(): void {
    this.#options.onEnded();
  }

  close(): void {
    this.#release();
    this.#events = [];
    this.#wholeCount = 0;
    this.buffered = 0;
    this.#stallTimer?.cancel();
  }
}

// A change as an event of etcd's API, and the division of events into fragments.

type WatchEvent = Encodable<"Event">;

/** At least the encoded size of a key's numbers, tags and lengths. */
const keyValueOverheadBytes = 56;

function eventOf({ key, revision, record, previous }: KeyChange, withPrevious: boolean): WatchEvent {
  const prevKv = withPrevious && previous !== null ? keyValueOf(key, previous) : undefined;
  if (record === null) return { type: enums.EventType.DELETE, kv: { key, modRevision: revision }, prevKv };
  return { type: enums.EventType.PUT, kv: keyValueOf(key, record), prevKv };
}

/** An upper bound on the event's size as protobuf. */
export function eventBytes({ kv, prevKv }: WatchEvent): number {
  return keyValueBytes(kv) + keyValueBytes(prevKv);
}

function keyValueBytes(kv: WatchEvent["kv"]): number {
  return kv === undefined ? 0 : keyValueOverheadBytes + (kv.key?.length ?? 0) + (kv.value?.length ?? 0);
}

/** Each fragment is smaller than `bytesMax`, or has one event. */
function fragmentsOf(events: readonly WatchEvent[], bytesMax: number): readonly (readonly WatchEvent[])[] {
  const fragments: WatchEvent[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const event of events) {
    bytes += eventBytes(event);
    if (bytes >= bytesMax) {
      fragments.push([]);
      bytes = eventBytes(event);
    }
    fragments.at(-1)?.push(event);
  }
  return fragments;
}
