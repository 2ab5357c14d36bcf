/**
 * @module
 * One HTTP request whose complete response is buffered, within limits of time and size. It follows no redirects.
 */

import {
  type Agent,
  type ClientRequest,
  request as httpRequest,
  type IncomingHttpHeaders,
  type RequestOptions,
} from "node:http";
import { request as httpsRequest } from "node:https";
import { concatBytes } from "../bytes.ts";
import { RequestLookup } from "../dns/request-lookup.ts";
import { guardRequest } from "./guard-request.ts";

export interface CallLimits {
  /** The timeout for the complete response. Without it, the request needs a `signal`. */
  readonly timeoutMs?: number;
  /** The idle timeout once connected; a 102 response resets it. Default: `timeoutMs`. */
  readonly silenceMs?: number;
  /** How long DNS may be silent before the host's last address is used. Default: `patienceMsMax`. */
  readonly lookupPatienceMs?: number;
  readonly bodyBytesMax: number;
}

export interface BufferedRequest extends RequestOptions {
  /** Default: a connection of its own. */
  readonly agent?: Agent | undefined;
  readonly body?: string | undefined;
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

/**
 * Rejects with a CallError if a limit is exceeded, and otherwise with the error of Node.js. `onRequest` gets the request
 * before it is sent, and a function that fails the call.
 */
export function callBuffered(
  { agent, body, ...options }: BufferedRequest,
  { timeoutMs, silenceMs, lookupPatienceMs, bodyBytesMax }: CallLimits,
  onRequest?: (request: ClientRequest, abort: (error: CallError) => void) => void,
): Promise<HttpCallResponse> {
  let totalTimer: NodeJS.Timeout | undefined;
  let idleTimer: NodeJS.Timeout | undefined;
  return new Promise<HttpCallResponse>((resolve, reject) => {
    const name = new RequestLookup(agent, { patienceMs: lookupPatienceMs });
    const start = options.protocol === "https:" ? httpsRequest : httpRequest;
    const request = name.attach(start({ ...options, agent: agent ?? false, lookup: name.lookup }));
    // Fail the call here, whether or not the destroyed request emits an error.
    const abort = (error: CallError): void => {
      reject(error);
      request.destroy(error);
    };
    const onSilence = (message: string): void => abort(new CallError("silent", message));
    const onProgress = (): void => void idleTimer?.refresh();
    if (timeoutMs !== undefined) totalTimer = setTimeout(onSilence, timeoutMs, `no response within ${timeoutMs} ms`);
    request.on("socket", () => {
      if (silenceMs !== undefined) idleTimer = setTimeout(onSilence, silenceMs, `no data for ${silenceMs} ms`);
    });
    request.on("information", onProgress);
    request.on("response", (response) => {
      const { statusCode: status = 0, headers } = response;
      const chunks: Buffer[] = [];
      let bytes = 0;
      const failTooLarge = (): void => {
        reject(new CallError("tooLarge", `the response is larger than ${bodyBytesMax} bytes`));
        response.destroy();
      };
      if (Number(headers["content-length"] ?? 0) > bodyBytesMax) return failTooLarge();
      response.on("data", (chunk: Buffer) => {
        onProgress();
        bytes += chunk.length;
        if (bytes > bodyBytesMax) return failTooLarge();
        chunks.push(chunk);
      });
      // The body is a copy, so a cached value does not retain a socket's larger buffer.
      response.on("end", () => resolve({ status, headers, body: concatBytes(chunks) }));
      response.on("error", reject);
    });
    onRequest?.(request, abort);
    guardRequest(request).on("error", reject);
    request.end(body);
  }).finally(() => {
    clearTimeout(totalTimer);
    clearTimeout(idleTimer);
  });
}
