/**
 * @module
 * Combines the lease keep-alives of one step into one command.
 */

import { keepAliveLeasesMax } from "../../../kv/limits.ts";
import type { Parts } from "../parts.ts";
import type { Ticket } from "../request.ts";
import type { Holder, Wait } from "../waits.ts";
import type { PendingWrite } from "./batch.ts";
import { lateness } from "./outcome.ts";
import type { Proposals } from "./proposals.ts";

interface PendingKeepAlive extends Wait {
  readonly leaseId: number;
  /** The shared command; null until it is created. */
  write: PendingWrite | null;
}

const unmade = { batch: null, inDoubt: false, refused: false };

export class KeepAlives implements Holder {
  readonly #parts: Parts;
  readonly #writes: Proposals;
  /** The keep-alives of this step. */
  #gathered: PendingKeepAlive[] = [];

  constructor(parts: Parts, writes: Proposals) {
    this.#parts = parts;
    this.#writes = writes;
  }

  onRequest(ticket: Ticket, leaseId: number, deadlineMs: number): void {
    const keepAlive = { ticket, deadlineMs, holder: this, leaseId, write: null };
    this.#parts.waits.add(keepAlive);
    this.#gathered.push(keepAlive);
  }

  /** Does nothing: other keep-alives share this command. */
  onCancelled(): void {}

  /** Turns the batched keep-alives into commands. Must be called before the writes are flushed. */
  flush(): void {
    if (this.#gathered.length === 0) return;
    const gathered = this.#gathered.filter(({ ticket }) => this.#parts.waits.has(ticket));
    this.#gathered = [];
    let leases = new Map<number, PendingKeepAlive[]>();
    for (const keepAlive of gathered) {
      const sharing = leases.get(keepAlive.leaseId);
      if (sharing !== undefined) sharing.push(keepAlive);
      else leases.set(keepAlive.leaseId, [keepAlive]);
      if (leases.size < keepAliveLeasesMax) continue;
      this.#submit(leases);
      leases = new Map();
    }
    if (leases.size > 0) this.#submit(leases);
  }

  /** The command gets the latest of their deadlines; each keep-alive still times out at its own. */
  #submit(leases: ReadonlyMap<number, readonly PendingKeepAlive[]>): void {
    const { out, waits } = this.#parts;
    const sharing = [...leases.values()].flat();
    const deadlineMs = Math.max(...sharing.map((keepAlive) => keepAlive.deadlineMs));
    const operation = { kind: "leaseKeepAlive", leaseIds: [...leases.keys()] } as const;
    const write = this.#writes.onShared({ operation }, deadlineMs, (outcome, milestones) => {
      const kept = outcome.kind === "applied" && outcome.result.kind === "leasesKept" ? outcome.result.leases : [];
      const ttls = new Map(kept.map(({ leaseId, ttlMs }) => [leaseId, ttlMs]));
      for (const { ticket, leaseId } of sharing) {
        if (!waits.has(ticket)) continue;
        if (outcome.kind !== "applied") {
          out.answer(ticket, outcome, milestones);
          continue;
        }
        const own = { leaseId, ttlMs: ttls.get(leaseId) ?? 0 };
        const result = { kind: "leasesKept", leases: [own] } as const;
        out.answer(ticket, { kind: "applied", revision: outcome.revision, result }, milestones);
      }
    });
    for (const keepAlive of sharing) {
      if ("code" in write) out.answer(keepAlive.ticket, write);
      else keepAlive.write = write;
    }
  }

  /** The shared command may continue. It does not exist yet if the deadline had passed before this step. */
  onDeadline({ ticket, write }: PendingKeepAlive, stopping: boolean): void {
    const { out, node } = this.#parts;
    out.answer(ticket, lateness(write ?? unmade, node, stopping));
  }
}
