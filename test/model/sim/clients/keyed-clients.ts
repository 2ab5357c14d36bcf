/**
 * @module
 * Writes under an idempotency key or with a number in a session: sent again, to any node, while their outcome is not known, and sometimes although
 * it is. They are executed once, and every answer is the first one.
 */

import { isDeepStrictEqual } from "node:util";
import type { Outcome } from "../../../../src/actors/ingress/request.ts";
import { errorKinds } from "../../../../src/base/errors/codes.ts";
import type { Idempotency, Operation } from "../../../../src/kv/command.ts";
import { requestHashBytes } from "../../../../src/kv/limits.ts";
import { plain } from "../../../unit/kv/plain.ts";
import type { Cluster } from "../cluster.ts";
import type { Draws } from "../draws.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { Requests } from "./requests.ts";

const attemptsMax = 6;
/** Judged anew with each attempt: a token may be revoked, or a lease be given other keys. */
const refusalsOfTokens: readonly string[] = ["tokenRevoked", "forbidden"];

/** How a client asks one thing of one node, and what it hears: null when nobody will answer. */
export type AskOnce = (
  process: SimulatedProcess,
  write: { readonly operation: Operation; readonly idempotency: Idempotency; readonly floor: number },
  onSettled: (outcome: Outcome | null) => void,
) => void;

export interface KeyedParts {
  readonly cluster: Cluster;
  readonly draws: Draws;
  readonly requests: Requests;
  readonly random: Random;
  readonly askOnce: AskOnce;
}

export interface WriteName {
  readonly idempotency: Idempotency;
  /** Called when nobody sends the write again. */
  readonly settle: () => void;
}

export function keyOf(name: string): WriteName {
  const requestHash = new Uint8Array(requestHashBytes).fill(1);
  return { idempotency: { key: Buffer.from(name), requestHash }, settle: () => undefined };
}

export class KeyedWrite {
  readonly #parts: KeyedParts;
  readonly #operation: Operation;
  readonly #idempotency: Idempotency;
  readonly #settle: () => void;
  readonly #onFirst: () => void;
  /** What others had been answered with before the first attempt. */
  readonly #floor: number;
  #answer: Extract<Outcome, { kind: "applied" }> | null = null;
  #attempts = 0;
  /** Whether one of them may have come into the log. */
  #inDoubt = false;

  /** `onFirst` is told when the first attempt is over; others may follow. */
  constructor(parts: KeyedParts, { idempotency, settle }: WriteName, operation: Operation, onFirst: () => void) {
    this.#parts = parts;
    this.#operation = operation;
    this.#idempotency = idempotency;
    this.#settle = settle;
    this.#onFirst = onFirst;
    this.#floor = parts.cluster.clientWatch.acknowledged;
  }

  send(process: SimulatedProcess): void {
    this.#attempts += 1;
    const write = { operation: this.#operation, idempotency: this.#idempotency, floor: this.#floor };
    this.#parts.askOnce(process, write, (outcome) => this.#onSettled(outcome, process));
  }

  #onSettled(outcome: Outcome | null, process: SimulatedProcess): void {
    const isForgotten = outcome?.kind === "refused" && outcome.code === "SESSION_EXPIRED";
    this.#parts.cluster.world.check(!isForgotten, "Exactly once", () => `${process.id} calls an open session expired`);
    const isOfToken = isRefusedToken(outcome);
    if (isOfToken && this.#answer !== null)
      this.#parts.cluster.world.coverage.sometimes("a write was sent again after its token was revoked");
    if (outcome?.kind === "applied" && !isOfToken) this.#onAnswer(outcome, process);
    else this.#inDoubt ||= !isCertain(outcome);
    if (this.#attempts === 1) this.#onFirst();
    const { random, cluster } = this.#parts;
    // With tokens, more go on: until theirs is revoked.
    const isEnough = this.#answer !== null && random.chance(cluster.world.swarm.tokens ? 0.35 : 0.7);
    if (isEnough || this.#attempts >= attemptsMax) return this.#end(process);
    cluster.world.schedule.after(random.logUniform(500, 2_000_000), () => this.#sendAgain(process));
  }

  #sendAgain(last: SimulatedProcess): void {
    const { requests, random, draws } = this.#parts;
    const process = requests.isClosed ? undefined : draws.process(random, random.chance(0.5) ? last : null);
    if (process === undefined) this.#end(last);
    else this.send(process);
  }

  #onAnswer(outcome: Extract<Outcome, { kind: "applied" }>, { id }: SimulatedProcess): void {
    const first = this.#answer ?? outcome;
    this.#answer = first;
    const isSame = first.revision === outcome.revision && isDeepStrictEqual(said(outcome), said(first));
    const { world } = this.#parts.cluster;
    world.check(outcome.result.kind !== "sessionForgotten", "Exactly once", () => `${id} forgot what is awaited`);
    world.check(isSame, "Exactly once", () => {
      const [now, before] = [outcome, first].map((each) => JSON.stringify(said(each)));
      return `${id} answers ${Buffer.from(this.#idempotency.key).toString()} with ${now}, and before it was ${before}`;
    });
  }

  /** Some attempts of a session's write arrive after its answer was taken: they are refused, or answered as the first. */
  #arriveLate(process: SimulatedProcess): void {
    const { cluster, random, requests, askOnce } = this.#parts;
    const write = { operation: this.#operation, idempotency: this.#idempotency, floor: this.#floor };
    cluster.world.schedule.after(random.logUniform(10_000, 2_000_000), () => {
      if (!process.isAlive || requests.isClosed) return;
      askOnce(process, write, (outcome) => {
        if (outcome?.kind !== "applied" || isRefusedToken(outcome)) return;
        if (outcome.result.kind !== "sessionForgotten") this.#onAnswer(outcome, process);
      });
    });
  }

  /** At times the key is used for another request: it must be refused, if the first one has been executed. */
  #end(process: SimulatedProcess): void {
    const { cluster, random, draws, requests } = this.#parts;
    this.#settle();
    if (this.#answer === null && !this.#inDoubt) cluster.ledger.model.disown(this.#operation);
    if (this.#answer === null || !process.isAlive || requests.isClosed) return;
    if (this.#idempotency.place !== undefined && random.chance(0.3)) return this.#arriveLate(process);
    if (!random.chance(0.2)) return;
    const condition = { kind: "none" } as const;
    const operation = {
      kind: "put",
      key: draws.key(random),
      value: draws.value(random),
      leaseId: 0,
      condition,
    } as const;
    const idempotency = { ...this.#idempotency, requestHash: new Uint8Array(requestHashBytes).fill(2) };
    const floor = cluster.clientWatch.acknowledged;
    this.#parts.askOnce(process, { operation, idempotency, floor }, (outcome) => {
      const refusals: readonly string[] = ["idempotencyMismatch", "sessionForgotten", ...refusalsOfTokens];
      const isRefused = outcome?.kind !== "applied" || refusals.includes(outcome.result.kind);
      cluster.world.check(isRefused, "Exactly once", () => `${process.id} executes two requests under one key`);
    });
  }
}

/** Of this attempt, whatever became of others. */
function isRefusedToken(outcome: Outcome | null): boolean {
  if (outcome?.kind === "refused") return outcome.code === "UNAUTHENTICATED";
  return outcome?.kind === "applied" && refusalsOfTokens.includes(outcome.result.kind);
}

function isCertain(outcome: Outcome | null): boolean {
  if (outcome === null) return false;
  return (
    isRefusedToken(outcome) ||
    outcome.kind === "redirect" ||
    (outcome.kind === "refused" && errorKinds[outcome.code].outcome === "not-applied")
  );
}

/** What is remembered of a large transaction may lack the results of its operations. */
function said({ result }: Extract<Outcome, { kind: "applied" }>): unknown {
  return plain(result.kind === "txn" ? { ...result, results: null } : result);
}
