/**
 * @module
 * An HTTP client for this thread. It buffers the complete response, limits its time and size, and follows no redirects.
 */

import {
  type AgentOptions,
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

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
  /** Checked once a connection is available, since the call may have waited for one. Default: true. */
  readonly isWanted?: () => boolean;
  readonly bodyBytesMax: number;
  /** For `https:`. Default: an agent that trusts the public CAs. */
  readonly agent?: HttpsAgent;
}

export interface HttpAnswer {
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
  readonly why: CallFailure;
  /** The code of the underlying error, such as `CERT_HAS_EXPIRED`. Unlike the message, it never names the server. */
  readonly code: string | undefined;

  constructor(why: CallFailure, message: string, code?: string) {
    super(message);
    this.name = "CallError";
    this.why = why;
    this.code = code;
  }
}

const idleMsMax = 15_000;
/** Idle connections to this many servers still leave capacity for a connection to another. */
const serversIdleMax = 16;

/**
 * Options for a keep-alive agent. At `connectionsMax`, calls wait for a connection, which counts towards their timeout.
 * Idle connections count too, and are not closed for a call to another server, so few are kept.
 */
export function keptConnections(connectionsMax: number): AgentOptions {
  const idlePerServer = Math.floor((connectionsMax - 1) / serversIdleMax);
  const bounds = { maxTotalSockets: connectionsMax, timeout: idleMsMax };
  return idlePerServer === 0 ? bounds : { ...bounds, keepAlive: true, maxFreeSockets: idlePerServer };
}

/** Keeps connections open between calls. */
export class HttpCaller {
  readonly #connectionsMax: number;
  readonly #http: HttpAgent;
  #https: HttpsAgent | undefined;

  /** `connectionsMax` applies separately to HTTP and HTTPS. */
  constructor(connectionsMax: number) {
    this.#connectionsMax = connectionsMax;
    this.#http = new HttpAgent(keptConnections(connectionsMax));
  }

  /** Throws a CallError and nothing else. */
  async call(call: HttpCall): Promise<HttpAnswer> {
    try {
      return await this.#send(call);
    } catch (error) {
      if (!(error instanceof StaleConnectionError)) throw error;
      // The server had closed an idle connection. That does not mean it is down, so retry once.
      return await this.#send(call).catch((again: unknown) => {
        throw again instanceof StaleConnectionError ? new CallError("broken", again.message) : again;
      });
    }
  }

  close(): void {
    this.#http.destroy();
    this.#https?.destroy();
  }

  #secureAgent(): HttpsAgent {
    this.#https ??= new HttpsAgent(keptConnections(this.#connectionsMax));
    return this.#https;
  }

  #send(call: HttpCall): Promise<HttpAnswer> {
    const { protocol, hostname, port, method, path, headers } = call;
    const isSecure = protocol === "https:";
    const agent = isSecure ? (call.agent ?? this.#secureAgent()) : this.#http;
    return new Promise((resolve, reject) => {
      const request = (isSecure ? httpsRequest : httpRequest)({ hostname, port, method, path, headers, agent });
      let answered = false;
      // Fail the call here, whether or not the destroyed request emits an error.
      const giveUp = (why: CallFailure, message: string): void => {
        const error = new CallError(why, message);
        fail(error);
        request.destroy(error);
      };
      const patience = new Patience(call, (message) => giveUp("silent", message));
      const fail = (cause: NodeJS.ErrnoException): void => {
        patience.end();
        const isStale = request.reusedSocket && !answered && cause.code === "ECONNRESET";
        reject(isStale ? new StaleConnectionError(cause.message) : failureOf(cause, request.socket));
      };
      request.on("socket", () => {
        if (call.isWanted?.() === false) giveUp("silent", "another call had no response");
        else patience.begin();
      });
      request.on("information", () => patience.renew());
      request.on("upgrade", (_, socket) => {
        socket.destroy();
        giveUp("broken", "the server switched to another protocol");
      });
      request.on("response", (response) => {
        answered = true;
        collect(response, call.bodyBytesMax, patience).then((body) => {
          patience.end();
          resolve({ status: response.statusCode ?? 0, headers: response.headers, body });
        }, fail);
      });
      request.on("error", fail);
      request.end();
    });
  }
}

class StaleConnectionError extends Error {}

/** Aborts a call that exceeds its total or idle timeout. */
class Patience {
  readonly #silenceMs: number | undefined;
  readonly #onOver: (message: string) => void;
  readonly #whole: NodeJS.Timeout;
  #silence: NodeJS.Timeout | undefined;

  constructor({ timeoutMs, silenceMs }: HttpCall, onOver: (message: string) => void) {
    this.#silenceMs = silenceMs;
    this.#onOver = onOver;
    this.#whole = setTimeout(() => onOver(`no response within ${timeoutMs} ms`), timeoutMs);
  }

  /** Starts the idle timeout. */
  begin(): void {
    const silenceMs = this.#silenceMs;
    if (silenceMs === undefined) return;
    this.#silence = setTimeout(() => this.#onOver(`no data for ${silenceMs} ms`), silenceMs);
  }

  renew(): void {
    this.#silence?.refresh();
  }

  end(): void {
    clearTimeout(this.#whole);
    clearTimeout(this.#silence);
  }
}

function collect(response: IncomingMessage, bytesMax: number, patience: Patience): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const refuse = (): void => {
      reject(new CallError("tooLarge", `the response is larger than ${bytesMax} bytes`));
      response.destroy();
    };
    if (Number(response.headers["content-length"] ?? 0) > bytesMax) return refuse();
    response.on("data", (chunk: Buffer) => {
      patience.renew();
      bytes += chunk.length;
      if (bytes > bytesMax) return refuse();
      chunks.push(chunk);
    });
    response.on("end", () => resolve(ownBytes(chunks, bytes)));
    response.on("error", reject);
    response.on("aborted", () => reject(new CallError("broken", "the connection ended during the response")));
  });
}

/** Copies the chunks, so that a cached value does not retain a socket's larger buffer. */
function ownBytes(chunks: readonly Buffer[], bytes: number): Uint8Array {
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
