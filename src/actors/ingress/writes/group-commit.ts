/**
 * @module
 * Group commit: how long writes wait for others, so that one proposal carries many (dissertation §10.2.1).
 *
 * A proposal wakes some forty threads on three nodes, so its cost hardly depends on how many commands it holds. So
 * while one is in flight, the next accumulates. When it completes, the next waits briefly for the writers that just got
 * their responses, since most of them write again at once.
 *
 * It waits for a share of them, not for the last one. Otherwise each proposal would take as long as the slowest writer,
 * and no thread would parse requests while one is in flight. A few writers would gain nothing, so they do not wait. Nor
 * do commands that already make a large proposal.
 */

export interface GroupCommitLimits {
  /** Fewer writers than this do not wait for each other. */
  readonly writersMin: number;
  /** The wait ends once this share of the active writers is queued; between 0 and 1. */
  readonly share: number;
  /** The wait ends once this many commands are queued. */
  readonly commandsMax: number;
  /** The wait ends once this many bytes are queued. */
  readonly bytesMax: number;
  /** The longest that a command waits behind a proposal, in milliseconds. */
  readonly behindMsMax: number;
  /** The longest wait for writers to return, in milliseconds after the last response. */
  readonly returnMsMax: number;
}

export class GroupCommit {
  readonly #limits: GroupCommitLimits;
  /** The number of commands in the newest proposal. */
  #proposed = 0;
  /** The number of responses since the newest proposal. */
  #responded = 0;
  #respondedAtMs = 0;
  /** The writers that are queued or just got a response; recounted after every response. */
  #expected = 0;
  #hasNewResponses = false;
  /** The bytes queued since the newest proposal, and when the first of them were queued. */
  #bytes = 0;
  #sinceMs = 0;

  constructor(limits: GroupCommitLimits) {
    this.#limits = limits;
  }

  onQueued(bytes: number, nowMs: number): void {
    if (this.#bytes === 0) this.#sinceMs = nowMs;
    this.#bytes += bytes;
  }

  onResponded(nowMs: number): void {
    this.#responded++;
    this.#respondedAtMs = nowMs;
    this.#hasNewResponses = true;
  }

  onProposed(commands: number): void {
    this.#proposed = commands;
    this.#responded = 0;
    this.#expected = 0;
    this.#bytes = 0;
  }

  /** Until when the `queued` commands wait; 0 to propose now. `isInFlight`: the newest proposal is undecided. */
  waitUntilMs(queued: number, isInFlight: boolean, nowMs: number): number {
    const { writersMin, share, commandsMax, bytesMax, behindMsMax, returnMsMax } = this.#limits;
    if (this.#hasNewResponses) {
      this.#hasNewResponses = false;
      this.#expected = this.#responded + queued;
    }
    if (queued >= commandsMax || this.#bytes >= bytesMax) return 0;
    const writers = isInFlight ? this.#proposed + queued : this.#expected;
    if (writers < writersMin || queued >= writers * share) return 0;
    const untilMs = isInFlight ? this.#sinceMs + behindMsMax : this.#respondedAtMs + returnMsMax;
    return nowMs < untilMs ? untilMs : 0;
  }
}
