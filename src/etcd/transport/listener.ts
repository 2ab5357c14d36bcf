/**
 * @module
 * The port for etcd's clients. It serves HTTP/2 (gRPC and the JSON gateway) and HTTP/1 (the gateway), with or without TLS.
 * With TLS, ALPN decides the version. Without, the first bytes do.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import {
  createServer as createHttp2Server,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { type Socket, Server as TcpServer } from "node:net";
import type { Duplex } from "node:stream";
import { sleep } from "../../base/async/timer.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import { onFirstByte } from "../../base/tls/secure-server.ts";
import { bind } from "../../server/listener/bind.ts";
import { Guard, type GuardedRequest, type GuardOptions } from "../../server/listener/guard.ts";
import { interceptConnections } from "../../server/listener/serve-http.ts";
import { AuditWriter } from "../../server/service/auth/audit-writer.ts";
import { EtcdTlsPort } from "../auth/tls-port.ts";
import type { EtcdContext } from "../context.ts";
import type { Handlers } from "../methods.ts";
import type { CallRecorder, Port } from "./call.ts";
import { GatewayWire, type HttpExchange } from "./gateway.ts";
import { GrpcWire, isGrpc } from "./grpc.ts";
import { type TransportLimits, transportLimits } from "./limits.ts";
import { OpenCalls } from "./open-calls.ts";
import { ResponsePacer } from "./pacer.ts";
import { EtcdRouter } from "./router.ts";
import { awaitFirstRequest } from "./url-authority.ts";

export interface ListenerOptions extends GuardOptions {
  /** The CA certificates of other nodes (PEM), which may present client certificates too. */
  readonly peerCas: string;
  readonly connectionsMax: number;
  readonly headerBytesMax: number;
  /** The timeout for the first bytes and the TLS handshake together. */
  readonly handshakeTimeoutMs: number;
  readonly headersTimeoutMs: number;
  /** For HTTP/1. An idle HTTP/2 connection stays open. */
  readonly keepAliveTimeoutMs: number;
  readonly meter: CallRecorder;
}

/** No method of HTTP/1 starts like HTTP/2's preface. */
const http2Start = "PRI";
/** HTTP/2's default of 64 KiB for a whole connection would let one large request delay all others. */
const connectionWindowBytes = 4 * 1024 * 1024;
/** A connection that cancels calls faster is closed. Go's client cancels one for each `KeepAliveOnce`. */
const cancellationLimits = { streamResetBurst: 10_000, streamResetRate: 1_000 };
const drainPollMs = 10;
const browserHost = /^(\[[\da-f:.]+\]|[^:/?#@[\]%]+)(:\d*)?$/i;
const ignore = (): void => undefined;

export class EtcdListener {
  readonly #options: ListenerOptions;
  readonly #port: Port;
  readonly #messageBytesMax: number;
  readonly #guard: Guard;
  readonly #router: EtcdRouter;
  /** Accepts all connections, and serves those with HTTP/1. */
  readonly #server: Server;
  readonly #serveHttp1: (socket: Socket) => void;
  /** Never listens. */
  readonly #http2: Http2Server;
  readonly #tls: EtcdTlsPort | undefined;
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<ServerHttp2Session>();
  #stopSweeping = ignore;
  #leaderSeenAtMs = 0;

  constructor(
    context: EtcdContext,
    handlers: Handlers,
    options: ListenerOptions,
    limits: TransportLimits = transportLimits,
  ) {
    const { service } = context;
    this.#options = options;
    this.#port = {
      service,
      limits,
      calls: new OpenCalls(limits),
      audit: new AuditWriter(service.log, service.clock),
      meter: options.meter,
      pacer: new ResponsePacer(service.clock),
    };
    this.#messageBytesMax = context.options.requestBytesMax + limits.messageSlackBytes;
    this.#guard = new Guard(options);
    this.#router = new EtcdRouter(context, handlers, this.#port, this.#guard);
    this.#http2 = createHttp2Server({
      // In megabytes. Above it, node:http2 would reset every new stream while a large response is sent. `OpenCalls`
      // bounds the memory instead.
      maxSessionMemory: 4_096,
      ...cancellationLimits,
      settings: { maxConcurrentStreams: limits.streamsMax, maxHeaderListSize: options.headerBytesMax },
    });
    this.#server = createServer({
      maxHeaderSize: options.headerBytesMax,
      headersTimeout: options.headersTimeoutMs,
      keepAliveTimeout: options.keepAliveTimeoutMs,
      connectionsCheckingInterval: limits.sweepMs * 4,
      // The body of a stream never ends. Each message has a timeout.
      requestTimeout: 0,
      requireHostHeader: false,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: limits.keepAliveDelayMs,
    });
    this.#server.maxConnections = options.connectionsMax;
    this.#server.maxHeadersCount = 0;
    this.#serveHttp1 = interceptConnections(this.#server);
    this.#server.on("connection", (socket) => this.#onConnection(socket));
    this.#server.on("request", (request, response) => this.#onHttp1(request, response));
    const { tls, peerCas } = options;
    if (tls.mode !== "off") this.#tls = new EtcdTlsPort(tls.credentials, peerCas, service);
  }

  get connections(): number {
    return this.#sockets.size;
  }

  /** The open calls, and the bytes that are buffered for them. */
  get load(): { readonly calls: number; readonly bytes: number } {
    return { calls: this.#port.calls.all.size, bytes: this.#port.calls.heldBytes };
  }

  /** Applies to new connections. */
  setCredentials(credentials: Credentials): void {
    this.#tls?.setCredentials(credentials);
    this.#guard.setCredentials(credentials);
  }

  setPeerCas(peerCas: string): void {
    this.#tls?.setPeerCas(peerCas);
  }

  /** Resolves with the port that is bound; rejects with a StartError. */
  async listen(host: string, port: number): Promise<number> {
    const bound = await bind(this.#server, "etcd", host, port);
    const { service, limits } = this.#port;
    this.#leaderSeenAtMs = service.clock.monotonic();
    this.#stopSweeping = service.clock.poll(limits.sweepMs, () => this.#sweep());
    return bound;
  }

  /**
   * Stops listening, ends the streams, waits up to `graceMs` for pending responses, then closes the connections. The
   * service must be stopped first.
   */
  async stop(graceMs: number): Promise<void> {
    const { calls } = this.#port;
    this.#tls?.close();
    // node:http's own `close` would cut off responses that are written but not yet sent.
    const closed = new Promise((resolve) => TcpServer.prototype.close.call(this.#server, resolve));
    // GOAWAY makes clients send their next calls to another node.
    for (const session of this.#sessions) session.close();
    for (const call of calls.all) call.onStopping();
    const untilMs = performance.now() + graceMs;
    // The last pause lets node:http2 write the trailers.
    for (let wasBusy = true; wasBusy && performance.now() < untilMs; await sleep(drainPollMs)) wasBusy = calls.isBusy;
    this.#port.audit.flush();
    this.#stopSweeping();
    this.#server.close();
    for (const call of calls.all) call.reset();
    for (const session of this.#sessions) session.destroy();
    this.cutConnections();
    await closed;
  }

  cutConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #sweep(): void {
    const { service, calls } = this.#port;
    const nowMs = service.clock.monotonic();
    if (calls.all.size === 0 || service.hasLeader) this.#leaderSeenAtMs = nowMs;
    for (const call of calls.all) call.sweep(nowMs, nowMs - this.#leaderSeenAtMs);
  }

  #onConnection(socket: Socket): void {
    const timer = setTimeout(() => socket.destroy(), this.#options.handshakeTimeoutMs).unref();
    const serve = (ready: Socket, isHttp2: boolean): void => {
      if (isHttp2) {
        const settings = { maxConcurrentStreams: this.#port.limits.streamsMax };
        const onHandshake = (): void => clearTimeout(timer);
        const onReady = (stream: Duplex): void => this.#serveHttp2(ready, stream, onHandshake);
        return awaitFirstRequest(ready, settings, { onHandshake, onReady });
      }
      clearTimeout(timer);
      this.#serveHttp1(ready);
    };
    this.#sockets.add(socket);
    socket.allowHalfOpen = false;
    // The socket closes itself after an error.
    socket.on("error", ignore).once("close", () => {
      clearTimeout(timer);
      this.#sockets.delete(socket);
    });
    onFirstByte(socket, (isTls) => {
      if (isTls && this.#tls !== undefined)
        this.#tls.accept(socket, (secure) => serve(secure.on("error", ignore), secure.alpnProtocol === "h2"));
      else if (this.#options.tls.mode === "required") rejectPlain(socket);
      else detectVersion(socket, (isHttp2) => serve(socket, isHttp2));
    });
  }

  #serveHttp2(socket: Socket, frames: Duplex, onPreface: () => void): void {
    // `session.socket` is only a proxy, and authentication needs the socket itself. The event is emitted synchronously.
    this.#http2.once("session", (session) => {
      this.#sessions.add(session);
      session.once("close", () => this.#sessions.delete(session));
      session.once("remoteSettings", () => {
        onPreface();
        if (!session.destroyed) session.setLocalWindowSize(connectionWindowBytes);
      });
      session.on("stream", (stream, headers) => this.#onHttp2(socket, stream, headers));
      if (this.#port.service.stopping) session.close();
    });
    this.#http2.emit("connection", frames);
  }

  #onHttp2(socket: Socket, stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    stream.on("error", ignore);
    const { ":method": method = "", ":path": url = "", ":authority": host = headers.host ?? "" } = headers;
    const guarded: GuardedRequest = { method, url, headers, rawHeaders: [], httpVersionMinor: 1, socket };
    headers.host = host;
    if (method === "POST" && isGrpc(headers)) {
      // Some gRPC clients send their list of endpoints. No browser can, so it is not a rebound name.
      if (!browserHost.test(host)) headers.host = "localhost";
      return this.#router.onGrpc(new GrpcWire(socket, stream, headers, this.#messageBytesMax), guarded);
    }
    const writeHead: HttpExchange["writeHead"] = (status, fields) => {
      if (stream.closed || stream.destroyed) return false;
      stream.respond({ ...fields, ":status": status });
      return !stream.writableEnded;
    };
    const exchange = { socket, method, url, headers, input: stream, output: stream, writeHead };
    this.#router.onGateway(new GatewayWire(exchange, this.#messageBytesMax), guarded);
  }

  #onHttp1(request: IncomingMessage, response: ServerResponse): void {
    const { socket, method = "", url = "", headers } = request;
    const writeHead: HttpExchange["writeHead"] = (status, fields) => {
      if (this.#port.service.stopping) fields.connection = "close";
      response.writeHead(status, fields);
      return true;
    };
    const exchange = { socket, method, url, headers, input: request, output: response, writeHead };
    this.#router.onGateway(new GatewayWire(exchange, this.#messageBytesMax), request);
  }
}

/** Leaves the bytes unread. */
function detectVersion(socket: Socket, onDetected: (isHttp2: boolean) => void): void {
  const onReadable = (): void => {
    const chunk: Buffer | null = socket.read(Math.max(socket.readableLength, http2Start.length));
    if (chunk === null) return;
    socket.off("readable", onReadable);
    if (chunk.length < http2Start.length) return void socket.destroy();
    socket.unshift(chunk);
    onDetected(chunk.toString("latin1", 0, http2Start.length) === http2Start);
  };
  socket.on("readable", onReadable);
  onReadable();
}

function rejectPlain(socket: Socket): void {
  const text = "balsa: this port accepts only TLS: use https:// instead of http://";
  const body = JSON.stringify({ error: text, message: text, code: 3 });
  const fields = `Content-Type: application/json\r\nContent-Length: ${body.length}\r\nConnection: close`;
  // Unread input would reset the connection, and the client would lose the response.
  socket.resume().end(`HTTP/1.1 400 Bad Request\r\n${fields}\r\n\r\n${body}`);
}
