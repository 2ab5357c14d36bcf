/**
 * @module
 * Checks the responses to clients against the committed log. Every response carries the revision at which it was true,
 * so the linearization order is known, and only has to be checked against real time.
 */

import type { ClusterMetadata } from "../../../../src/actors/ingress/metadata.ts";
import type { IngressRequest, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import { errorKinds } from "../../../../src/base/errors/codes.ts";
import { keysReadBy } from "../../../../src/kv/overdue.ts";
import type { Result } from "../../../../src/kv/result.ts";
import type { KeyRead } from "../../../../src/kv/state-view.ts";
import { plain } from "../../../unit/kv/plain.ts";
import { Violation, type World } from "../world.ts";
import type { CheckKey } from "./expiry-checker.ts";
import type { Ledger } from "./ledger.ts";
import { type Executed, nameOf } from "./model.ts";
import { isSame, visibleFieldsOf } from "./same.ts";

/** A request that awaits its response. */
export interface SentRequest {
  readonly request: IngressRequest;
  /** The key to read; null if the request only waits for the state. */
  readonly key: Uint8Array | null;
  /** The node that received the request. `origin` identifies that node's commands. */
  readonly node: string;
  readonly origin: number;
  /** The highest revision acknowledged when the request was sent; with an idempotency key, when it was first sent. */
  readonly revisionFloor: number;
  /** The number of configurations committed by then. */
  readonly configurations: number;
  readonly isLeader: boolean;
  readonly checkKey: CheckKey;
  /** The tokens and cache groups that the node's ingress holds. */
  readonly metadata: ClusterMetadata;
}

export class ClientChecker {
  readonly #world: World;
  readonly #ledger: Ledger;
  #acknowledged = 0;

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  /** The highest revision acknowledged to any client. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  acknowledge(revision: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, revision);
  }

  /** `read` returns the node's record for the key at the time of the response. */
  onResponse(sent: SentRequest, outcome: RequestOutcome, read: () => KeyRead): void {
    this.#world.trace.note(`response ${outcome.kind}`, sent.node, "");
    switch (outcome.kind) {
      case "applied":
        return this.#onApplied(sent, outcome);
      case "readable":
        return sent.key === null ? undefined : this.#onRead(sent, read());
      case "done":
        return this.#onDone(sent);
      case "refused":
        return this.#onRejected(sent, outcome);
      case "redirect":
    }
  }

  #onApplied(sent: SentRequest, { revision, result }: RequestOutcome & { kind: "applied" }): void {
    const { node, request, revisionFloor } = sent;
    const executed = this.#executed(sent, revision, result);
    this.#check(executed !== null, "Outcomes are true", () => {
      const what = request.kind === "write" ? request.operation.kind : request.kind;
      return `${node} responds to a ${what} with ${JSON.stringify(plain(result))} at revision ${revision}, but none of its commands had that result`;
    });
    if (result.kind === "metadataItemChanged") this.#checkMetadataVisible(sent, executed?.index ?? 0, result.existed);
    const changed = executed?.changed ?? false;
    this.#check(changed ? revision > revisionFloor : revision >= revisionFloor, "Linearizability", () => {
      return `${node} responds to a write with revision ${revision}, after one with ${revisionFloor} had been acknowledged`;
    });
    // With an idempotency key, the result may be that of an earlier request.
    if (request.kind === "write" && request.idempotency === undefined)
      for (const key of keysReadBy(request.operation)) sent.checkKey(key, changed ? revision - 1 : revision);
    this.acknowledge(revision);
    this.#cover(result, executed?.repeated ?? false);
    if (request.kind === "write") this.#onAuthorizationResult(request, result);
    const isNumbered = request.kind === "write" && request.idempotency?.position !== undefined;
    if (isNumbered && executed?.repeated === true)
      this.#world.coverage.sometimes("a write of a session was sent again");
  }

  #executed({ request, node, origin }: SentRequest, revision: number, result: Result): Executed | null {
    const { model } = this.#ledger;
    if (request.kind === "write") return model.claim(nameOf(origin, request), revision, result);
    if (request.kind !== "keepAlive") return this.#fail(`${node} responds to a ${request.kind} as a write`);
    const operation = { kind: "leaseKeepAlive", leaseIds: [request.leaseId] } as const;
    return model.find(nameOf(origin, { operation }), revision, result);
  }

  /** Once a node acknowledges a metadata change, such as a new or revoked token, the change is visible at that node. */
  #checkMetadataVisible({ request, node, metadata }: SentRequest, index: number, existed: boolean): void {
    if (request.kind !== "write" || request.operation.kind !== "metadata") return;
    const isChanged = existed || request.operation.value !== null;
    this.#check(!isChanged || metadata.appliedIndex >= index, "Outcomes are true", () => {
      return `${node} acknowledges the metadata change of entry ${index}, but its metadata is at ${metadata.appliedIndex}`;
    });
  }

  /**
   * A 401 or 403 response means that nothing was applied. With an idempotency key, only the client knows about other
   * attempts.
   */
  #onAuthorizationResult(
    { principal, idempotency, operation }: SentRequest["request"] & { kind: "write" },
    { kind }: Result,
  ): void {
    if (principal === undefined) return;
    const isRejected = kind === "tokenRevoked" || kind === "forbidden";
    if (!isRejected) return this.#world.coverage.sometimes("a write was applied with a token");
    if (idempotency === undefined) this.#ledger.model.expectNotApplied(operation);
  }

  #cover(result: Result, repeated: boolean): void {
    const { coverage } = this.#world;
    coverage.sometimes("a write was applied");
    if (repeated) coverage.sometimes("a write was sent again and not executed again");
    if (result.kind === "conditionFailed") coverage.sometimes("a condition failed");
    if (result.kind === "metadataItemChanged") coverage.sometimes("a metadata item was changed");
    if (result.kind === "tokenRevoked") coverage.sometimes("a write came too late for its token");
    if (result.kind === "forbidden") coverage.sometimes("a write exceeded its token's permissions");
    if (result.kind === "leaseNotFound") coverage.sometimes("a put came too late for its lease");
    if (result.kind === "idempotencyMismatch") coverage.sometimes("an idempotency key was reused for another request");
    if (result.kind === "leasesRenewed" && result.leases.some(({ ttlMs }) => ttlMs > 0)) {
      coverage.sometimes("a lease was kept alive");
    }
    if (result.kind !== "txn") return;
    coverage.sometimes(result.succeeded ? "a transaction succeeded" : "a transaction took its other branch");
  }

  #onRead({ request, key, node, revisionFloor, isLeader, checkKey }: SentRequest, { revision, record }: KeyRead): void {
    if (request.kind === "deleteOverdue" && key !== null) return checkKey(key, revision);
    const isRead = request.kind === "read" || request.kind === "leaseRead";
    if (!isRead || key === null) return this.#fail(`${node} responds to a ${request.kind} as a read`);
    const { model } = this.#ledger;
    const { coverage } = this.#world;
    const isStale = request.kind === "read" && request.stale;
    this.#check(revision >= request.minRevision, "Read safety", () => `${node} responds below the requested revision`);
    if (isStale) {
      coverage.sometimes("a stale read was served");
    } else {
      coverage.sometimes(isLeader ? "a linearizable read was served" : "a linearizable read on a follower");
      if (request.kind === "leaseRead" && this.#world.swarm.leaseReads) coverage.sometimes("a lease read was served");
      this.#check(revision >= revisionFloor, "Read safety", () => {
        return `${node} responds to a read with revision ${revision}, after ${revisionFloor} had been acknowledged`;
      });
    }
    this.#check(revision <= model.revision, "Read safety", () => `${node} responds with future revision ${revision}`);
    const expected = model.at(key, revision);
    const found = visibleFieldsOf(record ?? null);
    this.#check(isSame(found, expected), "A response's value matches its revision", () => {
      return `${node} reads ${JSON.stringify(plain(found))} at revision ${revision}, where it is ${JSON.stringify(expected)}`;
    });
    if (!isStale) this.acknowledge(revision);
  }

  /** An acknowledged membership change was committed after it was requested, or was already in effect then. */
  #onDone({ request, node, configurations }: SentRequest): void {
    if (request.kind !== "changeMembers") return;
    const { change } = request;
    if (change.kind !== "join" && change.kind !== "remove") return;
    const id = change.kind === "join" ? change.member.nodeId : change.nodeId;
    const since = this.#ledger.configurations.slice(configurations - 1);
    const isDone = since.some(({ configuration }) => {
      return Object.hasOwn(configuration.members, id) === (change.kind === "join");
    });
    this.#check(isDone, "Outcomes are true", () => `${node} acknowledges a ${change.kind} that is not committed`);
    this.#world.coverage.sometimes(change.kind === "join" ? "a learner was promoted" : "a member was removed");
  }

  #onRejected({ request }: SentRequest, { code }: RequestOutcome & { kind: "refused" }): void {
    const { coverage } = this.#world;
    if (request.kind === "read" || request.kind === "leaseRead") return coverage.sometimes("a read was rejected");
    if (request.kind !== "write") return;
    if (code === "LEADERSHIP_LOST") coverage.sometimes("a write was settled by a snapshot");
    const isNotApplied = errorKinds[code].outcome === "not-applied";
    coverage.sometimes(isNotApplied ? "a write was rejected as not applied" : "a write had an unknown outcome");
    // With an idempotency key, only the client knows about all attempts.
    if (isNotApplied && request.idempotency === undefined) this.#ledger.model.expectNotApplied(request.operation);
  }

  #check(holds: boolean, invariant: string, message: () => string): void {
    this.#world.check(holds, invariant, message);
  }

  #fail(message: string): never {
    throw new Violation("Outcomes are true", message);
  }
}
