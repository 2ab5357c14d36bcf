/**
 * @module
 * Tells TLS from plain connections on one port. A TLS connection begins with a handshake record, whose first byte is 22:
 * neither a method of HTTP nor the length of a peer's hello begins with it.
 */

import type { Socket } from "node:net";

const handshakeRecord = 22;

/**
 * Calls `take` when the first bytes have come, which are still to be read then; never when the connection ends before.
 * The caller bounds the time, and listens for errors.
 */
export function onFirstByte(socket: Socket, take: (isTls: boolean) => void): void {
  const onReadable = (): void => {
    // All in one piece: whoever reads below the socket next could get later bytes before a second one.
    const chunk: Buffer | null = socket.read(socket.readableLength);
    if (chunk === null) return;
    socket.off("readable", onReadable);
    socket.unshift(chunk);
    take(chunk[0] === handshakeRecord);
  };
  socket.on("readable", onReadable);
}
