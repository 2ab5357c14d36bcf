/**
 * @module
 * From an accepted connection to one on which HTTP is spoken, where a port takes TLS: the first byte tells which it is, and
 * the handshake comes before the first request.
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
import { rememberCarrier } from "../exchange/carrier.ts";
import type { Connection } from "./connection.ts";
import { takeConnections } from "./speak-http.ts";

export interface AcceptorOptions {
  readonly tls: Exclude<PortTls, { readonly mode: "off" }>;
  readonly peerAuthorities: string;
  /** For the first byte and the handshake together. */
  readonly timeoutMs: number;
}

/** Where connections are counted. */
export interface ConnectionTable {
  /** Called with each connection that is accepted. */
  enter(socket: Socket): Connection;
  /** TLS has begun on `before`: its connection is `after` from now on. */
  replace(before: Socket, after: Socket): void;
  warn(message: string, fields: { readonly client: string }): void;
}

/** Handshakes that fail are told this often: anybody can make them fail. */
const warningMs = 10_000;

export class Acceptor {
  readonly #options: AcceptorOptions;
  readonly #connections: ConnectionTable;
  readonly #secure: SecureServer;
  readonly #speakHttp: (socket: Socket) => void;
  #credentials: Credentials;
  #peerAuthorities: string;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #isClosing = false;

  constructor(server: Server, options: AcceptorOptions, connections: ConnectionTable) {
    this.#options = options;
    this.#connections = connections;
    this.#credentials = options.tls.credentials;
    this.#peerAuthorities = options.peerAuthorities;
    this.#secure = new SecureServer(this.#tlsOptions(), (error, client) => this.#onFailed(error, client));
    this.#speakHttp = takeConnections(server);
    server.on("connection", (socket) => this.#admit(socket));
  }

  /** Of connections from now on. */
  setCredentials(credentials: Credentials): void {
    this.#credentials = credentials;
    this.#secure.setOptions(this.#tlsOptions());
  }

  setPeerAuthorities(peerAuthorities: string): void {
    this.#peerAuthorities = peerAuthorities;
    this.#secure.setOptions(this.#tlsOptions());
  }

  /** Handshakes that end from now on were ended by this node. */
  close(): void {
    this.#isClosing = true;
  }

  #admit(socket: Socket): void {
    const connection = this.#connections.enter(socket);
    const timer = setTimeout(() => this.#onTimeout(connection, socket), this.#options.timeoutMs).unref();
    const settle = (): void => clearTimeout(timer);
    socket.once("close", settle);
    // It closes by itself then.
    socket.on("error", () => undefined);
    // Only who has asked for something may close a half and read on. What has TLS takes this over.
    socket.allowHalfOpen = false;
    onFirstByte(socket, (isTls) => {
      if (isTls) {
        this.#secure.accept(socket, (secure) => {
          settle();
          rememberCarrier(secure, socket);
          secure.allowHalfOpen = true;
          this.#connections.replace(socket, secure);
          connection.open(secure);
          this.#speakHttp(secure);
        });
        return;
      }
      settle();
      if (this.#options.tls.mode === "required") {
        refusePlain(connection, socket, "BAD_REQUEST", "this port takes TLS only: ask for https:// instead of http://");
        return;
      }
      socket.allowHalfOpen = true;
      connection.open(socket);
      this.#speakHttp(socket);
    });
  }

  #onTimeout(connection: Connection, socket: Socket): void {
    const mayBePlain = this.#options.tls.mode === "both" && socket.bytesRead === 0;
    if (mayBePlain) refusePlain(connection, socket, "REQUEST_TIMEOUT", "no request arrived in time");
    else socket.destroy();
  }

  #onFailed(error: Error, client: string): void {
    const nowMs = performance.now();
    if (this.#isClosing || nowMs - this.#warnedAtMs < warningMs) return;
    this.#warnedAtMs = nowMs;
    this.#connections.warn(`a TLS handshake with ${client} failed: ${handshakeFaultOf(error)}`, { client });
  }

  /** Clients are asked for a certificate only where one could be accepted: browsers ask their users for one then. */
  #tlsOptions(): TlsOptions {
    const { cert, key, ca = "" } = this.#credentials;
    const authorities = ca + this.#peerAuthorities;
    return {
      cert,
      key,
      ca: authorities === "" ? [] : authorities,
      requestCert: authorities !== "",
      rejectUnauthorized: false,
      minVersion: "TLSv1.2",
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      ALPNProtocols: ["http/1.1"],
    };
  }
}

function refusePlain(connection: Connection, socket: Socket, code: ErrorCode, detail: string): void {
  connection.open(socket);
  connection.refuse(code, detail);
  // What is left unread would make the client lose the answer.
  socket.resume();
}
