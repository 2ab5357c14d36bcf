/**
 * @module
 * Encodes the server-sent events of a watch (HTML standard): changes, progress notifications, and the final event for a
 * client that lags.
 */

import { type Clock, type ClockTimer, systemClock } from "../../../base/async/clock.ts";
import type { KeyChange } from "../../../kv/state-view.ts";
import { itemObject, itemText, textOrBase64 } from "../../parse/item-json.ts";
import { type ChangeEncoder, type ChangeEvent, type WatchSink } from "../../service/watch/sink.ts";

/** Milliseconds after which an EventSource reconnects when its stream ends. */
const retryMs = 1000;

/** How long a client has to read the remaining events after its watch has ended. */
const lingerMs = 10_000;

/** The headers of every event stream. Without the charset, Python's `requests` decodes the events as Latin-1. */
export const eventStreamHeaders: readonly string[] = Object.entries({
  "Content-Type": "text/event-stream; charset=utf-8",
  "Cache-Control": "no-store",
  "X-Accel-Buffering": "no",
}).flat();

/** What a watch needs of the response that it streams to. */
export interface EventSink {
  /** Bytes that were written, but not yet sent. */
  readonly writableLength: number;
  /**
   * Null while the response is pipelined behind another. `setTimeout` closes the socket after that idle time; 0
   * disables it.
   */
  readonly socket: { cork(): void; uncork(): void; setTimeout(milliseconds: number): unknown } | null;
  /** `onFlushed` is called once the bytes are sent, or with an error if they never will be. */
  write(bytes: Uint8Array, onFlushed: (error?: Error | null) => void): unknown;
  end(): unknown;
  destroy(): unknown;
}

export class EventStream implements WatchSink {
  buffered = 0;
  onDrained: (() => void) | undefined = undefined;
  readonly #output: EventSink;
  readonly #encoders: Encoders;
  #chunks: Buffer[] = [];
  readonly #clock: Clock;
  #linger: ClockTimer | undefined;
  /** The writes that are not reported as sent. Under Bun, `writableLength` still includes a write during its callback. */
  #pendingWrites = 0;
  readonly #onFlushed = (error?: Error | null): void => {
    if (!error && --this.#pendingWrites === 0) this.onDrained?.();
  };

  constructor(output: EventSink, withPrevious: boolean, clock: Clock = systemClock) {
    this.#clock = clock;
    this.#output = output;
    this.#encoders = withPrevious ? encodersWithPrevious : plainEncoders;
  }

  get backlog(): number {
    return this.#pendingWrites === 0 ? 0 : this.#output.writableLength;
  }

  sizeOf(event: ChangeEvent): number {
    // The encodings differ only in their ids. The likelier one is measured, since `add` can then reuse it.
    return event.encode(event.change.ordinal === 0 ? this.#encoders.last : this.#encoders.inner).length;
  }

  add(event: ChangeEvent, isLast: boolean): void {
    const bytes = event.encode(isLast ? this.#encoders.last : this.#encoders.inner);
    this.#chunks.push(bytes);
    this.buffered += bytes.length;
  }

  flush(): void {
    const [only] = this.#chunks;
    const bytes = this.#chunks.length === 1 && only !== undefined ? only : Buffer.concat(this.#chunks);
    this.#clear();
    this.#write(bytes);
  }

  sendCreated(revision: number | null): void {
    this.#write(encodeStreamStart(revision));
  }

  sendProgress(revision: number | null): void {
    this.#write(encodeProgress(revision));
  }

  sendLagged(revision: number): void {
    this.#write(encodeLagged(revision));
  }

  setStallTimeout(timeoutMs: number): void {
    // The socket's own timeout also sees partial progress of one large write.
    this.#output.socket?.setTimeout(timeoutMs);
  }

  end(): void {
    this.#clear();
    this.#output.end();
    this.#linger = this.#clock.setTimer(lingerMs, () => this.#output.destroy()).unref();
  }

  close(): void {
    this.#linger?.cancel();
    this.#clear();
  }

  #clear(): void {
    this.#chunks = [];
    this.buffered = 0;
  }

  #write(bytes: Buffer): void {
    // Without corking, node:http defers the write, and its cost would fall outside every time slice.
    const { socket } = this.#output;
    this.#pendingWrites++;
    socket?.cork();
    this.#output.write(bytes, this.#onFlushed);
    socket?.uncork();
  }
}

/** Only the last event of a revision has the revision as its id, so an id never covers more than the client has received. */
type Encoders = Readonly<Record<"inner" | "last", ChangeEncoder>>;

const plainEncoders = createEncoders(false);
const encodersWithPrevious = createEncoders(true);

function createEncoders(withPrevious: boolean): Encoders {
  return {
    inner: (change) => encodeChange(change, `${change.revision}.${change.ordinal + 1}`, withPrevious),
    last: (change) => encodeChange(change, String(change.revision), withPrevious),
  };
}

function encodeChange(change: KeyChange, id: string, withPrevious: boolean): Buffer {
  const data = encodeChangeData(change, withPrevious ? change.previous : null);
  return Buffer.from(`id: ${id}\nevent: ${change.record === null ? "delete" : "put"}\ndata: ${data}\n\n`);
}

/** The JSON object of a change, with `previous` as its field `prev`. */
export function encodeChangeData({ revision, key, record }: KeyChange, previous: KeyChange["previous"]): string {
  if (record !== null && previous === null) return itemText(key, record);
  const item = record === null ? { ...textOrBase64("key", key), modRevision: revision } : itemObject(key, record);
  return JSON.stringify(previous === null ? item : { ...item, prev: itemObject(key, previous) });
}

/**
 * A keep-alive that reports the stream's position. Without it, a watch that was idle for long would resume from a
 * revision that is compacted by then, or miss changes made while it was disconnected.
 *
 * First comes a block with only an id. By the standard it is not an event, but an EventSource resumes from it. Then
 * comes a `progress` event, because the npm package `eventsource` (3 and 4) ignores the id of a block without data. The
 * block comes first, because older Balsa clients treat an unknown event with a new id as a failure.
 *
 * `revision` is null if the stream is in the middle of a revision; the id of its last event then gives the position.
 */
export function encodeProgress(revision: number | null): Buffer {
  if (revision === null) return Buffer.from(":\n\n");
  const data = JSON.stringify({ revision });
  return Buffer.from(`: ${revision}\nid: ${revision}\n\nid: ${revision}\nevent: progress\ndata: ${data}\n\n`);
}

/** The start of every stream; see `encodeProgress`. */
export function encodeStreamStart(revision: number | null): Buffer {
  return Buffer.concat([Buffer.from(`retry: ${retryMs}\n`), encodeProgress(revision)]);
}

/** The final event of a watch that lags. Everything up to `revision` has been sent. */
export function encodeLagged(revision: number): Buffer {
  return Buffer.from(`id: ${revision}\nevent: lagged\ndata: ${JSON.stringify({ resume: revision })}\n\n`);
}
