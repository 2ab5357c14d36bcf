/**
 * @module
 * The origin server for the cache experiment. It counts requests and can hold back its responses.
 */

import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export class CachedOrigin {
  /** The number of requests, by path. */
  readonly requestCounts: Map<string, number> = new Map();
  readonly #server: Server;
  readonly #value: Buffer;
  /** Responses that are held back; undefined if not holding. */
  #held: ServerResponse[] | undefined;

  private constructor(valueBytes: number) {
    this.#value = Buffer.alloc(valueBytes, "v");
    this.#server = createServer(({ url = "" }, response) => {
      this.requestCounts.set(url, (this.requestCounts.get(url) ?? 0) + 1);
      if (this.#held === undefined) response.end(this.#value);
      else this.#held.push(response);
    });
  }

  static async start(valueBytes: number): Promise<CachedOrigin> {
    const origin = new CachedOrigin(valueBytes);
    await new Promise<void>((resolve) => {
      origin.#server.listen(0, "127.0.0.1", resolve);
    });
    return origin;
  }

  /** Ends in `/`. */
  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  /** Holds all responses until `release`. */
  hold(): void {
    this.#held = [];
  }

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const response of held) response.end(this.#value);
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }
}
