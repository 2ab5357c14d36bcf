/**
 * @module
 * Clients of `GET /watch` that reconnect automatically: one on node:http that tracks its own position, and a real
 * EventSource.
 */

import { get, type IncomingMessage } from "node:http";
import { EventSource } from "eventsource";
import { sleep } from "../../../src/base/async/timer.ts";

/** One event, as a client received it. */
export interface SeenEvent {
  readonly id: string;
  readonly event: string;
  readonly key: string;
  /** Null for a deletion. */
  readonly value: string | null;
}

export interface WatchClient {
  readonly name: string;
  readonly seen: readonly SeenEvent[];
  /** The number of reconnects. */
  readonly resumed: number;
  close(): void;
}

const reconnectMs = 100;

/**
 * Whenever its stream ends, it resumes from its last event id at the next of `urls`. So every node must continue
 * another node's stream. It also disconnects periodically.
 */
export class RoamingClient implements WatchClient {
  readonly name: string;
  readonly seen: SeenEvent[] = [];
  resumed = -1;
  readonly #urls: readonly string[];
  readonly #query: string;
  readonly #cutAfterEvents: number;
  #lastId = "";
  #closed = false;
  #response: IncomingMessage | undefined;

  /** `cutAfterEvents`: the number of events after which it disconnects, even within a revision. */
  constructor(name: string, urls: readonly string[], query: string, cutAfterEvents: number) {
    this.name = name;
    this.#urls = urls;
    this.#query = query;
    this.#cutAfterEvents = cutAfterEvents;
    void this.#follow();
  }

  close(): void {
    this.#closed = true;
    this.#response?.destroy();
  }

  async #follow(): Promise<void> {
    while (!this.#closed) {
      this.resumed++;
      const url = this.#urls[this.resumed % this.#urls.length] ?? "";
      await this.#stream(`${url}/watch?${this.#query}`);
      await sleep(reconnectMs);
    }
  }

  #stream(url: string): Promise<void> {
    return new Promise((resolve) => {
      const headers = this.#lastId === "" ? {} : { "Last-Event-ID": this.#lastId };
      const request = get(url, { agent: false, headers, timeout: 20_000 }, (response) => {
        this.#response = response;
        let text = "";
        let events = 0;
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => {
          const blocks = (text + chunk).split("\n\n");
          text = blocks.pop() ?? "";
          for (const block of blocks) {
            if (events >= this.#cutAfterEvents) return void response.destroy();
            if (this.#onBlock(block)) events++;
          }
        });
        response.on("close", resolve);
        response.on("error", () => undefined);
      });
      request.on("timeout", () => request.destroy(new Error("silent for too long")));
      request.on("error", () => resolve());
    });
  }

  /** Returns whether the block was a change. */
  #onBlock(block: string): boolean {
    const fields = new Map(
      block.split("\n").map((line) => [line.split(": ", 1)[0], line.slice(line.indexOf(": ") + 2)]),
    );
    const id = fields.get("id");
    if (id !== undefined) this.#lastId = id;
    const event = fields.get("event");
    if (id === undefined || event === undefined || event === "lagged" || event === "progress") return false;
    this.seen.push(seenEvent(id, event, fields.get("data") ?? ""));
    return true;
  }
}

/** The unmodified `eventsource` package, which always reconnects to the same node. */
export class EventSourceClient implements WatchClient {
  readonly name: string;
  readonly seen: SeenEvent[] = [];
  resumed = -1;
  readonly #source: EventSource;

  constructor(name: string, url: string) {
    this.name = name;
    this.#source = new EventSource(url);
    this.#source.addEventListener("open", () => {
      this.resumed++;
    });
    for (const kind of ["put", "delete"]) {
      this.#source.addEventListener(kind, ({ lastEventId, data }) => {
        this.seen.push(seenEvent(lastEventId, kind, String(data)));
      });
    }
  }

  close(): void {
    this.#source.close();
  }
}

function seenEvent(id: string, event: string, text: string): SeenEvent {
  const { key, value } = JSON.parse(text) as { readonly key: string; readonly value?: string };
  return { id, event, key, value: value ?? null };
}
