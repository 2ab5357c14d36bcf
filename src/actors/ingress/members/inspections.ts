/**
 * @module
 * Queries raft for the leader's view of each member's progress, for `GET /cluster/members` and for membership
 * decisions. All waiting callers share one query.
 */

import type { Inspected, MemberProgress } from "../../protocol/ingress-raft.ts";
import type { IngressContext } from "../context.ts";
import type { Barrier } from "../read-index.ts";
import type { Ticket } from "../request.ts";
import type { Wait, WaitHolder } from "../waits.ts";
import { type ConfigurationBarriers, catchUpMsMax } from "./configuration-barriers.ts";
import { describeMembers, type MemberList } from "./list.ts";

interface PendingList extends Wait {
  readonly catchUpByMs: number;
  barrier: Barrier | null;
}

type OnProgress = (progress: readonly MemberProgress[]) => void;

export class Inspections implements WaitHolder {
  readonly #context: IngressContext;
  readonly #configurations: ConfigurationBarriers;
  readonly #pending = new Set<PendingList>();
  /** The callbacks of the query in flight, and of the next query. */
  #current: readonly OnProgress[] = [];
  #waiting: OnProgress[] = [];
  #inspectId = 0;
  #isInFlight = false;

  constructor(context: IngressContext, configurations: ConfigurationBarriers) {
    this.#context = context;
    this.#configurations = configurations;
  }

  onRequest(ticket: Ticket, deadlineMs: number): void {
    const { nowMs, leadership } = this.#context.node;
    const catchUpByMs = nowMs + catchUpMsMax;
    const list: PendingList = { ticket, deadlineMs, holder: this, catchUpByMs, barrier: null };
    this.#pending.add(list);
    this.#context.waits.add(list);
    if (leadership.leaderId === null || leadership.removed) this.#list(list);
    else list.barrier = this.#configurations.barrier(() => this.#list(list));
  }

  onCancelled(list: PendingList): void {
    list.barrier?.cancel();
    this.#pending.delete(list);
  }

  /** Calls back with the result of a query sent after this call; with an empty list if no leader responds. */
  inspect(onProgress: OnProgress): void {
    this.#waiting.push(onProgress);
    if (!this.#isInFlight) this.#sendQuery();
  }

  #list(list: PendingList): void {
    list.barrier?.cancel();
    list.barrier = null;
    this.inspect((progress) => {
      const { out, node } = this.#context;
      if (!this.#pending.delete(list)) return;
      if (node.leadership.removed) {
        // This node no longer learns of changes.
        return out.reject(list.ticket, "NO_LEADER", "this node was removed from the cluster: ask a member");
      }
      const body: MemberList = { members: describeMembers(node.leadership, progress) };
      out.respond(list.ticket, { kind: "done", body, created: false });
    });
  }

  #sendQuery(): void {
    this.#current = this.#waiting;
    this.#waiting = [];
    this.#isInFlight = this.#current.length > 0;
    if (this.#isInFlight) this.#context.out.toRaft.push({ kind: "inspect", inspectId: ++this.#inspectId });
  }

  onInspected(message: Inspected): void {
    if (!this.#isInFlight || message.inspectId !== this.#inspectId) return;
    const callbacks = this.#current;
    this.#sendQuery();
    for (const onProgress of callbacks) onProgress(message.progress);
  }

  onDeadline(list: PendingList): void {
    this.onCancelled(list);
    this.#context.out.reject(list.ticket, "TIMEOUT", "the members' progress was not learned in time");
  }

  onTick(): void {
    const { nowMs } = this.#context.node;
    for (const list of this.#pending) if (list.barrier !== null && nowMs >= list.catchUpByMs) this.#list(list);
  }
}
