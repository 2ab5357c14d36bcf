/**
 * @module
 * The write session that the simulated clients share. A new one opens after a fixed number of writes. Writes of one
 * session are therefore in flight at different nodes at once, and arrive in any order.
 */

import type { RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import type { Idempotency, Operation, SessionPosition } from "../../../../src/kv/command.ts";
import { requestHashBytes, sessionIdBytes } from "../../../../src/kv/limits.ts";

/** Small, so that a run has several sessions. */
const writesPerSession = 40;

interface Session {
  readonly id: Uint8Array;
  last: number;
  readonly awaited: Set<number>;
}

/** A write's request id, which is awaited until `settle` is called. */
export interface SessionRequestId {
  readonly idempotency: Idempotency & { readonly position: SessionPosition };
  /** Called when the write will not be sent again. */
  readonly settle: () => void;
}

export class SimulatedSessions {
  #session: Session | null = null;
  #opened = 0;
  #isOpening = false;

  /** The request that opens a session; null while one is open or opening. */
  opening(): { readonly operation: Operation; readonly onSettled: (outcome: RequestOutcome | null) => void } | null {
    if (this.#isOpening || this.#session !== null) return null;
    this.#isOpening = true;
    this.#opened += 1;
    const id = Buffer.from(`s${this.#opened}`.padEnd(sessionIdBytes, "."));
    const onSettled = (outcome: RequestOutcome | null): void => {
      this.#isOpening = false;
      const isOpen = outcome?.kind === "applied" && outcome.result.kind === "sessionOpened";
      if (isOpen) this.#session = { id, last: 0, awaited: new Set() };
    };
    return { operation: { kind: "sessionOpen", sessionId: id }, onSettled };
  }

  /** The next request id; null without a session. */
  nextRequestId(): SessionRequestId | null {
    const session = this.#session;
    if (session === null) return null;
    const number = ++session.last;
    session.awaited.add(number);
    if (number === writesPerSession) this.#session = null;
    const position = { number, awaited: Math.min(...session.awaited) };
    return {
      idempotency: { key: session.id, requestHash: new Uint8Array(requestHashBytes).fill(1), position },
      settle: () => void session.awaited.delete(number),
    };
  }
}
