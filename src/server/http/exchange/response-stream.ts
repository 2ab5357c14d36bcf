/**
 * @module
 * A response that is written in chunks, with backpressure.
 */

import { ReadViewClosedError } from "../../../kv/state-view.ts";
import type { Exchange } from "./exchange.ts";

/** A client that reads nothing for this long is disconnected. */
const stallMsMax = 30_000;
/** Each chunk costs a system call, but a slow client shows progress only by whole chunks. */
const chunkBytes = 64 * 1024;

/** Responds with the pieces. If they cannot all be sent within `durationMsMax`, it resets the connection. */
export async function sendStream(
  exchange: Exchange,
  headers: string[],
  pieces: AsyncIterable<Buffer>,
  durationMsMax: number,
): Promise<void> {
  if (exchange.request.method === "HEAD") return exchange.sendWithLength(200, headers, "");
  exchange.sendHeaders(200, headers);
  const untilMs = performance.now() + durationMsMax;
  let isComplete = false;
  try {
    for await (const piece of pieces) if (performance.now() > untilMs || !(await writePaced(exchange, piece))) return;
    isComplete = true;
    exchange.finish();
  } catch (error) {
    // A snapshot replaced the state. The client sees an incomplete stream, and starts again.
    if (!(error instanceof ReadViewClosedError)) throw error;
  } finally {
    // The reset lets the client notice that the response is incomplete.
    if (!isComplete) exchange.reset();
  }
}

/** Resolves once more can be written; with false if the client has disconnected or stalled. */
async function writePaced(exchange: Exchange, bytes: Buffer): Promise<boolean> {
  const { request, response } = exchange;
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    if (response.destroyed || request.socket.destroyed) return false;
    if (response.write(bytes.subarray(at, at + chunkBytes))) continue;
    if (!(await drained(exchange))) return false;
  }
  return true;
}

function drained({ response }: Exchange): Promise<boolean> {
  return new Promise((resolve) => {
    const settle = (isWritable: boolean): void => {
      clearTimeout(stalled);
      response.off("drain", onDrain);
      response.off("close", onClose);
      resolve(isWritable);
    };
    const onDrain = (): void => settle(true);
    const onClose = (): void => settle(false);
    const stalled = setTimeout(onClose, stallMsMax);
    response.once("drain", onDrain);
    response.once("close", onClose);
  });
}
