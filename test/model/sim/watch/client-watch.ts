/**
 * @module
 * Checks the responses to clients against the committed log. Every response carries the revision at which it was true,
 * so the linearization order is known, and only has to be checked against real time.
 */

import type { IngressRequest, Outcome } from "../../../../src/actors/ingress/request.ts";
import type { Settings } from "../../../../src/actors/ingress/settings.ts";
import { errorKinds } from "../../../../src/base/errors/codes.ts";
import type { Result } from "../../../../src/kv/result.ts";
import type { KeyRead } from "../../../../src/kv/state-view.ts";
import { plain } from "../../../unit/kv/plain.ts";
import { Violation, type World } from "../world.ts";
import type { Ledger } from "./ledger.ts";
import { type Executed, nameOf } from "./model.ts";
import { isSame, toldOf } from "./same.ts";

/** A request that awaits its response. */
export interface Asked {
  readonly request: IngressRequest;
  /** The key to read; null if the request only waits for the state. */
  readonly key: Uint8Array | null;
  /** The node that received the request. `origin` identifies that node's commands. */
  readonly node: string;
  readonly origin: number;
  /** The highest revision acknowledged when the request was sent; with an idempotency key, when it was first sent. */
  readonly floor: number;
  /** The number of configurations committed by then. */
  readonly configurations: number;
  readonly isLeader: boolean;
  /** The tokens and cache groups that the node's ingress holds. */
  readonly settings: Settings;
}

export class ClientWatch {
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
  onAnswer(asked: Asked, outcome: Outcome, read: () => KeyRead): void {
    this.#world.trace.note(`response ${outcome.kind}`, asked.node, "");
    switch (outcome.kind) {
      case "applied":
        return this.#onApplied(asked, outcome);
      case "readable":
        return asked.key === null ? undefined : this.#onRead(asked, read());
      case "done":
        return this.#onDone(asked);
      case "refused":
        return this.#onRefused(asked, outcome);
      case "redirect":
    }
  }

  #onApplied(asked: Asked, { revision, result }: Outcome & { kind: "applied" }): void {
    const { node, request, floor } = asked;
    const executed = this.#executed(asked, revision, result);
    this.#check(executed !== null, "Outcomes are true", () => {
      const what = request.kind === "write" ? request.operation.kind : request.kind;
      return `${node} responds to a ${what} with ${JSON.stringify(plain(result))} at revision ${revision}, but none of its commands had that result`;
    });
    if (result.kind === "settingChanged") this.#checkKnown(asked, executed?.index ?? 0, result.existed);
    const changed = executed?.changed ?? false;
    this.#check(changed ? revision > floor : revision >= floor, "Linearizability", () => {
      return `${node} responds to a write with revision ${revision}, after one with ${floor} had been acknowledged`;
    });
    this.acknowledge(revision);
    this.#cover(result, executed?.repeated ?? false);
    if (request.kind === "write") this.#onJudged(request, result);
    const isNumbered = request.kind === "write" && request.idempotency?.place !== undefined;
    if (isNumbered && executed?.repeated === true)
      this.#world.coverage.sometimes("a write of a session was sent again");
  }

  #executed({ request, node, origin }: Asked, revision: number, result: Result): Executed | null {
    const { model } = this.#ledger;
    if (request.kind === "write") return model.claim(nameOf(origin, request), revision, result);
    if (request.kind !== "keepAlive") return this.#fail(`${node} responds to a ${request.kind} as a write`);
    const operation = { kind: "leaseKeepAlive", leaseIds: [request.leaseId] } as const;
    return model.find(nameOf(origin, { operation }), revision, result);
  }

  /** Once a node acknowledges a metadata change, such as a new or revoked token, the change is visible at that node. */
  #checkKnown({ request, node, settings }: Asked, index: number, existed: boolean): void {
    if (request.kind !== "write" || request.operation.kind !== "setting") return;
    const isChanged = existed || request.operation.value !== null;
    this.#check(!isChanged || settings.appliedIndex >= index, "Outcomes are true", () => {
      return `${node} acknowledges the metadata change of entry ${index}, but its metadata is at ${settings.appliedIndex}`;
    });
  }

  /**
   * A 401 or 403 response means that nothing was applied. With an idempotency key, only the client knows about other
   * attempts.
   */
  #onJudged({ principal, idempotency, operation }: Asked["request"] & { kind: "write" }, { kind }: Result): void {
    if (principal === undefined) return;
    const isRefused = kind === "tokenRevoked" || kind === "forbidden";
    if (!isRefused) return this.#world.coverage.sometimes("a write was applied with a token");
    if (idempotency === undefined) this.#ledger.model.disown(operation);
  }

  #cover(result: Result, repeated: boolean): void {
    const { coverage } = this.#world;
    coverage.sometimes("a write was applied");
    if (repeated) coverage.sometimes("a write was sent again and not executed again");
    if (result.kind === "conditionFailed") coverage.sometimes("a condition failed");
    if (result.kind === "settingChanged") coverage.sometimes("a setting was changed");
    if (result.kind === "tokenRevoked") coverage.sometimes("a write came too late for its token");
    if (result.kind === "forbidden") coverage.sometimes("a write was beyond its token's rights");
    if (result.kind === "leaseNotFound") coverage.sometimes("a put came too late for its lease");
    if (result.kind === "idempotencyMismatch") coverage.sometimes("an idempotency key was another request's");
    if (result.kind === "leasesKept" && result.leases.some(({ ttlMs }) => ttlMs > 0)) {
      coverage.sometimes("a lease was kept alive");
    }
    if (result.kind !== "txn") return;
    coverage.sometimes(result.succeeded ? "a transaction succeeded" : "a transaction took its other branch");
  }

  #onRead({ request, key, node, floor, isLeader }: Asked, { revision, record }: KeyRead): void {
    const isRead = request.kind === "read" || request.kind === "leaseRead";
    if (!isRead || key === null) return this.#fail(`${node} responds to a ${request.kind} as a read`);
    const { model } = this.#ledger;
    const { coverage } = this.#world;
    const isStale = request.kind === "read" && request.stale;
    this.#check(revision >= request.minRevision, "Read safety", () => `${node} responds below the requested revision`);
    if (isStale) {
      coverage.sometimes("a stale read was answered");
    } else {
      coverage.sometimes(isLeader ? "a linearizable read was answered" : "a linearizable read on a follower");
      if (request.kind === "leaseRead" && this.#world.swarm.leaseReads) coverage.sometimes("a lease answered a read");
      this.#check(revision >= floor, "Read safety", () => {
        return `${node} responds to a read with revision ${revision}, after ${floor} had been acknowledged`;
      });
    }
    this.#check(revision <= model.revision, "Read safety", () => `${node} responds with future revision ${revision}`);
    const expected = model.at(key, revision);
    const found = toldOf(record ?? null);
    this.#check(isSame(found, expected), "An answer's revision is the one of its value", () => {
      return `${node} reads ${JSON.stringify(plain(found))} at revision ${revision}, where it is ${JSON.stringify(expected)}`;
    });
    if (!isStale) this.acknowledge(revision);
  }

  /** An acknowledged membership change was committed after it was requested, or was already in effect then. */
  #onDone({ request, node, configurations }: Asked): void {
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

  #onRefused({ request }: Asked, { code }: Outcome & { kind: "refused" }): void {
    const { coverage } = this.#world;
    if (request.kind === "read" || request.kind === "leaseRead") return coverage.sometimes("a read was given up");
    if (request.kind !== "write") return;
    if (code === "LEADERSHIP_LOST") coverage.sometimes("a write was settled by a snapshot");
    const isCertain = errorKinds[code].outcome === "not-applied";
    coverage.sometimes(isCertain ? "a write was refused for certain" : "a write ended unknown");
    // With an idempotency key, only the client knows about all attempts.
    if (isCertain && request.idempotency === undefined) this.#ledger.model.disown(request.operation);
  }

  #check(holds: boolean, invariant: string, message: () => string): void {
    this.#world.check(holds, invariant, message);
  }

  #fail(message: string): never {
    throw new Violation("Outcomes are true", message);
  }
}
