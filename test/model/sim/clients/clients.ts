/**
 * @module
 * The clients of a simulated cluster. Each sends one request at a time to any node, with a timeout, and records what
 * the response must satisfy.
 */

import type { IngressRequest, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import type { Cluster } from "../cluster.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import { Workload } from "../workload.ts";
import type { World } from "../world.ts";
import { IdempotentWrite, keyOf, type SendOnce } from "./idempotent-clients.ts";
import { LeaseHolder, type SendRequest } from "./lease-clients.ts";
import { MultiKeyRead } from "./multi-key-reads.ts";
import type { Requests } from "./requests.ts";
import { grantAt, type Secret, SimulatedTokens, unauthenticated, withGrant } from "./token-clients.ts";
import { Watch } from "./watch-clients.ts";
import { type SessionRequestId, SimulatedSessions } from "./write-sessions.ts";

export class Clients {
  readonly #cluster: Cluster;
  readonly #world: World;
  readonly #requests: Requests;
  readonly #workload: Workload;
  readonly #watches: Watch[] = [];
  readonly #sessions = new SimulatedSessions();
  #tokens: SimulatedTokens | null = null;
  #keys = 0;

  constructor(cluster: Cluster, requests: Requests) {
    this.#cluster = cluster;
    this.#world = cluster.world;
    this.#requests = requests;
    this.#workload = new Workload(cluster);
  }

  start(): void {
    const { clients, leaseHolders, watches, tokens } = this.#world.swarm;
    if (tokens) {
      const random = this.#world.random("tokens");
      const send: SendRequest = (request, last, onSettled) => this.#sendToAny(random, request, null, last, onSettled);
      this.#tokens = new SimulatedTokens(this.#world, random, send);
      this.#tokens.start();
    }
    for (let client = 1; client <= clients; client += 1) {
      const random = this.#world.random(`client ${client}`);
      this.#later(random, () => this.#sendNext(random, null));
    }
    for (let holder = 1; holder <= leaseHolders; holder += 1) {
      const random = this.#world.random(`holder ${holder}`);
      const send: SendRequest = (request, last, onSettled) => this.#sendToAny(random, request, null, last, onSettled);
      new LeaseHolder(this.#world, this.#workload, random, send).start();
    }
    for (let watch = 1; watch <= watches; watch += 1) {
      const random = this.#world.random(`watch ${watch}`);
      this.#watches.push(
        new Watch({ cluster: this.#cluster, workload: this.#workload, requests: this.#requests, random }),
      );
    }
    for (const watch of this.#watches) watch.start();
  }

  /** Stops sending requests. Watches continue. */
  close(): void {
    this.#requests.isClosed = true;
  }

  /** Whether every watch has received every change. */
  get haveSeenAll(): boolean {
    return this.#watches.every((watch) => watch.hasSeenAll);
  }

  #later(random: Random, work: () => void): void {
    this.#world.schedule.after(1 + random.waitUs(1e6 / this.#world.swarm.thinkUs), work);
  }

  #sendNext(random: Random, last: SimulatedProcess | null): void {
    if (this.#requests.isClosed) return;
    const key = this.#workload.key(random);
    const next = (_: RequestOutcome | null, process: SimulatedProcess | null): void =>
      this.#later(random, () => this.#sendNext(random, process));
    if (random.chance(this.#world.swarm.readShare)) {
      if (this.#world.swarm.expiries && random.chance(0.3))
        return this.#sendToAny(random, { kind: "deleteOverdue", keys: [key] }, key, last, next);
      if (random.chance(0.2)) return this.#readMany(random, last, next);
      return this.#sendToAny(random, this.#workload.read(random), key, last, next);
    }
    const operation = this.#workload.write(random, key);
    if (random.chance(this.#world.swarm.idempotentShare)) return this.#sendIdempotent(random, operation, last, next);
    const redirect = random.chance(0.02);
    this.#sendToAny(random, { kind: "write", operation, redirect }, null, last, next);
  }

  #readMany(random: Random, last: SimulatedProcess | null, next: OnSettled): void {
    const read = new MultiKeyRead({ cluster: this.#cluster, workload: this.#workload, random });
    this.#sendToAny(random, read.request, null, last, (outcome, process) => {
      if (process !== null) read.onSettled(outcome, process);
      next(outcome, process);
    });
  }

  #sendIdempotent(random: Random, operation: Operation, last: SimulatedProcess | null, next: OnSettled): void {
    const process = this.#process(random, last);
    if (process === undefined) return this.#later(random, () => next(null, null));
    const secret = this.#tokens?.draw(random, null) ?? null;
    const sendOnce: SendOnce = (process, { revisionFloor, ...write }, onSettled) => {
      const request = { kind: "write", ...write, redirect: false } as const;
      this.#sendWithToken(random, process, request, { key: null, revisionFloor, secret }, onSettled);
    };
    const dependencies = {
      cluster: this.#cluster,
      workload: this.#workload,
      requests: this.#requests,
      random,
      sendOnce,
    };
    this.#keys += 1;
    const numbered = random.chance(0.6) ? this.#nextInSession(random, process) : null;
    const name = numbered ?? keyOf(`write ${this.#keys}`);
    new IdempotentWrite(dependencies, name, operation, () => next(null, process)).send(process);
  }

  /** While no session is open, requests one and returns null. */
  #nextInSession(random: Random, process: SimulatedProcess): SessionRequestId | null {
    const opening = this.#sessions.opening();
    if (opening === null) return this.#sessions.nextRequestId();
    const { operation, onSettled } = opening;
    const revisionFloor = this.#cluster.clientChecker.acknowledged;
    const request = { kind: "write", operation, redirect: false } as const;
    this.#sendWithToken(random, process, request, { key: null, revisionFloor, secret: null }, onSettled);
    return null;
  }

  /** Sends the request to some node, as soon as one is running. */
  #sendToAny(
    random: Random,
    request: IngressRequest,
    key: Uint8Array | null,
    last: SimulatedProcess | null,
    onSettled: OnSettled,
  ): void {
    const process = this.#process(random, last);
    if (process === undefined) {
      if (!this.#requests.isClosed) this.#later(random, () => this.#sendToAny(random, request, key, null, onSettled));
      return;
    }
    const revisionFloor = this.#cluster.clientChecker.acknowledged;
    const secret = this.#tokens?.draw(random, request) ?? null;
    this.#sendWithToken(random, process, request, { key, revisionFloor, secret }, (outcome) =>
      onSettled(outcome, process),
    );
  }

  /** Undefined if no process is running, or if no more requests are sent. */
  #process(random: Random, last: SimulatedProcess | null): SimulatedProcess | undefined {
    return this.#requests.isClosed ? undefined : this.#workload.process(random, last);
  }

  /** With a token, the node authenticates first, and submits the write once its body has arrived. */
  #sendWithToken(
    random: Random,
    process: SimulatedProcess,
    request: IngressRequest,
    { secret, ...expected }: Expected & { readonly secret: Secret },
    onSettled: (outcome: RequestOutcome | null) => void,
  ): void {
    if (secret === null || (request.kind !== "write" && request.kind !== "keepAlive"))
      return this.#send(random, process, request, expected, onSettled);
    const grant = grantAt(process, secret);
    const delayUs = random.chance(slowBodyShare) ? random.logUniform(...bodyUs) : 0;
    this.#world.schedule.after(delayUs, () => {
      if (grant === undefined) return onSettled(unauthenticated);
      if (!process.isAlive || this.#requests.isClosed) return onSettled(null);
      this.#send(random, process, withGrant(request, grant), expected, onSettled);
    });
  }

  #send(
    random: Random,
    process: SimulatedProcess,
    request: IngressRequest,
    { key, revisionFloor }: Expected,
    onSettled: (outcome: RequestOutcome | null) => void,
  ): void {
    const timeoutMs = this.#workload.timeoutMs(random);
    let isSettled = false;
    const requestId = this.#requests.send(process, request, { key, timeoutMs, revisionFloor }, (outcome) => {
      isSettled = true;
      onSettled(outcome);
    });
    if (this.#world.hits("clientCancel")) {
      this.#world.schedule.after(random.below(timeoutMs * 1000), () => {
        if (!isSettled && process.isAlive) this.#requests.cancel(process, requestId);
      });
    }
  }
}

/** The fraction of requests with a token whose body arrives late. */
const slowBodyShare = 0.3;
const bodyUs = [1_000, 1_000_000] as const;

/** The key to read, and the lowest revision that the response may have. */
interface Expected {
  readonly key: Uint8Array | null;
  readonly revisionFloor: number;
}

type OnSettled = (outcome: RequestOutcome | null, process: SimulatedProcess | null) => void;
