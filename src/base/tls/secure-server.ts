/**
 * @module
 * Upgrades connections that another server has accepted to TLS, each with its own result. On a port that also
 * accepts plain connections, the first byte decides.
 */

import type { Socket } from "node:net";
import type { Server, TLSSocket, TlsOptions } from "node:tls";
import { codeOf } from "../errors/caught.ts";
import { createTrustingServer, setTrustingContext } from "./trust.ts";

/** Many clients just close the connection when they reject a certificate. */
const closedMessage = "the connection was closed; the other end gave up, or does not trust this node's certificate";

class ClosedError extends Error {}

/** Whether the connection of a failed handshake just ended, without an alert that names a cause. */
export function isAbandoned(error: Error): boolean {
  return error instanceof ClosedError || codeOf(error) === "ECONNRESET" || codeOf(error) === "EPIPE";
}

export class SecureServer {
  /** Never listens. */
  readonly #server: Server;
  readonly #onFailed: (error: Error, address: string) => void;
  /** Handshakes in flight, by the connection's addresses. */
  readonly #waiting = new Map<string, (socket: TLSSocket) => void>();

  /** `onFailed` is called for a failed handshake, whose connection closes by itself. */
  constructor(options: TlsOptions, onFailed: (error: Error, address: string) => void) {
    this.#server = createTrustingServer(options);
    this.#server.on("secureConnection", (socket) => {
      const onSecure = this.#waiting.get(connectionKeyOf(socket));
      if (onSecure === undefined)
        socket.on("error", () => undefined).destroy(); // It was closed meanwhile.
      else onSecure(socket);
    });
    this.#onFailed = onFailed;
    this.#server.on("tlsClientError", (error, socket) => {
      // A closed connection no longer has an address; `accept` reports that case.
      if (this.#waiting.delete(connectionKeyOf(socket))) onFailed(error, socket.remoteAddress ?? "");
    });
  }

  /** Applies to future handshakes. */
  setOptions(options: TlsOptions): void {
    setTrustingContext(this.#server, options);
  }

  /**
   * Calls `onSecure` after the handshake, and never if the connection ends first. The caller sets a timeout and handles
   * errors of `socket`.
   */
  accept(socket: Socket, onSecure: (socket: TLSSocket) => void): void {
    const [key, { remoteAddress = "" }] = [connectionKeyOf(socket), socket];
    const onClose = (): void => {
      if (this.#waiting.delete(key)) this.#onFailed(new ClosedError(closedMessage), remoteAddress);
    };
    this.#waiting.set(key, (secure) => {
      this.#waiting.delete(key);
      socket.off("close", onClose);
      onSecure(secure);
    });
    socket.once("close", onClose);
    this.#server.emit("connection", socket);
  }
}

/** One remote port may be connected to several addresses of this machine. */
function connectionKeyOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** The first byte of a TLS connection. No HTTP method and no length of a peer's handshake frame starts with it. */
const handshakeRecord = 22;

/**
 * Calls `onDetected` when the first bytes arrive, and leaves them unread. Never calls it if the connection ends first.
 * The caller sets a timeout and handles errors.
 */
export function onFirstByte(socket: Socket, onDetected: (isTls: boolean) => void): void {
  const onReadable = (): void => {
    // Reads all buffered data as one chunk: the next reader of the raw handle could otherwise get later bytes before a
    // second chunk.
    const chunk: Buffer | null = socket.read(socket.readableLength);
    if (chunk === null) return;
    socket.off("readable", onReadable);
    socket.unshift(chunk);
    onDetected(chunk[0] === handshakeRecord);
  };
  socket.on("readable", onReadable);
}
