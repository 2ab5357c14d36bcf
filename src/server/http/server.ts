/**
 * @module
 * The HTTP listener: node:http with a limit on everything, a fast path in front of it, and a response to every parse
 * error.
 *
 * Relies on an internal: an HTTP server's `httpAllowHalfOpen`. Tested in
 * `test/integration/server/http/connection.test.ts`.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { type Socket, Server as TcpServer } from "node:net";
import type { ResponseMessage } from "../../actors/protocol/main-ingress.ts";
import { sleep } from "../../base/async/timer.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import { bind } from "../listener/bind.ts";
import { ExtraListeners } from "../listener/extra-listeners.ts";
import { canInterceptConnections, interceptConnections } from "../listener/serve-http.ts";
import type { Service } from "../service/service.ts";
import { Meter } from "../status/meter.ts";
import { Acceptor } from "./connection/acceptor.ts";
import { HttpConnection, type IncomingCall } from "./connection/connection.ts";
import { Connections, tooManyConnections } from "./connection/connections.ts";
import { Exchange, type Recorders } from "./exchange/exchange.ts";
import { isStreamed } from "./exchange/message.ts";
import type { HttpOptions } from "./exchange/options.ts";
import { rawProblem } from "./exchange/problem.ts";
import { SlowRequests } from "./exchange/slow-requests.ts";
import { type FastPathOptions, openFastPath } from "./fast-path/fast-path.ts";
import { LocalConnection } from "./local/local-connection.ts";
import { Router } from "./router.ts";
import { isObservation } from "./routes.ts";

const drainPollMs = 20;
const slash = 0x2f;

export class HttpServer {
  readonly meter: Meter = new Meter();
  readonly #recorders: Recorders;
  readonly #options: HttpOptions;
  readonly #server: Server;
  readonly #extra: ExtraListeners;
  readonly #router: Router;
  readonly #connections: Connections;
  /** Null if the port has no TLS. */
  readonly #acceptor: Acceptor | null;
  readonly #sweeper: NodeJS.Timeout;
  #local: LocalConnection | undefined;

  constructor(service: Service, options: HttpOptions) {
    this.#options = options;
    this.#router = new Router(service, options);
    this.#connections = new Connections(options);
    const slow = new SlowRequests(options.slowRequestMs, (message, fields) => service.log.warn(message, fields));
    this.#recorders = {
      clock: service.clock,
      confirmedTime: () => service.confirmedTime(),
      meter: this.meter,
      slow,
      router: this.#router,
    };
    const server = createServer({
      maxHeaderSize: options.headerBytesMax,
      headersTimeout: options.headersTimeoutMs,
      requestTimeout: options.requestTimeoutMs,
      connectionsCheckingInterval: options.connectionsCheckingIntervalMs,
      // node:http would create a timer for every request; `#sweep` does the same for all connections at once.
      keepAliveTimeout: 0,
      requireHostHeader: false,
      noDelay: true,
    });
    // Connections that are being closed count too.
    server.maxConnections = options.connectionsMax + 2 * options.refusedConnectionsMax;
    server.maxRequestsPerSocket = 0;
    // node:http silently drops headers beyond its count limit, so a condition or a second Host would be missed.
    // `maxHeaderSize` bounds them.
    server.maxHeadersCount = 0;
    // A client may half-close the connection and still read its response. The property is undocumented, and node:http has
    // no public option for it. connection.test.ts fails if it stops working.
    Object.assign(server, { httpAllowHalfOpen: true });
    this.#acceptor = this.#createAcceptor(server, service);
    server.on("request", (request, response) => this.#onArrival({ request, response, awaitsContinue: false }));
    server.on("checkContinue", (request, response) => this.#onArrival({ request, response, awaitsContinue: true }));
    server.on("checkExpectation", (request, response) => this.#onExpectation(request, response));
    server.on("clientError", (error: NodeJS.ErrnoException, socket) => this.#onClientError(error, socket as Socket));
    server.on("connect", (_request, socket) => {
      socket.end(rawProblem("BAD_REQUEST", "this is not a proxy"));
    });
    this.#server = server;
    this.#extra = new ExtraListeners(server, (message) => service.log.warn(message, {}));
    this.#sweeper = setInterval(() => this.#sweep(), options.connectionsCheckingIntervalMs).unref();
  }

  /** Updates the HTTP port's TLS credentials, for new connections. */
  setCredentials(credentials: Credentials): void {
    this.#acceptor?.tls.setCredentials(credentials);
    this.#router.setCredentials(credentials);
  }

  /** Sets the CA certificates of the other nodes (PEM). */
  setPeerCas(caCertificates: string): void {
    this.#acceptor?.tls.setPeerCas(caCertificates);
  }

  get connections(): number {
    return this.#connections.size;
  }

  /** Opens the connection of the program that embeds the node. Call it once. */
  connectLocal(sendFrame: (messages: readonly ResponseMessage[]) => void): LocalConnection {
    this.#local = new LocalConnection(this.#router, this.#recorders, sendFrame);
    return this.#local;
  }

  /** Resolves with the port that is bound; rejects with a StartError. */
  listen(host: string, port: number): Promise<number> {
    return bind(this.#server, "http", host, port).catch((error: unknown) => {
      clearInterval(this.#sweeper);
      throw error;
    });
  }

  /** See `ExtraListeners.add`. */
  listenAlsoAt(ips: readonly string[]): void {
    this.#extra.add(ips);
  }

  /**
   * Stops listening, waits up to `graceMs` for pending responses, then closes the remaining connections. The service must
   * be stopped first: it rejects new requests and ends the watches.
   */
  async stop(graceMs: number): Promise<void> {
    clearInterval(this.#sweeper);
    this.#extra.close();
    this.#acceptor?.tls.close();
    // node:http's own `close` would cut off responses that are written but not yet sent: it counts their connections as
    // idle.
    const closed = new Promise<void>((resolve) => {
      TcpServer.prototype.close.call(this.#server, () => resolve());
    });
    this.#router.stop();
    // Keep connections without a request so far: one may be in transit.
    for (const [socket, connection] of this.#connections)
      if (connection.hasRequested && !isBusy(socket, connection)) socket.destroy();
    const until = performance.now() + graceMs;
    while (this.#isBusy() && performance.now() < until) await sleep(drainPollMs);
    this.#server.close();
    this.#local?.reset();
    this.cutConnections();
    await closed;
  }

  cutConnections(): void {
    for (const [socket] of this.#connections) socket.destroy();
  }

  #isBusy(): boolean {
    for (const [socket, connection] of this.#connections) if (isBusy(socket, connection)) return true;
    return this.#local?.isBusy === true;
  }

  /** Closes connections without traffic for too long: idle ones, and those whose client does not read its response. */
  #sweep(): void {
    const { headersTimeoutMs, keepAliveTimeoutMs, silenceTimeoutMs } = this.#options;
    const nowMs = performance.now();
    this.#recorders.slow.sweep(nowMs);
    for (const [socket, connection] of this.#connections) {
      const idleMs = connection.idleMs(nowMs);
      // node:http sends the same error on the connections that it serves.
      if (connection.hasSentNothing && idleMs >= headersTimeoutMs)
        connection.reject("REQUEST_TIMEOUT", requestTimeoutDetail);
      if (idleMs >= (isBusy(socket, connection) ? silenceTimeoutMs : keepAliveTimeoutMs)) socket.destroy();
    }
  }

  #createAcceptor(server: Server, service: Service): Acceptor | null {
    const { tls, peerCas, handshakeTimeoutMs: timeoutMs } = this.#options;
    if (tls.mode === "off") {
      if (canInterceptConnections()) this.#useFastPath(server);
      else server.on("connection", (socket) => this.#onConnection(socket).open(socket));
      return null;
    }
    return new Acceptor(
      server,
      { tls, peerCas, timeoutMs },
      {
        add: (socket) => this.#onConnection(socket),
        replace: (before, after) => this.#connections.replace(before, after),
        warn: (message, fields) => service.log.warn(message, fields),
      },
    );
  }

  /** Starts each connection on the fast path. */
  #useFastPath(server: Server): void {
    const options: FastPathOptions = {
      headerBytesMax: this.#options.headerBytesMax,
      serveHttp: interceptConnections(server),
      onRequest: (request, response) => this.#onArrival({ request, response, awaitsContinue: false }),
    };
    server.on("connection", (socket) => {
      this.#onConnection(socket).open(socket);
      openFastPath(socket, options);
    });
  }

  #onConnection(socket: Socket): HttpConnection {
    const onReady = (arrival: IncomingCall): void => this.#onRequest(connection, arrival);
    const connection = new HttpConnection(socket, { pipelinedMax: this.#options.pipelinedMax, onReady });
    this.#connections.add(socket, connection);
    socket.once("close", () => {
      this.#connections.delete(connection.socket);
      for (const exchange of connection.close()) {
        this.#recorders.slow.onAbandoned(exchange, performance.now());
        this.#router.abandon(exchange);
      }
    });
    return connection;
  }

  #onArrival(arrival: IncomingCall): void {
    const { socket } = arrival.request;
    const connection = this.#connections.get(socket);
    if (connection === undefined || connection.isEnding) return;
    const isOverflow = !connection.hasRequested && !this.#connections.onFirstRequest(socket);
    connection.hasRequested = true;
    if (isOverflow) return this.#onOverflowRequest(connection, arrival);
    // A response has no socket yet if its request is pipelined behind a pending one.
    if (arrival.response.socket === null && connection.postpone(arrival)) return;
    this.#onRequest(connection, arrival);
  }

  #onRequest(connection: HttpConnection, arrival: IncomingCall): void {
    const exchange = this.#createExchange(arrival);
    if (arrival.response.socket === null) connection.holdPipelined(exchange);
    this.#router.onRequest(exchange);
    if (!exchange.responded) connection.hold(exchange);
  }

  /** Handles the only request of an overflow connection. */
  #onOverflowRequest(connection: HttpConnection, arrival: IncomingCall): void {
    connection.ignoreFurtherRequests();
    const exchange = this.#createExchange(arrival);
    exchange.closing = true;
    if (!isObservation(arrival.request)) return exchange.reject("OVERLOADED", tooManyConnections);
    this.#router.onRequest(exchange);
    if (!exchange.responded) connection.hold(exchange);
  }

  #createExchange({ request, response, awaitsContinue }: IncomingCall): Exchange {
    if (request.url?.charCodeAt(0) !== slash && isStreamed(request)) normalizeAbsoluteForm(request);
    const exchange = new Exchange(request, response, performance.now(), this.#recorders);
    exchange.awaitsContinue = awaitsContinue;
    return exchange;
  }

  #onExpectation(request: IncomingMessage, response: ServerResponse): void {
    const exchange = new Exchange(request, response, performance.now(), this.#recorders);
    exchange.closing = true;
    exchange.reject("BAD_REQUEST", "the Expect header supports only 100-continue");
  }

  #onClientError(error: NodeJS.ErrnoException, socket: Socket): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined || !socket.writable || error.code === "ECONNRESET") {
      socket.destroy();
      return;
    }
    // The client may have sent the rest of the request long ago: this side has paused reading.
    if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && connection.isPaused) return;
    const [code, detail] = describeParseError(error);
    connection.reject(code, detail);
  }
}

/** Whether a response is pending, or not fully sent. */
function isBusy(socket: Socket, connection: HttpConnection): boolean {
  return connection.isBusy || socket.writableLength > 0;
}

/** Scheme, authority without user and password, path and query. */
const absoluteForm = /^https?:\/\/([^/?#@]+)((?:[/?#].*)?)$/i;

/**
 * Request targets in absolute form, which clients send when they treat this node as a proxy (RFC 9112 §3.2.2).
 * Rewrites an absolute-form target to its path and query, so that all users of `url` see the same form. Its authority
 * replaces the Host. Other forms are left unchanged.
 */
export function normalizeAbsoluteForm(request: Pick<IncomingMessage, "url" | "headers" | "httpVersionMinor">): void {
  const [, authority, rest = ""] = absoluteForm.exec(request.url ?? "") ?? [];
  if (authority === undefined) return;
  request.url = rest.startsWith("/") ? rest : `/${rest}`;
  // HTTP/1.1 still requires the header; the guard reports a missing one.
  if (request.headers.host !== undefined || request.httpVersionMinor === 0) request.headers.host = authority;
}

/** The error of node:http's `clientError` event. Only parser errors include a position. */
interface ParseError extends Error {
  readonly code?: string | undefined;
  /** The parser's fixed text for the fault. It quotes nothing of the request. */
  readonly reason?: string;
  readonly bytesParsed?: number;
  readonly rawPacket?: Uint8Array;
}

const requestTimeoutDetail = "the request did not arrive in time";

type ParseErrorCode = "HEADERS_TOO_LARGE" | "REQUEST_TIMEOUT" | "METHOD_NOT_ALLOWED" | "BAD_REQUEST";

/** A well-formed request line with any method. */
const requestLine = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]{1,64} [^ ]+ HTTP\/1\.[01]\r?$/;
/** How much of a packet is examined before and after the byte at which the parser stopped. */
const lineBytesMax = 8192;

/** Maps HTTP parse errors to error responses. */
function describeParseError(error: ParseError): readonly [code: ParseErrorCode, detail: string] {
  switch (error.code) {
    case "HPE_HEADER_OVERFLOW":
      return ["HEADERS_TOO_LARGE", "request line and header fields are larger than this node takes"];
    case "HPE_CHUNK_EXTENSIONS_OVERFLOW":
      return ["BAD_REQUEST", "the chunk extensions are too large"];
    case "HPE_INVALID_URL":
      return ["BAD_REQUEST", "the path holds a byte that has to be percent-encoded"];
    case "HPE_INVALID_METHOD":
      return requestLine.test(lineAtError(error))
        ? ["METHOD_NOT_ALLOWED", "no path takes this method"]
        : ["BAD_REQUEST", "the request is not HTTP/1.1"];
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return ["REQUEST_TIMEOUT", requestTimeoutDetail];
    case undefined:
    default:
      return ["BAD_REQUEST", describeMalformed(error)];
  }
}

/** Never quotes a header's value, which may be a token. */
function describeMalformed(error: ParseError): string {
  const line = lineAtError(error).replace(/\r$/, "");
  const header = /^([\w-]{1,64}):.*\r/s.exec(line)?.[1];
  if (header !== undefined)
    return `the header ${header} holds a carriage return; remove it from a value that was cut out of a response or a file`;
  if (/^[A-Z]+ \/\S* .* HTTP\/1\.[01]$/.test(line)) return "the path holds a space, which has to be written as %20";
  return `the request is not HTTP/1.1${error.reason === undefined ? "" : `: ${error.reason}`}`;
}

/** The line in which the parser stopped, without its line feed; empty if it does not end in this packet. */
function lineAtError({ rawPacket, bytesParsed = 0 }: ParseError): string {
  if (rawPacket === undefined) return "";
  const around = Buffer.from(rawPacket.subarray(Math.max(0, bytesParsed - lineBytesMax), bytesParsed + lineBytesMax));
  const text = around.toString("latin1");
  const at = Math.min(bytesParsed, lineBytesMax);
  const end = text.indexOf("\n", at);
  return end < 0 ? "" : text.slice(text.lastIndexOf("\n", at - 1) + 1, end);
}
