/**
 * @module
 * Open responses: watches, streams, backups. They are cut when their token or certificate is revoked, or the token expires.
 */

import type { ServiceRequest } from "../request.ts";

/** The longest delay before an expired token is noticed. */
const checkIntervalMs = 250;

interface StreamingCall {
  readonly isValid: boolean;
  readonly request: Pick<ServiceRequest, "abort">;
}

export class OpenStreams {
  /** One entry for each stream: a call may have several. */
  readonly #streams = new Set<{ readonly call: StreamingCall }>();
  #timer: NodeJS.Timeout | undefined;

  /** Returns the function to call when the stream has ended. */
  add(call: StreamingCall): () => void {
    const stream = { call };
    this.#streams.add(stream);
    this.#timer ??= setInterval(() => this.abortInvalid(), checkIntervalMs).unref();
    return () => {
      this.#streams.delete(stream);
      if (this.#streams.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    };
  }

  abortInvalid(): void {
    for (const { call } of this.#streams) if (!call.isValid) call.request.abort();
  }
}
