/**
 * @module
 * `POST /batch`: several key requests in one. Each passes through the router like any other, with the credentials of
 * the batch, and its response is sent as soon as it is ready.
 */

import { batchBytesMax, batchType, encodeFrames, type Frame } from "../../../base/batch/frames.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { rejectHeaders } from "../exchange/header.ts";
import { parseQuery } from "../exchange/query.ts";
import type { FastPathRequest } from "../fast-path/request.ts";
import { FrameResponse, parseRequests } from "./messages.ts";

/** These belong in the frames. Ignoring them on the batch would drop a guarantee that the sender relies on. */
const headersOfRequests = ["idempotency-key", "balsa-session", "if-match", "if-none-match", "balsa-min-revision"];

export function runBatch(context: Context, call: ExchangeCall, { query }: Target): void {
  const batch = call.request;
  parseQuery(query, []);
  rejectHeaders(batch.request.headers, headersOfRequests);
  context.receive(call, batchBytesMax, (body) => {
    // All are parsed before the first starts, so an error response to the batch means that nothing was applied.
    const requests = parseRequests(body, batch.request);
    // From here on, each request holds its own share of the budget.
    batch.releaseBody?.();
    start(context, batch, requests);
  });
}

function start({ router }: Context, batch: Exchange, requests: readonly FastPathRequest[]): void {
  const { response } = batch;
  const ready: Frame[] = [];
  let unsent = requests.length;
  // It needs no backpressure: the number of frames and their size are limited.
  const flush = (): void => {
    unsent -= ready.length;
    response.write(encodeFrames(ready.splice(0)));
    if (unsent === 0) batch.finish();
  };
  // The responses of one step share a write.
  const onFrame = (frame: Frame): void => {
    if (ready.push(frame) === 1) queueMicrotask(flush);
  };
  const exchanges = requests.map((request, index) => batch.nested(request, new FrameResponse(index, request, onFrame)));
  response.once("close", () => {
    for (const exchange of exchanges) if (!exchange.responded) router.abandon(exchange);
  });
  batch.sendHeaders(200, ["Content-Type", batchType, "Cache-Control", "no-store", "X-Accel-Buffering", "no"]);
  for (const exchange of exchanges) router.onRequest(exchange);
}
