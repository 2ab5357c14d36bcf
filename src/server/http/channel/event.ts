/**
 * @module
 * Encodes the server-sent events of a subscription to relayed messages.
 */

import type { Clock, ClockTimer } from "../../../base/async/clock.ts";
import type { RelayEvent, RelaySink } from "../../service/relay/streams.ts";
import type { EventSink } from "../watch/event.ts";

/** How long a client has to read the remaining events after its stream has ended. */
const lingerMs = 10_000;
const eventEnd = Buffer.from("\n\n");
const encodings = new WeakMap<readonly RelayEvent[], Buffer>();

export class RelayEventStream implements RelaySink {
  readonly #output: EventSink;
  readonly #clock: Clock;
  #linger: ClockTimer | undefined;

  constructor(output: EventSink, clock: Clock) {
    this.#output = output;
    this.#clock = clock;
  }

  get backlog(): number {
    return this.#output.writableLength;
  }

  send(events: readonly RelayEvent[]): void {
    const bytes = encodings.get(events) ?? Buffer.concat(events.flatMap(encode));
    encodings.set(events, bytes);
    // Without corking, node:http defers the write, and it would count as backlog.
    const { socket } = this.#output;
    socket?.cork();
    this.#output.write(bytes, ignore);
    socket?.uncork();
  }

  end(): void {
    this.#output.end();
    this.#linger = this.#clock.setTimer(lingerMs, () => this.abort()).unref();
  }

  abort(): void {
    this.#output.destroy();
  }

  /** Call when the connection has closed. */
  close(): void {
    this.#linger?.cancel();
  }
}

function encode(event: RelayEvent): readonly Uint8Array[] {
  if (event.kind === "keepAlive") return [Buffer.from(":"), eventEnd];
  if (event.kind === "messages") {
    // The node never parses the values, so they have a line of their own.
    const { key, publisher, number, after, values } = event.batch;
    const header = JSON.stringify({ key, publisher, number, after });
    return [Buffer.from(`event: messages\ndata: ${header}\ndata: `), values, eventEnd];
  }
  const { kind, ...data } = event;
  return [Buffer.from(`event: ${kind}\ndata: ${JSON.stringify(data)}`), eventEnd];
}

function ignore(): void {}
