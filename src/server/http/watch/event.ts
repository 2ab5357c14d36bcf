/**
 * @module
 * What a watch's stream is made of (the HTML standard's event streams): changes, signs of life, the last words to a
 * reader that is too slow.
 */

import type { KeyChange } from "../../../kv/state-view.ts";
import { itemObject, textOrBase64 } from "../../parse/item-json.ts";
import { type ChangeEncoder, type ChangeEvent, type WatchSink } from "../../service/watch/sink.ts";

/** Milliseconds after which an EventSource comes back when its stream ends. */
const retryMs = 1000;

/** A reader whose watch was ended has so long to take what is left. */
const lingerMs = 10_000;

/** What a watch needs of the response that it streams to. */
export interface EventSink {
  /** Bytes written that the client's connection has not taken yet. */
  readonly writableLength: number;
  /** Null while the answer waits behind another of its connection. `setTimeout` cuts it when nothing moves for so long; 0 does not. */
  readonly socket: { cork(): void; uncork(): void; setTimeout(milliseconds: number): unknown } | null;
  /** `onTaken` is called once the client's connection has taken them; with an error, when it never will. */
  write(bytes: Uint8Array, onTaken: (error?: Error | null) => void): unknown;
  end(): unknown;
  destroy(): unknown;
}

export class EventStream implements WatchSink {
  buffered = 0;
  onDrained: (() => void) | undefined = undefined;
  readonly #output: EventSink;
  readonly #encoders: Encoders;
  #pieces: Buffer[] = [];
  #linger: NodeJS.Timeout | undefined;
  readonly #onTaken = (error?: Error | null): void => {
    if (!error && this.backlog === 0) this.onDrained?.();
  };

  constructor(output: EventSink, withPrevious: boolean) {
    this.#output = output;
    this.#encoders = withPrevious ? encodersWithPrevious : plainEncoders;
  }

  get backlog(): number {
    return this.#output.writableLength;
  }

  sizeOf(event: ChangeEvent): number {
    return event.encode(this.#encoders.last).length;
  }

  add(event: ChangeEvent, isLast: boolean): void {
    const bytes = event.encode(isLast ? this.#encoders.last : this.#encoders.inner);
    this.#pieces.push(bytes);
    this.buffered += bytes.length;
  }

  flush(): void {
    const [only] = this.#pieces;
    const bytes = this.#pieces.length === 1 && only !== undefined ? only : Buffer.concat(this.#pieces);
    this.#clear();
    this.#write(bytes);
  }

  sendCreated(revision: number | null): void {
    this.#write(encodeBeginning(revision));
  }

  sendProgress(revision: number | null): void {
    this.#write(encodeProgress(revision));
  }

  sendLagged(revision: number): void {
    this.#write(encodeLagged(revision));
  }

  setStallTimeout(timeoutMs: number): void {
    // The socket's own time limit sees also a part of one large write being taken.
    this.#output.socket?.setTimeout(timeoutMs);
  }

  end(): void {
    this.#clear();
    this.#output.end();
    this.#linger = setTimeout(() => this.#output.destroy(), lingerMs).unref();
  }

  close(): void {
    clearTimeout(this.#linger);
    this.#clear();
  }

  #clear(): void {
    this.#pieces = [];
    this.buffered = 0;
  }

  #write(bytes: Buffer): void {
    // Left to itself, node:http writes after the turn: the time it takes would be in nobody's slice.
    const { socket } = this.#output;
    socket?.cork();
    this.#output.write(bytes, this.#onTaken);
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

function encodeChange({ revision, key, record, previous }: KeyChange, id: string, withPrevious: boolean): Buffer {
  const item = record === null ? { ...textOrBase64("key", key), modRevision: revision } : itemObject(key, record);
  const shown = withPrevious && previous !== null ? { ...item, prev: itemObject(key, previous) } : item;
  return Buffer.from(`id: ${id}\nevent: ${record === null ? "delete" : "put"}\ndata: ${JSON.stringify(shown)}\n\n`);
}

/**
 * A sign of life that says how far the stream is. Without it, a watch that was quiet for long would resume from a revision
 * that is compacted by then, or miss what came while it was away.
 *
 * First comes a block with an id alone. By the standard it is no event, but an EventSource resumes from it. Then comes an
 * event of its own kind, because the npm package `eventsource` (3 and 4) forgets the id of a block without data. The block
 * comes first, because older clients of Balsa take an unknown event with a new id for a failure.
 *
 * `revision` null: the stream stands in the middle of a command, and the id of its last event tells.
 */
export function encodeProgress(revision: number | null): Buffer {
  if (revision === null) return Buffer.from(":\n\n");
  const data = JSON.stringify({ revision });
  return Buffer.from(`: ${revision}\nid: ${revision}\n\nid: ${revision}\nevent: progress\ndata: ${data}\n\n`);
}

/** How each stream begins; see `encodeProgress`. */
export function encodeBeginning(revision: number | null): Buffer {
  return Buffer.concat([Buffer.from(`retry: ${retryMs}\n`), encodeProgress(revision)]);
}

/** Everything up to `revision` has been given. */
export function encodeLagged(revision: number): Buffer {
  return Buffer.from(`id: ${revision}\nevent: lagged\ndata: ${JSON.stringify({ resume: revision })}\n\n`);
}
