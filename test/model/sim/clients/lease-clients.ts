/**
 * @module
 * Clients that hold leases. Each obtains a lease, attaches keys, keeps it alive for a while, revokes it or lets it
 * expire, and starts again.
 */

import type { IngressRequest, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import type { LeaseId } from "../../../../src/kv/rows/lease-id.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { Workload } from "../workload.ts";
import type { World } from "../world.ts";

/** Sends one request to some node. The outcome is null if no response will come. */
export type SendRequest = (
  request: IngressRequest,
  last: SimulatedProcess | null,
  onSettled: (outcome: RequestOutcome | null, process: SimulatedProcess | null) => void,
) => void;

interface HeldLease {
  readonly leaseId: LeaseId;
  readonly ttlMs: number;
}

/** The fraction of rounds in which a client lets several leases expire together. */
const togetherShare = 0.2;
/** The fraction of rounds in which a client also writes a key with its own time to live. */
const keyTtlShare = 0.5;

export class LeaseHolder {
  readonly #world: World;
  readonly #workload: Workload;
  readonly #random: Random;
  readonly #send: SendRequest;
  #last: SimulatedProcess | null = null;

  constructor(world: World, workload: Workload, random: Random, send: SendRequest) {
    this.#world = world;
    this.#workload = workload;
    this.#random = random;
    this.#send = send;
  }

  start(): void {
    const ttlMs = this.#workload.ttlMs(this.#random);
    if (this.#random.chance(keyTtlShare)) this.#putWithTtl();
    if (this.#random.chance(togetherShare)) return this.#expireTogether(ttlMs, this.#random.between(2, 8));
    this.#write({ kind: "leaseGrant", ttlMs }, (outcome) => {
      const granted = outcome?.kind === "applied" && outcome.result.kind === "leaseGranted" ? outcome.result : null;
      if (granted === null) return this.#after(this.#world.swarm.thinkUs, () => this.start());
      this.#hold(granted, this.#random.below(8));
    });
  }

  /** The key is rarely overwritten, and lasts longer than the 2 s that a new leader leaves it. */
  #putWithTtl(): void {
    const random = this.#random;
    const [key, value] = [Buffer.from(`own${random.below(100)}`), this.#workload.value(random)];
    const ttlMs = random.between(2_500, 6_000);
    this.#write({ kind: "put", key, value, leaseId: 0, ttlMs, condition: { kind: "none" } }, () => undefined);
  }

  /** Grants `count` leases at once and renews none, so they expire together. */
  #expireTogether(ttlMs: number, count: number): void {
    let remaining = count;
    const onSettled = (): void => {
      remaining -= 1;
      if (remaining === 0) this.#after(this.#world.swarm.thinkUs, () => this.start());
    };
    for (let granted = 0; granted < count; granted++) this.#write({ kind: "leaseGrant", ttlMs }, onSettled);
  }

  /** Sends a few requests under the lease. */
  #hold(held: HeldLease, requests: number): void {
    if (requests === 0) return this.#end(held);
    const next = (): void =>
      this.#after(held.ttlMs * 1000 * this.#random.logUniform(0.02, 0.6), () => this.#hold(held, requests - 1));
    if (this.#random.chance(0.6))
      return this.#request({ kind: "keepAlive", leaseId: held.leaseId, redirect: false }, next);
    const [random, workload] = [this.#random, this.#workload];
    const key = random.chance(0.7) ? Buffer.from(`held${random.between(1, 3)}`) : workload.key(random);
    const condition = { kind: "none" } as const;
    this.#write({ kind: "put", key, value: workload.value(random), leaseId: held.leaseId, condition }, next);
  }

  #end(held: HeldLease): void {
    const { leaseId, ttlMs } = held;
    if (this.#random.chance(0.4)) return this.#write({ kind: "leaseRevoke", leaseId }, () => this.start());
    this.#after(ttlMs * 1000 * this.#random.next(), () => this.start());
  }

  #write(operation: Operation, onSettled: (outcome: RequestOutcome | null) => void): void {
    this.#request({ kind: "write", operation, redirect: false }, onSettled);
  }

  #request(request: IngressRequest, onSettled: (outcome: RequestOutcome | null) => void): void {
    this.#send(request, this.#last, (outcome, process) => {
      this.#last = process;
      onSettled(outcome);
    });
  }

  #after(delayUs: number, work: () => void): void {
    this.#world.schedule.after(1 + delayUs, work);
  }
}
