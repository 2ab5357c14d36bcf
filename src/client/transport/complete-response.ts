/**
 * @module
 * A response that has arrived in one piece: inside a batch, or from a node in this process.
 */

import { TransportError, type TransportResponse } from "./transport.ts";

export class CompleteResponse implements TransportResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly #body: Uint8Array;

  constructor(status: number, headers: ReadonlyMap<string, string>, body: Uint8Array) {
    this.status = status;
    this.headers = headers;
    this.#body = body;
  }

  get chunks(): AsyncIterable<Uint8Array> {
    return this.#chunks();
  }

  async *#chunks(): AsyncGenerator<Uint8Array, void, void> {
    yield await this.whole(Number.POSITIVE_INFINITY);
  }

  whole(bytesMax: number): Promise<Uint8Array> {
    if (this.#body.length <= bytesMax) return Promise.resolve(this.#body);
    return Promise.reject(new TransportError("the response is too large", true));
  }
}

/** Reads names and values in turn, from the line `first` on. */
export function parseHeaderLines(lines: readonly string[], first = 0): Map<string, string> {
  const headers = new Map<string, string>();
  // Backwards, so that the first value of a repeated header wins.
  for (let at = lines.length - 2; at >= first; at -= 2)
    headers.set(lines[at]?.toLowerCase() ?? "", lines[at + 1] ?? "");
  return headers;
}
