/**
 * @module
 * Separates accepting a connection from serving it with node:http.
 */

import type { Server } from "node:http";
import type { Socket } from "node:net";

/**
 * Bun's native parser reads every connection, even after `interceptConnections`. A request that another listener
 * serves would run twice, and the client would take the second response for that of its next request.
 */
export function canInterceptConnections(): boolean {
  return process.versions["bun"] === undefined;
}

/**
 * Makes `server` only accept connections, for other listeners to handle. Returns a function that makes it serve a
 * connection, whose input may start with unshifted bytes.
 */
export function interceptConnections(server: Server): (socket: Socket) => void {
  // node:http receives connections through this event, including those that are passed to it.
  const listeners = server.listeners("connection");
  server.removeAllListeners("connection");
  return (socket) => {
    for (const listener of listeners) listener.call(server, socket);
  };
}
