/**
 * @module
 * The clients of a simulated cluster. Each sends one request at a time to any node, with a timeout, and records what
 * the response must satisfy.
 */

import type { IngressRequest, Outcome } from "../../../../src/actors/ingress/request.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import type { Cluster } from "../cluster.ts";
import { Draws } from "../draws.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import { type AskOnce, KeyedWrite, keyOf } from "./keyed-clients.ts";
import { type Ask, LeaseHolder } from "./lease-clients.ts";
import { Look } from "./look-clients.ts";
import type { Requests } from "./requests.ts";
import { grantAt, type Secret, SimulatedTokens, unauthenticated, withGrant } from "./token-clients.ts";
import { Watch } from "./watch-clients.ts";
import { type NumberedName, SimulatedSessions } from "./write-sessions.ts";

export class Clients {
  readonly #cluster: Cluster;
  readonly #world: World;
  readonly #requests: Requests;
  readonly #draws: Draws;
  readonly #watches: Watch[] = [];
  readonly #sessions = new SimulatedSessions();
  #tokens: SimulatedTokens | null = null;
  #keys = 0;

  constructor(cluster: Cluster, requests: Requests) {
    this.#cluster = cluster;
    this.#world = cluster.world;
    this.#requests = requests;
    this.#draws = new Draws(cluster);
  }

  start(): void {
    const { clients, holders, watches, tokens } = this.#world.swarm;
    if (tokens) {
      const random = this.#world.random("tokens");
      const ask: Ask = (request, last, onSettled) => this.#ask(random, request, null, last, onSettled);
      this.#tokens = new SimulatedTokens(this.#world, random, ask);
      this.#tokens.begin();
    }
    for (let client = 1; client <= clients; client += 1) {
      const random = this.#world.random(`client ${client}`);
      this.#later(random, () => this.#askNext(random, null));
    }
    for (let holder = 1; holder <= holders; holder += 1) {
      const random = this.#world.random(`holder ${holder}`);
      const ask: Ask = (request, last, onSettled) => this.#ask(random, request, null, last, onSettled);
      new LeaseHolder(this.#world, this.#draws, random, ask).begin();
    }
    for (let watch = 1; watch <= watches; watch += 1) {
      const random = this.#world.random(`watch ${watch}`);
      this.#watches.push(new Watch({ cluster: this.#cluster, draws: this.#draws, requests: this.#requests, random }));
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

  #askNext(random: Random, last: SimulatedProcess | null): void {
    if (this.#requests.isClosed) return;
    const key = this.#draws.key(random);
    const next = (_: Outcome | null, process: SimulatedProcess | null): void =>
      this.#later(random, () => this.#askNext(random, process));
    if (random.chance(this.#world.swarm.readShare)) {
      if (random.chance(0.2)) return this.#look(random, last, next);
      return this.#ask(random, this.#draws.read(random), key, last, next);
    }
    const operation = this.#draws.write(random, key);
    if (random.chance(this.#world.swarm.keyedShare)) return this.#askKeyed(random, operation, last, next);
    const redirect = random.chance(0.02);
    this.#ask(random, { kind: "write", operation, redirect }, null, last, next);
  }

  #look(random: Random, last: SimulatedProcess | null, next: OnSettled): void {
    const look = new Look({ cluster: this.#cluster, draws: this.#draws, random });
    this.#ask(random, look.request, null, last, (outcome, process) => {
      if (process !== null) look.onSettled(outcome, process);
      next(outcome, process);
    });
  }

  #askKeyed(random: Random, operation: Operation, last: SimulatedProcess | null, next: OnSettled): void {
    const process = this.#process(random, last);
    if (process === undefined) return this.#later(random, () => next(null, null));
    const secret = this.#tokens?.draw(random, null) ?? null;
    const askOnce: AskOnce = (process, { floor, ...write }, onSettled) => {
      const request = { kind: "write", ...write, redirect: false } as const;
      this.#askOf(random, process, request, { key: null, floor, secret }, onSettled);
    };
    const parts = { cluster: this.#cluster, draws: this.#draws, requests: this.#requests, random, askOnce };
    this.#keys += 1;
    const numbered = random.chance(0.6) ? this.#numbered(random, process) : null;
    const name = numbered ?? keyOf(`write ${this.#keys}`);
    new KeyedWrite(parts, name, operation, () => next(null, process)).send(process);
  }

  /** While no session is open, requests one and returns null. */
  #numbered(random: Random, process: SimulatedProcess): NumberedName | null {
    const opening = this.#sessions.opening();
    if (opening === null) return this.#sessions.name();
    const { operation, onSettled } = opening;
    const floor = this.#cluster.clientWatch.acknowledged;
    const request = { kind: "write", operation, redirect: false } as const;
    this.#askOf(random, process, request, { key: null, floor, secret: null }, onSettled);
    return null;
  }

  /** Sends the request to some node, as soon as one is running. */
  #ask(
    random: Random,
    request: IngressRequest,
    key: Uint8Array | null,
    last: SimulatedProcess | null,
    onSettled: OnSettled,
  ): void {
    const process = this.#process(random, last);
    if (process === undefined) {
      if (!this.#requests.isClosed) this.#later(random, () => this.#ask(random, request, key, null, onSettled));
      return;
    }
    const floor = this.#cluster.clientWatch.acknowledged;
    const secret = this.#tokens?.draw(random, request) ?? null;
    this.#askOf(random, process, request, { key, floor, secret }, (outcome) => onSettled(outcome, process));
  }

  /** Undefined if no process is running, or if no more requests are sent. */
  #process(random: Random, last: SimulatedProcess | null): SimulatedProcess | undefined {
    return this.#requests.isClosed ? undefined : this.#draws.process(random, last);
  }

  /** With a token, the node authenticates first, and submits the write once its body has arrived. */
  #askOf(
    random: Random,
    process: SimulatedProcess,
    request: IngressRequest,
    { secret, ...expected }: Expected & { readonly secret: Secret },
    onSettled: (outcome: Outcome | null) => void,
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
    { key, floor }: Expected,
    onSettled: (outcome: Outcome | null) => void,
  ): void {
    const timeoutMs = this.#draws.timeoutMs(random);
    let isSettled = false;
    const requestId = this.#requests.ask(process, request, { key, timeoutMs, floor }, (outcome) => {
      isSettled = true;
      onSettled(outcome);
    });
    if (this.#world.hits("impatience")) {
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
  readonly floor: number;
}

type OnSettled = (outcome: Outcome | null, process: SimulatedProcess | null) => void;
