/**
 * @module
 * `GET /watch`: a watch as an event stream.
 */

import type { Socket } from "node:net";
import { type Context, type ExchangeCall, type Target } from "../context.ts";
import { conditionHeaders, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { EventStream } from "./event.ts";
import { parseWatch } from "./query.ts";

const watchedSockets = new WeakSet<Socket>();

export function watchKeys({ service, options }: Context, call: ExchangeCall, target: Target): void {
  const exchange = call.request;
  exchange.kind = "watch";
  rejectHeaders(exchange.request.headers, conditionHeaders);
  const query = parseWatch(exchange.request.headers, target.query, options.keyBytesMax);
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
