/**
 * @module
 * Accepts connections on a port with TLS. The first byte shows whether a connection is TLS or plain, and the handshake
 * precedes the first request.
 */

import type { Server } from "node:http";
import type { Socket } from "node:net";
import type { ErrorCode } from "../../../base/errors/codes.ts";
import type { PortTls } from "../../../base/tls/mode.ts";
import { onFirstByte } from "../../../base/tls/secure-server.ts";
import { interceptConnections } from "../../listener/serve-http.ts";
import { type HandshakeLog, TlsPort } from "../../listener/tls-port.ts";
import { rememberTcpSocket } from "../exchange/tcp-socket.ts";
import type { HttpConnection } from "./connection.ts";

export interface AcceptorOptions {
  readonly tls: Exclude<PortTls, { readonly mode: "off" }>;
  readonly peerCas: string;
  /** The timeout for the first byte and the handshake together. */
  readonly timeoutMs: number;
}

/** Where connections are counted. */
export interface ConnectionTable extends HandshakeLog {
  /** Called with each connection that is accepted. */
  add(socket: Socket): HttpConnection;
  /** Replaces the socket `before` with its TLS socket `after`. */
  replace(before: Socket, after: Socket): void;
}

export class Acceptor {
  readonly tls: TlsPort;
  readonly #options: AcceptorOptions;
  readonly #connections: ConnectionTable;
  readonly #serveHttp: (socket: Socket) => void;

  constructor(server: Server, options: AcceptorOptions, connections: ConnectionTable) {
    this.#options = options;
    this.#connections = connections;
    this.tls = new TlsPort(options.tls.credentials, options.peerCas, ["http/1.1"], connections);
    this.#serveHttp = interceptConnections(server);
    server.on("connection", (socket) => this.#admit(socket));
  }

  #admit(socket: Socket): void {
    const connection = this.#connections.add(socket);
    const timer = setTimeout(() => this.#onTimeout(connection, socket), this.#options.timeoutMs).unref();
    const settle = (): void => clearTimeout(timer);
    socket.once("close", settle);
    // The socket closes itself after an error.
    socket.on("error", () => undefined);
    // A client may half-close only after it has sent a request. A TLS socket inherits this setting.
    socket.allowHalfOpen = false;
    onFirstByte(socket, (isTls) => {
      if (isTls) {
        this.tls.accept(socket, (secure) => {
          settle();
          rememberTcpSocket(secure, socket);
          secure.allowHalfOpen = true;
          this.#connections.replace(socket, secure);
          connection.open(secure);
          this.#serveHttp(secure);
        });
        return;
      }
      settle();
      if (this.#options.tls.mode === "required") {
        rejectPlain(connection, socket, "BAD_REQUEST", "this port accepts only TLS: use https:// instead of http://");
        return;
      }
      socket.allowHalfOpen = true;
      connection.open(socket);
      this.#serveHttp(socket);
    });
  }

  #onTimeout(connection: HttpConnection, socket: Socket): void {
    const mayBePlain = this.#options.tls.mode === "both" && socket.bytesRead === 0;
    if (mayBePlain) rejectPlain(connection, socket, "REQUEST_TIMEOUT", "no request arrived in time");
    else socket.destroy();
  }
}

function rejectPlain(connection: HttpConnection, socket: Socket, code: ErrorCode, detail: string): void {
  connection.open(socket);
  connection.reject(code, detail);
  // Unread input would reset the connection, and the client would lose the response.
  socket.resume();
}
