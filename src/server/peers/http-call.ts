/**
 * @module
 * An HTTP client for this thread. It buffers the complete response, limits its time and size, and follows no redirects.
 */

import {
  type AgentOptions,
  type ClientRequest,
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { Semaphore } from "../../base/async/semaphore.ts";
import { RequestLookup } from "../../base/dns/request-lookup.ts";
import type { ProxyEnv } from "../../base/http/environment-proxy.ts";
import { guardRequest } from "../../base/http/guard-request.ts";

export interface HttpCall {
  readonly protocol: "http:" | "https:";
  readonly hostname: string;
  readonly port: number;
  readonly method: "GET" | "DELETE";
  /** Sent as it is: nothing is normalised. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The timeout for the complete response. */
  readonly timeoutMs: number;
  /** The idle timeout once connected; a 102 response resets it. Default: `timeoutMs`. */
  readonly silenceMs?: number;
  /** How long DNS may be silent before the host's last address is used. Default: `patienceMsMax`. */
  readonly lookupPatienceMs?: number;
  /** Checked once a connection is available, since the call may have waited for one. Default: true. */
  readonly isWanted?: () => boolean;
  readonly bodyBytesMax: number;
  /** For `https:`. Default: an agent that trusts the CAs of Node.js. */
  readonly agent?: HttpsAgent;
}

export interface HttpCallResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
}

/**
 * `refused`: the port is closed. `silent`: it took too long. `tooLarge`: more than `bodyBytesMax`. `certificate`: the
 * server's certificate failed verification.
 */
export type CallFailure = "refused" | "silent" | "tooLarge" | "certificate" | "broken";

export class CallError extends Error {
  readonly reason: CallFailure;
  /** The code of the underlying error, such as `CERT_HAS_EXPIRED`. Unlike the message, it never names the server. */
  readonly code?: string;

  constructor(reason: CallFailure, message: string, code?: string) {
    super(message);
    this.name = "CallError";
    this.reason = reason;
    if (code !== undefined) this.code = code;
  }
}

const idleMsMax = 15_000;
/** Idle connections to this many servers still leave capacity for a connection to another. */
const serversIdleMax = 16;

/**
 * Options for a keep-alive agent. At `connectionsMax`, calls wait for a connection, which counts towards their timeout.
 * Idle connections count too, and are not closed for a call to another server, so few are kept.
 */
export function keepAliveOptions(connectionsMax: number): AgentOptions {
  const idlePerServer = Math.floor((connectionsMax - 1) / serversIdleMax);
  const bounds = { maxTotalSockets: connectionsMax, timeout: idleMsMax };
  return idlePerServer === 0 ? bounds : { ...bounds, keepAlive: true, maxFreeSockets: idlePerServer };
}

/** Keeps connections open between calls. */
export class HttpCaller {
  readonly proxyEnv: ProxyEnv;
  readonly #http: HttpAgent;
  readonly #https: HttpsAgent;
  /** Limits the HTTPS calls through a proxy. An agent counts a tunnel only once it is open, so a burst exceeds its limit. */
  readonly #tunnels: Semaphore | undefined;

  /** `connectionsMax` applies separately to HTTP and HTTPS. Without `proxyEnv`, calls use no proxy. */
  constructor(connectionsMax: number, proxyEnv?: ProxyEnv) {
    this.proxyEnv = proxyEnv;
    const options = { ...keepAliveOptions(connectionsMax), proxyEnv };
    this.#http = new HttpAgent(options);
    this.#https = new HttpsAgent(options);
    this.#tunnels = proxyEnv === undefined ? undefined : new Semaphore(connectionsMax);
  }

  /** Throws a CallError and nothing else. */
  async call(call: HttpCall): Promise<HttpCallResponse> {
    try {
      return await this.#sendInTurn(call);
    } catch (error) {
      if (!(error instanceof StaleConnectionError)) throw error;
      // The server had closed an idle connection. That does not mean it is down, so retry once.
      return await this.#sendInTurn(call).catch((again: unknown) => {
        throw again instanceof StaleConnectionError ? new CallError("broken", again.message) : again;
      });
    }
  }

  close(): void {
    this.#http.destroy();
    this.#https.destroy();
  }

  async #sendInTurn(call: HttpCall): Promise<HttpCallResponse> {
    const tunnels = this.#tunnels;
    if (tunnels === undefined || call.protocol === "http:") return await this.#send(call);
    const deadlineMs = performance.now() + call.timeoutMs;
    if (!(await tunnels.acquireWithin(call.timeoutMs, undefined)))
      throw new CallError("silent", `no connection within ${call.timeoutMs} ms`);
    let closed = Promise.resolve();
    try {
      const timeoutMs = Math.max(1, Math.ceil(deadlineMs - performance.now()));
      return await this.#send({ ...call, timeoutMs }, (request) => {
        closed = new Promise((resolve) => request.once("close", resolve));
      });
    } finally {
      // A request that has timed out keeps its socket while it waits for the tunnel.
      void closed.then(() => tunnels.release());
    }
  }

  #send(call: HttpCall, onRequest?: (request: ClientRequest) => void): Promise<HttpCallResponse> {
    const { protocol, hostname, port, method, path, headers, timeoutMs, silenceMs } = call;
    const isSecure = protocol === "https:";
    const agent = isSecure ? (call.agent ?? this.#https) : this.#http;
    return new Promise((resolve, reject) => {
      const name = new RequestLookup(agent, { patienceMs: call.lookupPatienceMs });
      const options = { hostname, port, method, path, headers, agent, lookup: name.lookup };
      const request = name.attach((isSecure ? httpsRequest : httpRequest)(options));
      onRequest?.(request);
      let responded = false;
      // Fail the call here, whether or not the destroyed request emits an error.
      const abort = (message: string): void => {
        const error = new CallError("silent", message);
        fail(error);
        request.destroy(error);
      };
      const totalTimer = setTimeout(abort, timeoutMs, `no response within ${timeoutMs} ms`);
      let idleTimer: NodeJS.Timeout | undefined;
      const onProgress = (): void => void idleTimer?.refresh();
      const clearTimers = (): void => {
        clearTimeout(totalTimer);
        clearTimeout(idleTimer);
      };
      const fail = (cause: NodeJS.ErrnoException): void => {
        clearTimers();
        const isStale = request.reusedSocket && !responded && cause.code === "ECONNRESET";
        reject(isStale ? new StaleConnectionError(cause.message) : failureOf(cause, request.socket));
      };
      request.on("socket", () => {
        if (call.isWanted?.() === false) abort("another call had no response");
        else if (silenceMs !== undefined) idleTimer = setTimeout(abort, silenceMs, `no data for ${silenceMs} ms`);
      });
      request.on("information", onProgress);
      request.on("response", (response) => {
        responded = true;
        collect(response, call.bodyBytesMax, onProgress).then((body) => {
          clearTimers();
          resolve({ status: response.statusCode ?? 0, headers: response.headers, body });
        }, fail);
      });
      guardRequest(request).on("error", fail);
      request.end();
    });
  }
}

class StaleConnectionError extends Error {}

function collect(response: IncomingMessage, bytesMax: number, onProgress: () => void): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const failTooLarge = (): void => {
      reject(new CallError("tooLarge", `the response is larger than ${bytesMax} bytes`));
      response.destroy();
    };
    if (Number(response.headers["content-length"] ?? 0) > bytesMax) return failTooLarge();
    response.on("data", (chunk: Buffer) => {
      onProgress();
      bytes += chunk.length;
      if (bytes > bytesMax) return failTooLarge();
      chunks.push(chunk);
    });
    response.on("end", () => resolve(copyChunks(chunks, bytes)));
    response.on("error", reject);
    response.on("aborted", () => reject(new CallError("broken", "the connection ended during the response")));
  });
}

/** Copies the chunks, so that a cached value does not retain a socket's larger buffer. */
function copyChunks(chunks: readonly Buffer[], bytes: number): Uint8Array {
  const own = new Uint8Array(bytes);
  let at = 0;
  for (const chunk of chunks) {
    own.set(chunk, at);
    at += chunk.length;
  }
  return own;
}

function failureOf(cause: NodeJS.ErrnoException, socket: Socket | null): CallError {
  if (cause instanceof CallError) return cause;
  const { message, code } = cause;
  if (socket instanceof TLSSocket && socket.authorizationError) return new CallError("certificate", message, code);
  return new CallError(code === "ECONNREFUSED" ? "refused" : "broken", message, code);
}
