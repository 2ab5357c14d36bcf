/**
 * @module
 * What a protocol provides for a watch: a sink that encodes its events, and reports what the client has not read yet.
 */

import type { KeyChange } from "../../../kv/state-view.ts";

export type ChangeEncoder = (change: KeyChange) => Buffer;

/** A change that is shared by all watches of its key, so that each encoding is made once. */
export class ChangeEvent {
  readonly change: KeyChange;
  readonly #encodings: (readonly [ChangeEncoder, Buffer])[] = [];

  constructor(change: KeyChange) {
    this.change = change;
  }

  /** The result is cached by the identity of `encoder`. */
  encode(encoder: ChangeEncoder): Buffer {
    for (const encoding of this.#encodings) if (encoding[0] === encoder) return encoding[1];
    const bytes = encoder(this.change);
    this.#encodings.push([encoder, bytes]);
    return bytes;
  }
}

export interface WatchSink {
  /** Bytes that were sent, and that the client has not read yet. */
  readonly backlog: number;
  /** Bytes that were added, and not flushed yet. */
  readonly buffered: number;
  /** Set by the service. The sink calls it when the backlog has become empty. */
  onDrained: (() => void) | undefined;

  /** The bytes that `add` would buffer for the event. */
  sizeOf(event: ChangeEvent): number;
  /** Buffers an event. `isLast`: this watch gets no further event of the same revision. */
  add(event: ChangeEvent, isLast: boolean): void;
  /** Sends the buffered events. After a read of the history, they are all events up to the revision `through`. */
  flush(through?: number): void;
  /** Sends the first message. `revision` is as in `sendProgress`. */
  sendCreated(revision: number | null): void;
  /** Sends a keep-alive. All events up to `revision` have been sent; it is null in the middle of a revision. */
  sendProgress(revision: number | null): void;
  /** Tells the client to resume after `revision`: it is too slow, or the history is compacted. `end` follows. */
  sendLagged(revision: number): void;
  /** Closes the connection if the client reads nothing for this long. 0 turns the timeout off. */
  setStallTimeout(timeoutMs: number): void;
  /** Drops the buffered events, and ends the stream after those that were sent. */
  end(): void;
  /** The client is gone: releases buffers and timers. */
  close(): void;
}
