/**
 * @module
 * Caches the leader's latest report of each member's progress, and refreshes it while it is in use.
 */

import type { MemberProgress } from "../../protocol/ingress-raft.ts";
import type { Parts } from "../parts.ts";
import type { Inspections } from "./inspections.ts";

const refreshMs = 200;

export class LeaderView {
  readonly #parts: Parts;
  readonly #inspections: Inspections;
  #progress: ReadonlyMap<string, MemberProgress> = new Map();
  /** When the cached report was requested. */
  #ofMs = Number.NEGATIVE_INFINITY;
  #askedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts, inspections: Inspections) {
    this.#parts = parts;
    this.#inspections = inspections;
  }

  /** Returns the report if it was requested at or after `timeMs`, and otherwise null. Also triggers a refresh. */
  since(timeMs: number): ReadonlyMap<string, MemberProgress> | null {
    this.#refresh();
    return this.#ofMs >= timeMs ? this.#progress : null;
  }

  #refresh(): void {
    const askedAtMs = this.#parts.node.nowMs;
    if (askedAtMs - this.#askedAtMs < refreshMs) return;
    this.#askedAtMs = askedAtMs;
    this.#inspections.look((progress) => {
      if (progress.length === 0) return;
      this.#progress = new Map(progress.map((member) => [member.id, member]));
      this.#ofMs = askedAtMs;
    });
  }
}
