/**
 * @module
 * Tracks the TCP socket under each TLS socket.
 */

import type { Socket } from "node:net";

const tcpSockets = new WeakMap<Socket, Socket>();

export function rememberTcpSocket(socket: Socket, tcpSocket: Socket): void {
  tcpSockets.set(socket, tcpSocket);
}

/** Resets the connection, so that the client cannot mistake it for the end of a response. */
export function resetConnection(socket: Socket): void {
  if (socket.destroyed) return;
  // Only TCP can be reset: Node.js throws for a TLS socket.
  (tcpSockets.get(socket) ?? socket).resetAndDestroy();
  socket.destroy();
}
