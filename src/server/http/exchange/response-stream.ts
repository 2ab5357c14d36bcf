/**
 * @module
 * A response that is written in chunks, with backpressure.
 */

import { ReadViewClosedError } from "../../../kv/state-view.ts";
import type { Exchange } from "./exchange.ts";

/** A client that reads nothing for this long is disconnected. */
const stallMsDefault = 30_000;
/** Small enough that a slow client still shows progress. */
const chunkBytes = 16 * 1024;

/** Responds with the pieces. If they cannot all be sent within `durationMsMax`, it resets the connection. */
export async function sendStream(
  exchange: Exchange,
  headers: string[],
  pieces: AsyncIterable<Buffer>,
  durationMsMax: number,
): Promise<void> {
  if (exchange.request.method === "HEAD") return exchange.sendWithLength(200, headers, "");
  const stream = new ResponseStream(exchange, 200, headers);
  const untilMs = performance.now() + durationMsMax;
  try {
    for await (const piece of pieces) if (performance.now() > untilMs || !(await stream.write(piece))) return;
    stream.end();
  } catch (error) {
    // A snapshot replaced the state. The client sees an incomplete stream, and starts again.
    if (!(error instanceof ReadViewClosedError)) throw error;
  } finally {
    stream.close();
  }
}

export class ResponseStream {
  readonly #exchange: Exchange;
  readonly #stallMsMax: number;
  #ended = false;

  /** Sends the headers. `headers` is a flat list of names and values, and is modified. */
  constructor(exchange: Exchange, status: number, headers: string[], stallMsMax: number = stallMsDefault) {
    this.#exchange = exchange;
    this.#stallMsMax = stallMsMax;
    exchange.sendHeaders(status, headers);
  }

  /** Resolves once more can be written; with false if the client has disconnected or stalled. */
  async write(bytes: Buffer): Promise<boolean> {
    for (let at = 0; at < bytes.length; at += chunkBytes) {
      const { response } = this.#exchange;
      if (response.destroyed || this.#exchange.request.socket.destroyed) return false;
      if (response.write(bytes.subarray(at, at + chunkBytes))) continue;
      if (!(await this.#drained())) return false;
    }
    return true;
  }

  /** Ends the response as complete. */
  end(): void {
    this.#ended = true;
    this.#exchange.finish();
  }

  /** Resets the connection if the response is incomplete, so that the client notices. */
  close(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#exchange.reset();
  }

  #drained(): Promise<boolean> {
    const { response } = this.#exchange;
    return new Promise((resolve) => {
      const settle = (isWritable: boolean): void => {
        clearTimeout(stalled);
        response.off("drain", onDrain);
        response.off("close", onClose);
        resolve(isWritable);
      };
      const onDrain = (): void => settle(true);
      const onClose = (): void => settle(false);
      const stalled = setTimeout(onClose, this.#stallMsMax);
      response.once("drain", onDrain);
      response.once("close", onClose);
    });
  }
}
