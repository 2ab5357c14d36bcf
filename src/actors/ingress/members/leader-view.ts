/**
 * @module
 * Caches the leader's latest report of each member's progress, and refreshes it while it is in use.
 */

import type { MemberProgress } from "../../protocol/ingress-raft.ts";
import type { IngressContext } from "../context.ts";
import type { Inspections } from "./inspections.ts";

const refreshMs = 200;

export class LeaderView {
  readonly #context: IngressContext;
  readonly #inspections: Inspections;
  #progress: ReadonlyMap<string, MemberProgress> = new Map();
  /** When the cached report was requested. */
  #reportRequestedAtMs = Number.NEGATIVE_INFINITY;
  #lastRequestedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: IngressContext, inspections: Inspections) {
    this.#context = context;
    this.#inspections = inspections;
  }

  /** Returns the report if it was requested at or after `timeMs`, and otherwise null. Also triggers a refresh. */
  since(timeMs: number): ReadonlyMap<string, MemberProgress> | null {
    this.#refresh();
    return this.#reportRequestedAtMs >= timeMs ? this.#progress : null;
  }

  /** The members whose last response to the leader may predate `timeMs`, according to the cached report. */
  silentSince(timeMs: number): readonly string[] {
    return [...this.#progress.values()]
      .filter(({ silentMs }) => silentMs !== undefined && this.#reportRequestedAtMs - silentMs <= timeMs)
      .map(({ id }) => id);
  }

  #refresh(): void {
    const requestedAtMs = this.#context.node.nowMs;
    if (requestedAtMs - this.#lastRequestedAtMs < refreshMs) return;
    this.#lastRequestedAtMs = requestedAtMs;
    this.#inspections.inspect((progress) => {
      if (progress.length === 0) return;
      this.#progress = new Map(progress.map((member) => [member.id, member]));
      this.#reportRequestedAtMs = requestedAtMs;
    });
  }
}
