/**
 * @module
 * Closes two gaps in node:http's client: a socket error that ends the process, and a request that never ends.
 */

import type { ClientRequest } from "node:http";

/**
 * Makes sure that the request emits `response` or `error`, and that no error of its socket is uncaught. The caller still
 * needs an `error` listener on the request.
 */
export function guardRequest(request: ClientRequest): ClientRequest {
  // A socket has no error listener while it moves to or from its agent's pool. An error is emitted right then if a
  // request is destroyed between the last chunk of its response and the `end` event.
  request.on("socket", (socket) => {
    if (socket.listenerCount("error", ignore) === 0) socket.on("error", ignore);
  });
  // Without this listener, a 101 response closes the request with neither event.
  request.on("upgrade", (_, socket) => {
    socket.destroy();
    request.emit("error", new Error("the server switched to another protocol"));
  });
  return request;
}

function ignore(): void {
  return undefined;
}
