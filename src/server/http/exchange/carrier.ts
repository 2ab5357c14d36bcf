/**
 * @module
 * Tracks the TCP socket under each TLS socket.
 */

import type { Socket } from "node:net";

const carriers = new WeakMap<Socket, Socket>();

export function rememberCarrier(socket: Socket, carrier: Socket): void {
  carriers.set(socket, carrier);
}

/** Resets the connection, so that the client cannot mistake it for the end of a response. */
export function resetConnection(socket: Socket): void {
  if (socket.destroyed) return;
  // Only TCP can be reset: Node.js throws for a TLS socket.
  (carriers.get(socket) ?? socket).resetAndDestroy();
  socket.destroy();
}
