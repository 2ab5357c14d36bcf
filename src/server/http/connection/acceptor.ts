/**
 * @module
 * Accepts connections on a port with TLS. The first byte shows whether a connection is TLS or plain, and the handshake
 * precedes the first request.
 */

import { constants } from "node:crypto";
import type { Server } from "node:http";
import type { Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import type { ErrorCode } from "../../../base/errors/codes.ts";
import type { Credentials } from "../../../base/tls/credentials.ts";
import { handshakeFaultOf } from "../../../base/tls/fault.ts";
import type { PortTls } from "../../../base/tls/mode.ts";
import { onFirstByte, SecureServer } from "../../../base/tls/secure-server.ts";
import { rememberTcpSocket } from "../exchange/tcp-socket.ts";
import type { Connection } from "./connection.ts";
import { interceptConnections } from "./serve-http.ts";

export interface AcceptorOptions {
  readonly tls: Exclude<PortTls, { readonly mode: "off" }>;
  readonly peerCas: string;
  /** The timeout for the first byte and the handshake together. */
  readonly timeoutMs: number;
}

/** Where connections are counted. */
export interface ConnectionTable {
  /** Called with each connection that is accepted. */
  add(socket: Socket): Connection;
  /** Replaces the socket `before` with its TLS socket `after`. */
  replace(before: Socket, after: Socket): void;
  warn(message: string, fields: { readonly client: string }): void;
}

/** Failed handshakes are logged at most this often, since any client can cause them. */
const warningMs = 10_000;

export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #connections: ConnectionTable;
  readonly #secure: SecureServer;
  readonly #serveHttp: (socket: Socket) => void;
  #credentials: Credentials;
  #peerCas: string;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #isClosing = false;

  constructor(server: Server, options: AcceptorOptions, connections: ConnectionTable) {
    this.#options = options;
    this.#connections = connections;
    this.#credentials = options.tls.credentials;
    this.#peerCas = options.peerCas;
    this.#secure = new SecureServer(this.#tlsOptions(), (error, client) => this.#onFailed(error, client));
    this.#serveHttp = interceptConnections(server);
    server.on("connection", (socket) => this.#admit(socket));
  }

  /** Applies to new connections. */
  setCredentials(credentials: Credentials): void {
    this.#credentials = credentials;
    this.#secure.setOptions(this.#tlsOptions());
  }

  setPeerCas(peerCas: string): void {
    this.#peerCas = peerCas;
    this.#secure.setOptions(this.#tlsOptions());
  }

  /** Stops logging failed handshakes: from now on, this node aborts them itself. */
  close(): void {
    this.#isClosing = true;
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
        this.#secure.accept(socket, (secure) => {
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

  #onTimeout(connection: Connection, socket: Socket): void {
    const mayBePlain = this.#options.tls.mode === "both" && socket.bytesRead === 0;
    if (mayBePlain) rejectPlain(connection, socket, "REQUEST_TIMEOUT", "no request arrived in time");
    else socket.destroy();
  }

  #onFailed(error: Error, client: string): void {
    const nowMs = performance.now();
    if (this.#isClosing || nowMs - this.#warnedAtMs < warningMs) return;
    this.#warnedAtMs = nowMs;
    this.#connections.warn(`a TLS handshake with ${client} failed: ${handshakeFaultOf(error)}`, { client });
  }

  /** Requests a client certificate only if one could be accepted, because browsers then prompt their users. */
  #tlsOptions(): TlsOptions {
    const { cert, key, ca = "" } = this.#credentials;
    const caCertificates = ca + this.#peerCas;
    return {
      cert,
      key,
      ca: caCertificates === "" ? [] : caCertificates,
      requestCert: caCertificates !== "",
      rejectUnauthorized: false,
      minVersion: "TLSv1.2",
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      ALPNProtocols: ["http/1.1"],
    };
  }
}

function rejectPlain(connection: Connection, socket: Socket, code: ErrorCode, detail: string): void {
  connection.open(socket);
  connection.reject(code, detail);
  // Unread input would reset the connection, and the client would lose the response.
  socket.resume();
}
