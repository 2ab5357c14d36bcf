/**
 * @module
 * A naive model of write sessions: every outcome stays in a map until its client no longer awaits it.
 */

import type { SessionPosition } from "../../../src/kv/command.ts";

/** The result of a command, in plain values. */
export interface ModelOutcome {
  readonly result: Readonly<Record<string, unknown>>;
  readonly revision: number;
}

interface ModelWriteSession {
  awaited: number;
  time: number;
  readonly outcomes: Map<number, ModelOutcome & { readonly hash: string }>;
}

const checkedPerOpening = 4;

export class WriteSessionModel {
  readonly sessions: Map<string, ModelWriteSession> = new Map();
  readonly #ageMin: number;
  #queue: string[] = [];

  constructor(ageMin: number) {
    this.#ageMin = ageMin;
  }

  open(name: string, time: number): void {
    if (this.sessions.has(name)) return;
    const lookedAt = this.#queue.splice(0, checkedPerOpening);
    for (const each of lookedAt) {
      if ((this.sessions.get(each)?.time ?? 0) > time - this.#ageMin) this.#queue.push(each);
      else this.sessions.delete(each);
    }
    this.#queue.push(name);
    this.sessions.set(name, { awaited: 1, time, outcomes: new Map() });
  }

  /**
   * The outcome of the write. `reject` is called only for a write that has not been executed, and a rejection stores
   * nothing.
   */
  write(
    { name, hash, place }: { readonly name: string; readonly hash: string; readonly place: SessionPosition },
    time: number,
    { reject, execute }: { readonly reject: () => ModelOutcome | null; readonly execute: () => ModelOutcome },
  ): ModelOutcome | "mismatch" | "forgotten" {
    const session = this.sessions.get(name);
    if (session === undefined || place.number < session.awaited) return "forgotten";
    const known = session.outcomes.get(place.number);
    if (known !== undefined && known.hash !== hash) return "mismatch";
    const rejection = known === undefined ? reject() : null;
    if (rejection !== null) return rejection;
    session.time = time;
    session.awaited = Math.max(session.awaited, place.awaited);
    const outcome = known ?? execute();
    session.outcomes.set(place.number, { hash, ...outcome });
    for (const number of session.outcomes.keys()) if (number < session.awaited) session.outcomes.delete(number);
    return known === undefined ? outcome : { result: known.result, revision: known.revision };
  }
}
