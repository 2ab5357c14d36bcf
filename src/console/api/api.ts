/**
 * @module
 * Requests to the public HTTP API of the node that served the page, for routes that `balsa/client` does not cover.
 */

import { joinSignals } from "../../base/async/abort.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isErrorCode } from "../../base/errors/codes.ts";
import { isNodeError, isTemporaryStatus } from "../../base/http/proxy-response.ts";

/** A node responds within 5 s by default, if only with an error. */
const defaultTimeoutMs = 8_000;

export interface RequestOptions {
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Sent as they are, instead of `body`. */
  readonly bytes?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Covers the response's body too. `Infinity` sets no limit. */
  readonly timeoutMs?: number;
}

/** Every method throws a BalsaError, or the reason of its signal. None retries. */
export class Api {
  readonly #origin: string;
  readonly #token: string | undefined;

  constructor(origin: string, token: string | undefined) {
    this.#origin = origin;
    this.#token = token;
  }

  get<T>(path: string, signal?: AbortSignal): Promise<T> {
    return this.json<T>("GET", path, signal === undefined ? {} : { signal });
  }

  /** Resolves with undefined if the response has no body. */
  async json<T>(method: string, path: string, options: RequestOptions = {}): Promise<T> {
    const text = await this.text(method, path, options);
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  async text(method: string, path: string, options: RequestOptions = {}): Promise<string> {
    const response = await this.send(method, path, options);
    if (!response.ok) throw await readResponseError(response);
    return await response.text().catch(() => failConnection(options.signal));
  }

  /** Resolves with the response, whatever its status. */
  async send(method: string, path: string, options: RequestOptions = {}): Promise<Response> {
    const { body, signal, timeoutMs = defaultTimeoutMs } = options;
    const headers = {
      ...(this.#token !== undefined && { Authorization: `Bearer ${this.#token}` }),
      ...(body !== undefined && { "Content-Type": "application/json" }),
      ...options.headers,
    };
    // The caller reads the body later, so only the timeout releases the joined signal.
    const limited = Number.isFinite(timeoutMs) ? joinSignals([signal, AbortSignal.timeout(timeoutMs)]).signal : signal;
    const request = { method, headers, cache: "no-store", signal: limited ?? null } as const;
    return await fetch(this.#origin + path, {
      ...request,
      ...(body !== undefined && { body: JSON.stringify(body) }),
      ...(options.bytes !== undefined && { body: options.bytes.slice() }),
    }).catch(() => failConnection(signal));
  }
}

/** A browser does not report whether a failed request was sent, so its outcome is unknown. */
function failConnection(signal: AbortSignal | undefined): never {
  signal?.throwIfAborted();
  throw new BalsaError("CONNECTION_LOST", "the node did not respond");
}

/** The error in a response that is not `ok`. A proxy's response has no code. */
export async function readResponseError(response: Response): Promise<BalsaError> {
  const problem: unknown = await response.json().catch(() => null);
  if (isNodeError(problem, response.headers.get("content-type")) && isErrorCode(problem["code"]))
    return new BalsaError(problem["code"], String(problem["detail"]));
  const code = isTemporaryStatus(response.status) ? "CONNECTION_LOST" : "INTERNAL";
  return new BalsaError(code, `the response has the status ${response.status}`);
}

/** Whether a write that failed with this error may have been applied. */
export function isOutcomeUnknown(error: unknown): boolean {
  return error instanceof BalsaError && error.outcome === "unknown";
}

export function balsaCodeOf(error: unknown): BalsaError["code"] | undefined {
  return error instanceof BalsaError ? error.code : undefined;
}
