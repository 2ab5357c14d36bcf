/**
 * @module
 * What node:http does with a connection, apart from accepting it.
 */

import type { Server } from "node:http";
import type { Socket } from "node:net";

/**
 * From now on `server` only accepts connections, for others to listen to. Gives what makes it serve one, whose input may
 * begin with bytes that were put back.
 */
export function takeConnections(server: Server): (socket: Socket) => void {
  // node:http hears of connections by this event, and takes those that others give it by the same.
  const listeners = server.listeners("connection");
  server.removeAllListeners("connection");
  return (socket) => {
    for (const listener of listeners) listener.call(server, socket);
  };
}
