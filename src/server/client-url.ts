/**
 * @module
 * Keeps this node's entry in the cluster metadata `clientUrls` current: the URL at which it serves etcd's API, or no entry
 * if it does not. The first entry also moves an empty store to revision 1, where etcd's clients expect it.
 */

import { type ReadinessCheck, type RequestOutcome, Ticket } from "../actors/ingress/request.ts";
import type { MetadataChange } from "../kv/metadata.ts";
import type { Backend } from "./service/backend.ts";
import { CallbackTicket } from "./service/dispatcher.ts";

const attemptMs = 5_000;
/** The pause after an attempt that reached no leader, and after any other. */
const retryMs = 100;
const repeatMs = 1_000;
/** How long `settled` waits for a leader. */
const unsettledMsMax = 10_000;

type Node = Pick<Backend, "counter" | "metadata" | "members" | "node" | "submit" | "warn">;

export class ClientUrlPublisher {
  readonly #settled = Promise.withResolvers<void>();
  /** Resolves once the store is beyond revision 0, or is not expected to get there soon. */
  readonly settled: Promise<void> = this.#settled.promise;
  readonly #node: Node;
  readonly #nodeId: string;
  readonly #url: string | null;
  readonly #startedAtMs = performance.now();
  readonly #unsubscribe: () => void;
  /** Whether a write is in flight, or waits for its retry. */
  #isBusy = false;
  #isStopped = false;
  #retry: NodeJS.Timeout | undefined;
  /** Whether the cluster has rejected the entry, as it does with full disks. */
  #isRejected = false;

  constructor(node: Node, nodeId: string, url: string | null) {
    this.#node = node;
    this.#nodeId = nodeId;
    this.#url = url;
    this.#unsubscribe = node.metadata.onChange("clientUrls", () => this.#publish());
    if (node.metadata.isLoaded) this.#publish();
  }

  /** A rejected entry does not keep the node from being ready: a rolling restart waits for that. */
  readiness(): readonly ReadinessCheck[] {
    if (this.#url === null) return [];
    const isCurrent = this.#isCurrent();
    const detail = `the member list ${isCurrent ? "has" : "does not have"} ${this.#url}`;
    return [{ name: "etcd", ok: isCurrent || this.#isRejected, detail }];
  }

  stop(): void {
    this.#isStopped = true;
    this.#unsubscribe();
    clearTimeout(this.#retry);
  }

  #isCurrent(): boolean {
    const item = this.#node.metadata.get("clientUrls", this.#nodeId);
    return (item === undefined ? null : Buffer.from(item.value).toString()) === this.#url;
  }

  #publish(): void {
    const isCurrent = this.#isCurrent();
    if (isCurrent || this.#node.counter("revisionApplied") > 0) this.#settled.resolve();
    if (isCurrent || this.#isBusy || this.#isStopped) return;
    this.#isBusy = true;
    const value = this.#url === null ? null : Buffer.from(this.#url);
    const ticket = new CallbackTicket((outcome) => this.#onOutcome(outcome));
    this.#write(ticket, { name: Buffer.from(this.#nodeId), value, expected: "any" });
  }

  #onOutcome(outcome: RequestOutcome): void {
    if (this.#isStopped) return;
    if (outcome.kind === "applied") this.#dropFormerMembers();
    const rejection = rejectionOf(outcome);
    const isDecided = outcome.kind === "applied" || rejection !== null;
    if (isDecided || performance.now() - this.#startedAtMs >= unsettledMsMax) this.#settled.resolve();
    if (rejection !== null && !this.#isRejected)
      this.#node.warn(`the member list for etcd's clients is not updated yet: ${rejection}`, {});
    this.#isRejected ||= rejection !== null;
    this.#retry = setTimeout(
      () => {
        this.#isBusy = false;
        this.#publish();
      },
      isDecided ? repeatMs : retryMs,
    ).unref();
  }

  /** Bounds the entries in a cluster whose members come and go. A member that is dropped by mistake publishes again. */
  #dropFormerMembers(): void {
    const members = new Set(this.#node.members().map(({ id }) => id));
    if (!members.has(this.#nodeId)) return;
    for (const [id, { name, index }] of this.#node.metadata.list("clientUrls"))
      if (!members.has(id)) this.#write(new Ticket(), { name, value: null, expected: index });
  }

  #write(ticket: Ticket, change: Omit<MetadataChange, "space">): void {
    const operation = { kind: "metadata", space: "clientUrls", ...change } as const;
    this.#node.submit(ticket, { kind: "write", operation, redirect: false }, performance.now() + attemptMs);
  }
}

/** Why the cluster does not take the entry; null if it did, or if no leader was reached. */
function rejectionOf(outcome: RequestOutcome): string | null {
  if (outcome.kind === "applied") return outcome.result.kind === "metadataRejected" ? "the list is full" : null;
  const isLasting = outcome.kind === "refused" && outcome.code === "STORAGE_FULL";
  return isLasting ? outcome.detail : null;
}
