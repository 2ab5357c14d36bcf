/**
 * @module
 * The requests of simulated clients that wait for a response.
 */

import type { IngressRequest, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import { NumberedTicket } from "../../../support/numbered-tickets.ts";
import type { SentRequest } from "../checkers/client-checker.ts";
import { type Cluster, originOf } from "../cluster.ts";
import { oldIngressRejection } from "../node/old-ingress.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { World } from "../world.ts";

const rejectionUs = 1_000;

interface Pending {
  readonly ticket: NumberedTicket;
  readonly sent: SentRequest;
  /** Called with null if the process has exited or the client has disconnected. */
  readonly onSettled: (outcome: RequestOutcome | null) => void;
  /** On the clock of the machine that received the request, since that machine enforces the deadline. */
  readonly deadlineMs: number;
}

/** The requests that were sent to nodes and have no response yet. */
export class Requests {
  readonly #cluster: Cluster;
  readonly #world: World;
  readonly #pending = new Map<SimulatedProcess, Map<number, Pending>>();
  readonly #cancelled = new Map<SimulatedProcess, Set<number>>();
  #lastId = 0;
  /** No more requests are sent. */
  isClosed = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#world = cluster.world;
    cluster.onResponse = (process, requestId, outcome) => this.#onResponse(process, requestId, outcome);
    cluster.onEnded = (process) => this.#onEnded(process);
  }

  get waiting(): number {
    let waiting = 0;
    for (const requests of this.#pending.values()) waiting += requests.size;
    return waiting;
  }

  /** Describes the requests whose deadline passed more than `byMs` ago. */
  overdue(byMs: number): string[] {
    const overdue: string[] = [];
    for (const [{ id, machine }, requests] of this.#pending) {
      for (const { sent, deadlineMs } of requests.values()) {
        if (deadlineMs + byMs < machine.nowMs()) overdue.push(`${sent.request.kind} at ${id}`);
      }
    }
    return overdue;
  }

  send(
    process: SimulatedProcess,
    request: IngressRequest,
    {
      key,
      timeoutMs,
      revisionFloor,
    }: { readonly key: Uint8Array | null; readonly timeoutMs: number; readonly revisionFloor?: number },
    onSettled: (outcome: RequestOutcome | null) => void,
  ): number {
    this.#lastId += 1;
    const requestId = this.#lastId;
    const { machine, id } = process;
    const isLeader = process.raft.core?.role === "leader";
    const { clientChecker, ledger } = this.#cluster;
    const sent: SentRequest = {
      request,
      key,
      node: id,
      origin: originOf(machine),
      revisionFloor: revisionFloor ?? clientChecker.acknowledged,
      configurations: ledger.configurations.length,
      isLeader,
      checkKey: this.#cluster.expiryChecker.onRequest(process, request),
      metadata: process.ingress.metadata,
    };
    this.#world.trace.note(`request ${request.kind}`, id, "request", requestId);
    const requests = this.#pending.get(process) ?? new Map<number, Pending>();
    this.#pending.set(process, requests);
    const deadlineMs = machine.nowMs() + timeoutMs;
    const ticket = new NumberedTicket(requestId);
    requests.set(requestId, { ticket, sent, onSettled, deadlineMs });
    const tooNew = oldIngressRejection(process, request);
    if (tooNew === null) process.ingressMailbox.push({ kind: "request", ticket, request, deadlineMs });
    else {
      this.#world.schedule.after(rejectionUs, () => {
        if (this.#pending.get(process)?.has(requestId) === true) this.#onResponse(process, requestId, tooNew);
      });
    }
    return requestId;
  }

  /** The client has disconnected: a response may or may not still arrive. */
  cancel(process: SimulatedProcess, requestId: number): void {
    const pending = this.#pending.get(process)?.get(requestId);
    if (pending === undefined) return;
    this.#pending.get(process)?.delete(requestId);
    const cancelled = this.#cancelled.get(process) ?? new Set<number>();
    this.#cancelled.set(process, cancelled);
    cancelled.add(requestId);
    process.ingressMailbox.push({ kind: "cancelled", ticket: pending.ticket });
    pending.onSettled(null);
  }

  #onResponse(process: SimulatedProcess, requestId: number, outcome: RequestOutcome): void {
    const pending = this.#pending.get(process)?.get(requestId);
    if (pending === undefined) {
      const wasCancelled = this.#cancelled.get(process)?.delete(requestId) ?? false;
      this.#world.check(
        wasCancelled,
        "Every request gets exactly one response",
        () => `${process.id} responds to ${requestId} again`,
      );
      return;
    }
    this.#pending.get(process)?.delete(requestId);
    const { sent } = pending;
    this.#cluster.clientChecker.onResponse(sent, outcome, () => {
      if (process.view === null || sent.key === null) throw new Error("a readable outcome requires an open state");
      return process.view.read(sent.key);
    });
    pending.onSettled(outcome);
  }

  #onEnded(process: SimulatedProcess): void {
    const requests = this.#pending.get(process);
    this.#pending.delete(process);
    this.#cancelled.delete(process);
    for (const { onSettled } of requests?.values() ?? []) onSettled(null);
  }
}
