/**
 * @module
 * The TCP connections below those with TLS.
 */

import type { Socket } from "node:net";

const carriers = new WeakMap<Socket, Socket>();

export function rememberCarrier(socket: Socket, carrier: Socket): void {
  carriers.set(socket, carrier);
}

/** Ends the connection in a way that its client cannot take for the end of an answer. */
export function resetConnection(socket: Socket): void {
  if (socket.destroyed) return;
  // Only TCP can be reset: Node.js throws for a TLS socket.
  (carriers.get(socket) ?? socket).resetAndDestroy();
  socket.destroy();
}
