/**
 * @module
 * How requests reach a node: the one interface between the client and its platform (node:http, or fetch).
 */

/** Cancels one request, like an AbortSignal but much cheaper. */
export class Ending {
  #reason: Error | undefined;
  #onEnd: (() => void) | undefined;

  /** Why it was ended; undefined while it was not. */
  get reason(): Error | undefined {
    return this.#reason;
  }

  /** Only the first time counts. */
  end(reason: Error): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#onEnd?.();
  }

  /** There is one listener: whoever carries out the request. It is called at once when that is ended already. */
  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    if (this.#reason !== undefined) listener();
  }
}

export interface TransportRequest {
  readonly method: "GET" | "PUT" | "DELETE" | "POST" | "PATCH";
  readonly endpoint: URL;
  /** Below the endpoint's prefix, with its query, escaped. It has to arrive as it is, segments of dots included. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  /** Whether the program may end while this request is under way. Only Node can tell the difference. */
  readonly background: boolean;
  /** Ends the request, and the answer's body too. */
  readonly ending: Ending;
}

/** The head of an answer, and its body as it comes: by one of `whole` and `chunks`. */
export interface TransportAnswer {
  readonly status: number;
  /** Names in lower case; a repeated header's first value. */
  readonly headers: ReadonlyMap<string, string>;
  /** Fails when the connection breaks before the body's proper end. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The whole body. Fails as `chunks` does, and when the body is larger. */
  whole(bytesMax: number): Promise<Uint8Array>;
}

export interface Transport {
  /** Of the endpoints that it can reach, as URLs have them: `http:`, `https:`. */
  readonly protocols: readonly string[];
  /** Replaces the client's `token`. Commands set it for a token file. */
  tokenSource?: { read(): Promise<string> } | undefined;
  /**
   * Resolves with the head of the answer. Rejects with a TransportError; with a BalsaError `BAD_REQUEST` for what it
   * cannot send.
   */
  request(asked: TransportRequest): Promise<TransportAnswer>;
  /** Ends the connections that are kept for later requests. */
  close(): void;
}

/** There is no answer, or not all of it. */
export class TransportError extends Error {
  /** Whether the node may have seen the request. False only when that is certain. */
  readonly sent: boolean;

  constructor(message: string, sent: boolean) {
    super(message);
    this.name = "TransportError";
    this.sent = sent;
  }
}

/** Text that says why, also where the error has no message of its own: one over several addresses of a name. */
export function wordsOf(error: Error): string {
  if (error.message !== "") return error.message;
  const code = "code" in error ? String(error.code) : "";
  return "errors" in error && Array.isArray(error.errors) ? error.errors.map(String).join(", ") : code || error.name;
}
