/**
 * @module
 * Combines the lease keep-alives of one step into one command.
 */

import type { Operation } from "../../../kv/command.ts";
import { keepAliveLeasesMax } from "../../../kv/limits.ts";
import type { LeaseId } from "../../../kv/rows/lease-id.ts";
import type { IngressContext } from "../context.ts";
import type { Ticket } from "../request.ts";
import type { Wait, WaitHolder } from "../waits.ts";
import type { PendingWrite } from "./batch.ts";
import { deadlineRejection } from "./outcome.ts";
import { leaseChangedBy, type Proposals } from "./proposals.ts";

interface PendingKeepAlive extends Wait {
  readonly leaseId: LeaseId;
  /** The shared command; null until it is created. */
  write: PendingWrite | null;
}

const notProposed = { batch: null, inDoubt: false, rejected: false };

export class KeepAlives implements WaitHolder {
  readonly #context: IngressContext;
  readonly #writes: Proposals;
  /** The keep-alives of this step. */
  #batched: PendingKeepAlive[] = [];

  constructor(context: IngressContext, writes: Proposals) {
    this.#context = context;
    this.#writes = writes;
  }

  onRequest(ticket: Ticket, leaseId: LeaseId, deadlineMs: number): void {
    const keepAlive = { ticket, deadlineMs, holder: this, leaseId, write: null };
    this.#context.waits.add(keepAlive);
    this.#batched.push(keepAlive);
  }

  /** Does nothing: other keep-alives share this command. */
  onCancelled(): void {}

  /** Keeps a write that ends a lease, or grants a chosen id, behind the keep-alives that arrived before it. */
  flushBefore(operation: Operation): void {
    if (leaseChangedBy(operation) !== undefined) this.flush();
  }

  /** Turns the batched keep-alives into commands. Must be called before the writes are flushed. */
  flush(): void {
    if (this.#batched.length === 0) return;
    const batched = this.#batched.filter(({ ticket }) => this.#context.waits.has(ticket));
    this.#batched = [];
    let leases = new Map<LeaseId, PendingKeepAlive[]>();
    for (const keepAlive of batched) {
      leases.getOrInsertComputed(keepAlive.leaseId, () => []).push(keepAlive);
      if (leases.size < keepAliveLeasesMax) continue;
      this.#submit(leases);
      leases = new Map();
    }
    if (leases.size > 0) this.#submit(leases);
  }

  /** The command gets the latest of their deadlines; each keep-alive still times out at its own. */
  #submit(leases: ReadonlyMap<LeaseId, readonly PendingKeepAlive[]>): void {
    const { out, waits } = this.#context;
    const sharing = [...leases.values()].flat();
    const deadlineMs = Math.max(...sharing.map((keepAlive) => keepAlive.deadlineMs));
    const write = this.#writes.onKeepAlive([...leases.keys()], deadlineMs, (outcome, milestones) => {
      const renewed =
        outcome.kind === "applied" && outcome.result.kind === "leasesRenewed" ? outcome.result.leases : [];
      const ttls = new Map(renewed.map(({ leaseId, ttlMs }) => [leaseId, ttlMs]));
      for (const { ticket, leaseId } of sharing) {
        if (!waits.has(ticket)) continue;
        if (outcome.kind !== "applied") {
          out.respond(ticket, outcome, milestones);
          continue;
        }
        const own = { leaseId, ttlMs: ttls.get(leaseId) ?? 0 };
        const result = { kind: "leasesRenewed", leases: [own] } as const;
        out.respond(ticket, { kind: "applied", revision: outcome.revision, result }, milestones);
      }
    });
    for (const keepAlive of sharing) {
      if ("code" in write) out.respond(keepAlive.ticket, write);
      else keepAlive.write = write;
    }
  }

  /** The shared command may continue. It does not exist yet if the deadline had passed before this step. */
  onDeadline({ ticket, write }: PendingKeepAlive, stopping: boolean): void {
    this.#context.out.respond(ticket, deadlineRejection(write ?? notProposed, this.#context, stopping));
  }
}
