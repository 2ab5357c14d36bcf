/**
 * @module
 * The TLS handshakes of a port for clients.
 */

import { constants } from "node:crypto";
import type { Socket } from "node:net";
import type { TLSSocket, TlsOptions } from "node:tls";
import type { Credentials } from "../../base/tls/credentials.ts";
import { handshakeFaultOf } from "../../base/tls/fault.ts";
import { isAbandoned, SecureServer } from "../../base/tls/secure-server.ts";

export interface HandshakeLog {
  warn(message: string, fields: { readonly client: string }): void;
}

/** Failed handshakes are logged at most this often, since any client can cause them. */
const warningMs = 10_000;
const trustingClientsMax = 4_096;

/** Selects the CAs whose certificate every client must present. Undefined if a client needs none. */
type RequiredCa = (credentials: Credentials) => string | undefined;

export class TlsPort {
  readonly #requiredCaOf: RequiredCa;
  readonly #secure: SecureServer;
  readonly #protocols: string[];
  readonly #log: HandshakeLog;
  /** The addresses that have completed a handshake with the current credentials, the latest one last. */
  readonly #trustingClients = new Set<string>();
  #credentials: Credentials;
  #peerCas: string;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #isClosing = false;

  /** `protocols` are for ALPN, the preferred one first. */
  constructor(
    credentials: Credentials,
    peerCas: string,
    protocols: string[],
    log: HandshakeLog,
    requiredCaOf: RequiredCa = () => undefined,
  ) {
    this.#requiredCaOf = requiredCaOf;
    this.#credentials = credentials;
    this.#peerCas = peerCas;
    this.#protocols = protocols;
    this.#log = log;
    this.#secure = new SecureServer(this.#tlsOptions(), (error, client) => this.#onFailed(error, client));
  }

  /** See `SecureServer.accept`. */
  accept(socket: Socket, onSecure: (socket: TLSSocket) => void): void {
    const { remoteAddress = "" } = socket;
    this.#secure.accept(socket, (secure) => {
      this.#noteTrust(remoteAddress);
      onSecure(secure);
    });
  }

  /** Applies to new connections. */
  setCredentials(credentials: Credentials): void {
    this.#credentials = credentials;
    this.#trustingClients.clear();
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

  #noteTrust(client: string): void {
    const clients = this.#trustingClients;
    clients.delete(client);
    clients.add(client);
    const [oldest = ""] = clients;
    if (clients.size > trustingClientsMax) clients.delete(oldest);
  }

  #onFailed(error: Error, client: string): void {
    const requiresCertificate = this.#requiredCaOf(this.#credentials) !== undefined;
    // A client closes its new connection when it cancels a request, as a stopping worker does with its watch. That
    // looks like a rejected certificate, of either end.
    if (!requiresCertificate && isAbandoned(error) && this.#trustingClients.has(client)) return;
    const nowMs = performance.now();
    if (this.#isClosing || nowMs - this.#warnedAtMs < warningMs) return;
    this.#warnedAtMs = nowMs;
    const hint = requiresCertificate
      ? " (this port requires a client certificate of its client CA that has not expired)"
      : "";
    this.#log.warn(`a TLS handshake with ${client} failed: ${handshakeFaultOf(error)}${hint}`, { client });
  }

  /** Requests a client certificate only if one could be accepted, because browsers then prompt their users. */
  #tlsOptions(): TlsOptions {
    const { cert, key, ca = "" } = this.#credentials;
    const requiredCa = this.#requiredCaOf(this.#credentials);
    const caCertificates = requiredCa ?? ca + this.#peerCas;
    // A resumed session would skip the verification, and outlast its certificate.
    const resumption = requiredCa === undefined ? 0 : constants.SSL_OP_NO_TICKET;
    return {
      cert,
      key,
      ca: caCertificates === "" ? [] : caCertificates,
      requestCert: caCertificates !== "",
      rejectUnauthorized: requiredCa !== undefined,
      minVersion: "TLSv1.2",
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | resumption,
      ALPNProtocols: this.#protocols,
    };
  }
}
