/**
 * @module
 * The interface between the client and its platform's HTTP stack (node:http or fetch).
 */

import type { Clock } from "../../base/async/clock.ts";
import type { ReadCache } from "./read-cache.ts";

/** Cancels one request, like an AbortSignal but much cheaper. */
export class Cancellation {
  #reason: Error | undefined;
  #onEnd: (() => void) | undefined;

  /** Why the request was cancelled; undefined if it was not. */
  get reason(): Error | undefined {
    return this.#reason;
  }

  /** Cancels the request. Only the first call has an effect. */
  end(reason: Error): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#onEnd?.();
  }

  /**
   * Sets the only listener, which belongs to the transport. Calls it immediately if the request is already cancelled.
   */
  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    if (this.#reason !== undefined) listener();
  }
}

export interface TransportRequest {
  readonly method: "GET" | "PUT" | "DELETE" | "POST" | "PATCH";
  readonly endpoint: URL;
  /**
   * The escaped path and query, relative to the endpoint's prefix. It must be sent unchanged, including dot segments.
   */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  /** Whether the process may exit while this request is in flight. Only Node makes that distinction. */
  readonly background: boolean;
  /** Whether the node may hold the request until something else has happened. It is then never batched. */
  readonly waits?: boolean | undefined;
  /** Whether the caller reads the response's body in chunks, at its own pace. */
  readonly isStream?: boolean | undefined;
  /** Whether the connect timeout also limits the wait for DNS, unless the name has a last address. */
  readonly limitsLookup?: boolean | undefined;
  /** The time that its call has for this attempt. It limits the wait for DNS before a last address is used. */
  readonly attemptMs?: number | undefined;
  /** Whether it renews leases, and nothing else. It may be applied any number of times, but must not be late. */
  readonly isKeepAlive?: boolean | undefined;
  /** Cancels the request, including the response's body. */
  readonly cancellation: Cancellation;
}

/** A response's head, and its body, which is read with either `whole` or `chunks`. */
export interface TransportResponse {
  readonly status: number;
  /** Names in lower case; a repeated header's first value. */
  readonly headers: ReadonlyMap<string, string>;
  /** Fails if the connection breaks before the body is complete. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Reads the complete body. Fails like `chunks`, and if the body exceeds `bytesMax`. */
  whole(bytesMax: number): Promise<Uint8Array>;
}

export interface Transport {
  /** The supported URL protocols: `http:`, `https:`. */
  readonly protocols: readonly string[];
  /** The client's time and timers. Default: the system's. `memoryCluster` sets it. */
  readonly clock?: Clock | undefined;
  /** Whether the platform allows only six connections to a host, as a browser does over HTTP/1.1. */
  readonly hasFewConnections?: boolean | undefined;
  /**
   * Resolves with the response's head. Rejects with a TransportError, or with a BalsaError `BAD_REQUEST` if the request
   * cannot be sent.
   */
  request(request: TransportRequest): Promise<TransportResponse>;
  /**
   * Closes the idle connections to this endpoint, so that the next request gets a new one. Called when a connection is
   * silent: the others may lead to the same vanished host. One that has had a response after `silentSinceMs`, by
   * `performance.now()`, stays open.
   */
  closeIdle?(endpoint: URL, silentSinceMs?: number): void;
  /** Undefined unless the node runs in this process and is the only member. The result is valid for one call. */
  readCacheAt?(endpoint: URL): ReadCache | undefined;
  /** Closes the pooled connections. */
  close(): void;
}

/** The response is missing or incomplete. */
export class TransportError extends Error {
  /** Whether the node may have seen the request. False only when that is certain. */
  readonly sent: boolean;

  constructor(message: string, sent: boolean) {
    super(message);
    this.name = "TransportError";
    this.sent = sent;
  }
}

/** The error's message, with a fallback for errors that have none, such as a failure at each of a host's addresses. */
export function describeError(error: Error): string {
  if (error.message !== "") return error.message;
  const code = "code" in error ? String(error.code) : "";
  return "errors" in error && Array.isArray(error.errors) ? error.errors.map(String).join(", ") : code || error.name;
}
