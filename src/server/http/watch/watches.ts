/**
 * @module
 * `GET /watch` and `POST /watch`: a watch as an event stream.
 */

import type { Socket } from "node:net";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import { conditionHeaders, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { EventStream } from "./event.ts";
import { parseWatch, parseWatchOptions, parseWatchRanges, type WatchQuery } from "./query.ts";

const watchedSockets = new WeakSet<Socket>();

export function watchKeys(context: Context, call: ExchangeCall, target: Target): void {
  const exchange = call.request;
  exchange.kind = "watch";
  rejectHeaders(exchange.request.headers, conditionHeaders);
  startWatch(context, call, parseWatch(exchange.request.headers, target.query, context.options.keyBytesMax));
}

/** One stream for several ranges, which would not fit a URL. */
export function watchRanges(context: Context, call: ExchangeCall, target: Target): void {
  const exchange = call.request;
  exchange.kind = "watch";
  rejectHeaders(exchange.request.headers, conditionHeaders);
  const options = parseWatchOptions(exchange.request.headers, target.query);
  context.receiveJson(call, (body) => {
    const ranges = parseWatchRanges(body, context.options.keyBytesMax);
    // The body would otherwise count towards the budget of all bodies until the stream ends.
    exchange.releaseBody?.();
    exchange.releaseBody = undefined;
    startWatch(context, call, { ...options, ranges });
  });
}

function startWatch({ service }: Context, call: ExchangeCall, query: WatchQuery): void {
  const exchange = call.request;
  service.watches.watch(call, query, (revision, start) => {
    const headers = ["Content-Type", "text/event-stream", "Cache-Control", "no-store", "X-Accel-Buffering", "no"];
    const response = exchange.stream([...headers, ...revisionHeaders(revision)]);
    if (response === null) return;
    // Writing to a connection that has just closed emits an error; `close` follows.
    response.on("error", () => undefined);
    const watch = start(new EventStream(response, query.previous, service.clock));
    response.once("close", watch.onClosed);
    onHalfClose(exchange.request.socket, watch.onHalfClosed);
  });
}

/** Calls `listener` when the client has closed its half of the connection. */
export function onHalfClose(socket: Socket, listener: () => void): void {
  // A connection closes with its first watch, so one that is pipelined behind it never gets a response.
  if (watchedSockets.has(socket)) return;
  watchedSockets.add(socket);
  if (socket.readableEnded) listener();
  else socket.once("end", listener);
}
