/**
 * @module
 * The streams on which this node's clients receive relayed messages, without I/O.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { Backlogs } from "../watch/backlogs.ts";
import type { StreamSlots } from "../watch/stream-slots.ts";
import type { RelayBatch } from "./frame.ts";
import type { KeyFilter } from "./key-filter.ts";

/** `used` lists the stream's keys that may ever have had relayed messages. */
export type RelayEvent =
  | {
      readonly kind: "open";
      readonly id: string;
      readonly replaced: readonly string[];
      readonly used: readonly string[];
    }
  | { readonly kind: "messages"; readonly batch: RelayBatch }
  | { readonly kind: "gap"; readonly used: readonly string[] }
  /** The last event of a stream that another one continues. */
  | { readonly kind: "replaced" }
  | { readonly kind: "keepAlive" };

export interface RelaySink {
  /** Bytes that were sent, and that the client has not read yet. */
  readonly backlog: number;
  /** All sinks of a batch get the same array, so that it is encoded once. */
  send(events: readonly RelayEvent[]): void;
  /** Ends the stream after the events that were sent. */
  end(): void;
  /** Closes the connection at once. */
  abort(): void;
}

export interface SubscribeRequest {
  readonly keys: readonly string[];
  /** Each of these streams that is open at this node ends, and the new one continues with the keys listed for it. */
  readonly replaces: readonly { readonly id: string; readonly keys: readonly string[] }[];
}

interface Stream {
  readonly id: string;
  readonly keys: readonly string[];
  readonly sink: RelaySink;
}

/** A client with a larger backlog is disconnected, and so learns of its gap. */
export const backlogBytesMax: number = 4 * 1024 * 1024;
const keyOverheadBytes = 256;

export class RelayStreams {
  readonly #usedKeys: KeyFilter;
  readonly #slots: StreamSlots;
  readonly #byId = new Map<string, Stream>();
  readonly #byKey = new Map<string, Set<Stream>>();
  readonly #totalBytesMax: number;
  readonly #backlogs: Backlogs;
  #keyBytes = 0;

  /** `totalBytesMax` limits the backlogs of all streams, and separately their keys. */
  constructor(usedKeys: KeyFilter, slots: StreamSlots, totalBytesMax: number) {
    this.#usedKeys = usedKeys;
    this.#slots = slots;
    this.#totalBytesMax = totalBytesMax;
    this.#backlogs = new Backlogs({ bytesMax: backlogBytesMax, totalBytesMax });
  }

  /** Throws OVERLOADED. A stream that replaces an open stream takes over its slot. */
  checkCapacity(keys: readonly string[], replaces: SubscribeRequest["replaces"] = []): void {
    if (!replaces.some(({ id }) => this.#byId.has(id))) this.#slots.check();
    if (this.#keyBytes + bytesOf(keys) > this.#totalBytesMax)
      throw new BalsaError("OVERLOADED", "this node has as many subscribers of channels as it can hold");
  }

  open(id: string, request: SubscribeRequest, sink: RelaySink): void {
    const replaced = request.replaces.filter((each) => this.#byId.has(each.id));
    for (const each of replaced) this.#end(each.id, [{ kind: "replaced" }]);
    const keys = [...new Set([...request.keys, ...replaced.flatMap((each) => each.keys)])];
    const stream: Stream = { id, keys, sink };
    this.#byId.set(id, stream);
    this.#slots.acquire(stream);
    this.#keyBytes += bytesOf(keys);
    for (const key of keys) this.#byKey.getOrInsertComputed(key, () => new Set()).add(stream);
    this.#send(stream, [{ kind: "open", id, replaced: replaced.map((each) => each.id), used: this.#usedBy(stream) }]);
  }

  /** Call when the connection has closed. */
  remove(id: string): void {
    const stream = this.#byId.get(id);
    if (stream === undefined) return;
    this.#byId.delete(id);
    this.#slots.release(stream);
    this.#keyBytes -= bytesOf(stream.keys);
    this.#backlogs.remove(stream.sink);
    for (const key of stream.keys) {
      const streams = this.#byKey.get(key);
      streams?.delete(stream);
      if (streams?.size === 0) this.#byKey.delete(key);
    }
  }

  /** Each run of batches with the same key is one write. */
  deliver(batches: readonly RelayBatch[]): void {
    let events: RelayEvent[] = [];
    for (const [at, batch] of batches.entries()) {
      events.push({ kind: "messages", batch });
      if (batches[at + 1]?.key === batch.key) continue;
      for (const stream of this.#byKey.get(batch.key) ?? []) this.#send(stream, events);
      events = [];
    }
  }

  reportGap(): void {
    for (const stream of this.#byId.values()) this.#send(stream, [{ kind: "gap", used: this.#usedBy(stream) }]);
  }

  keepAlive(): void {
    const events = [{ kind: "keepAlive" }] as const;
    for (const stream of this.#byId.values()) this.#send(stream, events);
  }

  endAll(): void {
    for (const id of this.#byId.keys()) this.#end(id, []);
  }

  #end(id: string, last: readonly RelayEvent[]): void {
    const sink = this.#byId.get(id)?.sink;
    this.remove(id);
    if (last.length > 0) sink?.send(last);
    sink?.end();
  }

  #usedBy({ keys }: Stream): readonly string[] {
    return keys.filter((key) => this.#usedKeys.mayHave(key));
  }

  #send({ id, sink }: Stream, events: readonly RelayEvent[]): void {
    if (this.#backlogs.isOverLimit(sink, sink.backlog)) {
      this.remove(id);
      return sink.abort();
    }
    sink.send(events);
    this.#backlogs.measure(sink, sink.backlog);
  }
}

function bytesOf(keys: readonly string[]): number {
  return keys.reduce((sum, key) => sum + keyOverheadBytes + key.length, 0);
}
