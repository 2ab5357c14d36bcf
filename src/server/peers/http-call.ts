/**
 * @module
 * An HTTP client for this thread. It makes buffered calls over connections that it keeps open, and classifies failures.
 */

import { type AgentOptions, type ClientRequest, Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { Semaphore } from "../../base/async/semaphore.ts";
import { CallError, type CallLimits, callBuffered, type HttpCallResponse } from "../../base/http/buffered-call.ts";
import type { ProxyEnv } from "../../base/http/environment-proxy.ts";
import { TunnelAgent } from "../../base/http/tunnel-agent.ts";

export interface HttpCall extends CallLimits {
  readonly protocol: "http:" | "https:";
  readonly hostname: string;
  readonly port: number;
  readonly method: "GET" | "DELETE";
  /** Sent as it is: nothing is normalised. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** Checked once a connection is available, since the call may have waited for one. Default: true. */
  readonly isWanted?: () => boolean;
  /** For `https:`. Default: an agent that trusts the CAs of Node.js. */
  readonly agent?: HttpsAgent;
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
    this.#https = proxyEnv === undefined ? new HttpsAgent(options) : new TunnelAgent(options);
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

  async #send(call: HttpCall, onRequest?: (request: ClientRequest) => void): Promise<HttpCallResponse> {
    const { protocol, hostname, port, method, path, headers } = call;
    const agent = protocol === "https:" ? (call.agent ?? this.#https) : this.#http;
    let sent: ClientRequest | undefined;
    let responded = false;
    try {
      return await callBuffered({ protocol, hostname, port, method, path, headers, agent }, call, (request, abort) => {
        sent = request;
        onRequest?.(request);
        request.on("socket", () => {
          if (call.isWanted?.() === false) abort(new CallError("silent", "another call had no response"));
        });
        request.on("response", (response) => {
          responded = true;
          response.on("aborted", () => abort(new CallError("broken", "the connection ended during the response")));
        });
      });
    } catch (caught) {
      if (sent === undefined) throw caught;
      const cause = caught as NodeJS.ErrnoException;
      const isStale = sent.reusedSocket && !responded && cause.code === "ECONNRESET";
      throw isStale ? new StaleConnectionError(cause.message) : failureOf(cause, sent.socket);
    }
  }
}

class StaleConnectionError extends Error {}

function failureOf(cause: NodeJS.ErrnoException, socket: Socket | null): CallError {
  if (cause instanceof CallError) return cause;
  const { message, code } = cause;
  if (socket instanceof TLSSocket && socket.authorizationError) return new CallError("certificate", message, code);
  return new CallError(code === "ECONNREFUSED" ? "refused" : "broken", message, code);
}
