/**
 * @module
 * Writes with an idempotency key or a number in a write session. They are retried at any node while their outcome is
 * unknown, and sometimes after it is known. Each must execute once, and every response must equal the first.
 */

import { isDeepStrictEqual } from "node:util";
import type { RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import { errorKinds } from "../../../../src/base/errors/codes.ts";
import type { Idempotency, Operation } from "../../../../src/kv/command.ts";
import { requestHashBytes } from "../../../../src/kv/limits.ts";
import { plain } from "../../../unit/kv/plain.ts";
import type { Cluster } from "../cluster.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { Workload } from "../workload.ts";
import type { Requests } from "./requests.ts";

const attemptsMax = 6;
/** Each attempt is authorized again: the token may have been revoked, or a lease may have other keys. */
const tokenRejections: readonly string[] = ["tokenRevoked", "forbidden"];

/** Sends one attempt to one node. The outcome is null if no response will come. */
export type SendOnce = (
  process: SimulatedProcess,
  write: { readonly operation: Operation; readonly idempotency: Idempotency; readonly revisionFloor: number },
  onSettled: (outcome: RequestOutcome | null) => void,
) => void;

export interface IdempotentWriteDependencies {
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly requests: Requests;
  readonly random: Random;
  readonly sendOnce: SendOnce;
}

export interface RequestId {
  readonly idempotency: Idempotency;
  /** Called when the write will not be sent again. */
  readonly settle: () => void;
}

export function keyOf(name: string): RequestId {
  const requestHash = new Uint8Array(requestHashBytes).fill(1);
  return { idempotency: { key: Buffer.from(name), requestHash }, settle: () => undefined };
}

export class IdempotentWrite {
  readonly #dependencies: IdempotentWriteDependencies;
  readonly #operation: Operation;
  readonly #idempotency: Idempotency;
  readonly #settle: () => void;
  readonly #onFirst: () => void;
  /** The highest revision acknowledged before the first attempt. */
  readonly #revisionFloor: number;
  #firstResponse: Extract<RequestOutcome, { kind: "applied" }> | null = null;
  #attempts = 0;
  /** Whether an attempt may have reached the log. */
  #inDoubt = false;

  /** `onFirst` is called when the first attempt has ended; more may follow. */
  constructor(
    dependencies: IdempotentWriteDependencies,
    { idempotency, settle }: RequestId,
    operation: Operation,
    onFirst: () => void,
  ) {
    this.#dependencies = dependencies;
    this.#operation = operation;
    this.#idempotency = idempotency;
    this.#settle = settle;
    this.#onFirst = onFirst;
    this.#revisionFloor = dependencies.cluster.clientChecker.acknowledged;
  }

  send(process: SimulatedProcess): void {
    this.#attempts += 1;
    const write = { operation: this.#operation, idempotency: this.#idempotency, revisionFloor: this.#revisionFloor };
    this.#dependencies.sendOnce(process, write, (outcome) => this.#onSettled(outcome, process));
  }

  #onSettled(outcome: RequestOutcome | null, process: SimulatedProcess): void {
    const isExpired = outcome?.kind === "refused" && outcome.code === "SESSION_EXPIRED";
    this.#dependencies.cluster.world.check(
      !isExpired,
      "Exactly once",
      () => `${process.id} reports an open session as expired`,
    );
    const isTokenError = isTokenRejection(outcome);
    if (isTokenError && this.#firstResponse !== null)
      this.#dependencies.cluster.world.coverage.sometimes("a write was sent again after its token was revoked");
    if (outcome?.kind === "applied" && !isTokenError) this.#onResponse(outcome, process);
    else this.#inDoubt ||= !isNotApplied(outcome);
    if (this.#attempts === 1) this.#onFirst();
    const { random, cluster } = this.#dependencies;
    // With tokens, retry more often, so that some retries follow a revocation.
    const isEnough = this.#firstResponse !== null && random.chance(cluster.world.swarm.tokens ? 0.35 : 0.7);
    if (isEnough || this.#attempts >= attemptsMax) return this.#end(process);
    cluster.world.schedule.after(random.logUniform(500, 2_000_000), () => this.#sendAgain(process));
  }

  #sendAgain(last: SimulatedProcess): void {
    const { requests, random, workload } = this.#dependencies;
    const process = requests.isClosed ? undefined : workload.process(random, random.chance(0.5) ? last : null);
    if (process === undefined) this.#end(last);
    else this.send(process);
  }

  #onResponse(outcome: Extract<RequestOutcome, { kind: "applied" }>, { id }: SimulatedProcess): void {
    const first = this.#firstResponse ?? outcome;
    this.#firstResponse = first;
    const isSame =
      first.revision === outcome.revision && isDeepStrictEqual(comparableResult(outcome), comparableResult(first));
    const { world } = this.#dependencies.cluster;
    world.check(
      outcome.result.kind !== "sessionForgotten",
      "Exactly once",
      () => `${id} dropped an outcome that is still awaited`,
    );
    world.check(isSame, "Exactly once", () => {
      const [now, before] = [outcome, first].map((each) => JSON.stringify(comparableResult(each)));
      return `${id} responds to ${Buffer.from(this.#idempotency.key).toString()} with ${now}, and before it was ${before}`;
    });
  }

  /** Sends a session's write again after its response was received. It must be rejected or get the first response. */
  #arriveLate(process: SimulatedProcess): void {
    const { cluster, random, requests, sendOnce } = this.#dependencies;
    const write = { operation: this.#operation, idempotency: this.#idempotency, revisionFloor: this.#revisionFloor };
    cluster.world.schedule.after(random.logUniform(10_000, 2_000_000), () => {
      if (!process.isAlive || requests.isClosed) return;
      sendOnce(process, write, (outcome) => {
        if (outcome?.kind !== "applied" || isTokenRejection(outcome)) return;
        if (outcome.result.kind !== "sessionForgotten") this.#onResponse(outcome, process);
      });
    });
  }

  /** Sometimes reuses the key for another request, which must be rejected if the first was executed. */
  #end(process: SimulatedProcess): void {
    const { cluster, random, workload, requests } = this.#dependencies;
    this.#settle();
    if (this.#firstResponse === null && !this.#inDoubt) cluster.ledger.model.expectNotApplied(this.#operation);
    if (this.#firstResponse === null || !process.isAlive || requests.isClosed) return;
    if (this.#idempotency.position !== undefined && random.chance(0.3)) return this.#arriveLate(process);
    if (!random.chance(0.2)) return;
    const condition = { kind: "none" } as const;
    const operation = {
      kind: "put",
      key: workload.key(random),
      value: workload.value(random),
      leaseId: 0,
      condition,
    } as const;
    const idempotency = { ...this.#idempotency, requestHash: new Uint8Array(requestHashBytes).fill(2) };
    const revisionFloor = cluster.clientChecker.acknowledged;
    this.#dependencies.sendOnce(process, { operation, idempotency, revisionFloor }, (outcome) => {
      const rejections: readonly string[] = ["idempotencyMismatch", "sessionForgotten", ...tokenRejections];
      const isRejected = outcome?.kind !== "applied" || rejections.includes(outcome.result.kind);
      cluster.world.check(isRejected, "Exactly once", () => `${process.id} executes two requests under one key`);
    });
  }
}

/** Whether this attempt failed authentication or authorization. Says nothing about other attempts. */
function isTokenRejection(outcome: RequestOutcome | null): boolean {
  if (outcome?.kind === "refused") return outcome.code === "UNAUTHENTICATED";
  return outcome?.kind === "applied" && tokenRejections.includes(outcome.result.kind);
}

function isNotApplied(outcome: RequestOutcome | null): boolean {
  if (outcome === null) return false;
  return (
    isTokenRejection(outcome) ||
    outcome.kind === "redirect" ||
    (outcome.kind === "refused" && errorKinds[outcome.code].outcome === "not-applied")
  );
}

/** The comparable part of a result: the saved result of a large transaction may lack its operations' results. */
function comparableResult({ result }: Extract<RequestOutcome, { kind: "applied" }>): unknown {
  return plain(result.kind === "txn" ? { ...result, results: null } : result);
}
