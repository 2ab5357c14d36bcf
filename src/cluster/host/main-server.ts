/**
 * @module
 * A small HTTP server on the main thread. It holds the HTTP port while no ingress actor runs: during a repair, and for
 * an instance of `auto` without a node.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import type { Address } from "../../base/address/address.ts";
import { ownPorts } from "../../base/address/own-ports.ts";
import { ByteBudget } from "../../base/async/byte-budget.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type ErrorCode, errorKinds } from "../../base/errors/codes.ts";
import { loggerOf } from "../../base/logger.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { PortTls } from "../../base/tls/mode.ts";
import { onFirstByte, SecureServer } from "../../base/tls/secure-server.ts";
import { announcesBody, countsAsNoBody, noBodyBytesMax, readBody } from "../../server/http/exchange/body.ts";
import { problemBody, problemType, rawProblem } from "../../server/http/exchange/problem.ts";
import { ExtraListeners } from "../../server/listener/extra-listeners.ts";
import { Guard } from "../../server/listener/guard.ts";
import { interceptConnections } from "../../server/listener/serve-http.ts";
import { addressesOf } from "../options/addresses.ts";
import type { NodeOptions } from "../options/options.ts";

const connectionsMax = 256;
/** A connection is closed this long after it was accepted, unless a reply keeps it open. */
const connectionMsMax = 5_000;
const idleMsMax = 60_000;

export interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  /** The name and the value of a further header. */
  readonly header?: readonly [string, string];
  /** Whether the connection may carry another request. Default: false. */
  readonly keepAlive?: boolean;
}

/** Gets the admitted requests, and may throw a BalsaError. No route of this server takes a body. */
type ReplyTo = (request: IncomingMessage, hasBody: boolean) => Reply;

export class MainServer {
  readonly #replyTo: ReplyTo;
  readonly #guard: Guard;
  readonly #server: Server;
  readonly #extra: ExtraListeners;
  readonly #secure: SecureServer | undefined;
  readonly #sockets = new Set<Socket>();
  /** The timer that closes a connection, by the socket that its requests arrive on. */
  readonly #timers = new WeakMap<Socket, NodeJS.Timeout>();

  /** With `clientCas`, TLS asks for a certificate. */
  constructor(options: NodeOptions, tls: PortTls, replyTo: ReplyTo, clientCas = "") {
    this.#replyTo = replyTo;
    const advertised = addressesOf(options).httpAdvertise.replace(/:\d+$/, "");
    const { allowedHosts, corsOrigins } = options;
    this.#guard = new Guard({ allowedHosts: [...allowedHosts, advertised], corsOrigins, tls });
    this.#server = createServer({ requireHostHeader: false, keepAliveTimeout: idleMsMax }, (request, response) =>
      this.#onRequest(request, response),
    );
    this.#server.maxConnections = connectionsMax;
    this.#extra = new ExtraListeners(this.#server, loggerOf(options.log).warn);
    if (tls.mode !== "off") this.#secure = new SecureServer(tlsOptionsOf(tls.credentials, clientCas), () => undefined);
    const serveHttp = interceptConnections(this.#server);
    this.#server.on("connection", (socket) => this.#accept(socket, tls, serveHttp));
  }

  /** Rejects if the address cannot be bound. */
  listen({ host, port }: Address): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.on("error", reject);
      this.#server.once("listening", () => ownPorts.add(port)).once("close", () => ownPorts.delete(port));
      // Without `exclusive`, the primary process of node:cluster would hold the port.
      this.#server.listen({ host, port, exclusive: true }, resolve);
    });
  }

  /** See `ExtraListeners.add`. */
  listenAlsoAt(ips: readonly string[]): void {
    this.#extra.add(ips);
  }

  /** Lets the process exit while this server listens. */
  unref(): void {
    this.#server.unref();
    this.#server.on("connection", (socket) => socket.unref());
  }

  /** Applies to new connections. */
  setCredentials(credentials: Credentials, clientCas: string): void {
    this.#guard.setCredentials(credentials);
    this.#secure?.setOptions(tlsOptionsOf(credentials, clientCas));
  }

  /** Resolves once the port is free for the ingress actor. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#extra.close();
      this.#server.close(() => resolve());
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  /** Passes the connection to `serveHttp`, with TLS as the port's mode demands. */
  #accept(socket: Socket, { mode }: PortTls, serveHttp: (socket: Socket) => void): void {
    const timer = setTimeout(() => socket.destroy(), connectionMsMax).unref();
    this.#sockets.add(socket);
    socket.on("error", () => undefined); // The socket closes itself.
    socket.once("close", () => {
      clearTimeout(timer);
      this.#sockets.delete(socket);
    });
    const serve = (stream: Socket): void => {
      this.#timers.set(stream, timer);
      serveHttp(stream);
    };
    if (mode === "off") return serve(socket);
    onFirstByte(socket, (isTls) => {
      if (isTls) this.#secure?.accept(socket, serve);
      else if (mode === "both") serve(socket);
      else socket.resume().end(rawProblem("BAD_REQUEST", "this port accepts only TLS: use https://"));
    });
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const reply = (hasBody: boolean): void => this.#send(request, response, this.#guardedReply(request, hasBody));
    if (!announcesBody(request)) return reply(false);
    const onBody = (body: Uint8Array): void => reply(!countsAsNoBody(body));
    readBody(request, noBodyBytesMax, new ByteBudget(noBodyBytesMax), onBody, () => reply(true));
  }

  #send(request: IncomingMessage, response: ServerResponse, reply: Reply): void {
    const { status, type, body, header, keepAlive = false } = reply;
    if (keepAlive) clearTimeout(this.#timers.get(request.socket));
    const headers = { "Content-Type": type, "Cache-Control": "no-store", ...(!keepAlive && { Connection: "close" }) };
    if (header !== undefined) response.setHeader(...header);
    response.writeHead(status, headers).end(body);
  }

  #guardedReply(request: IncomingMessage, hasBody: boolean): Reply {
    try {
      this.#guard.admit(request);
      return this.#replyTo(request, hasBody);
    } catch (error) {
      if (error instanceof BalsaError) return problem(error.code, error.message);
      throw error;
    }
  }
}

function tlsOptionsOf({ cert, key }: Credentials, ca: string): TlsOptions {
  return { cert, key, minVersion: "TLSv1.2", ...(ca !== "" && { ca, requestCert: true, rejectUnauthorized: false }) };
}

/** The path of a GET or HEAD request, without its query. Undefined for other methods. */
export function readPathOf({ method, url = "" }: IncomingMessage): string | undefined {
  return method === "GET" || method === "HEAD" ? url.split("?")[0] : undefined;
}

export function json(status: number, body: object): Reply {
  return { status, type: "application/json", body: JSON.stringify(body) };
}

export function problem(code: ErrorCode, detail: string): Reply {
  return { status: errorKinds[code].status, type: problemType, body: problemBody(code, detail) };
}
