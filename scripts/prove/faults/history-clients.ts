/**
 * @module
 * Clients that read and write a few keys on random nodes in a closed loop. They record each operation's outcome for the
 * checker.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { Recorded } from "../../history/json-lines.ts";
import type { Value } from "../../history/operation.ts";
import { Random } from "../../stage/random.ts";

export interface ClientsOptions {
  readonly nodes: readonly { readonly id: string; readonly url: string }[];
  /** The number of client groups. Each works on one key at a time. */
  readonly lanes: number;
  readonly clientsPerLane: number;
  readonly prefix: string;
  readonly protocol: KeyProtocol;
  /** Selects the operations and nodes. Default: a fresh one. */
  readonly seed?: number;
}

export interface KeyProtocol {
  /** Sends the request once. Rejects for an unexpected response. */
  send(url: string, request: KeyRequest): Promise<Completion>;
  close?(): void;
}

/** A lane moves to a new key after this many operations, or `unknownPerKey` unknown outcomes. Both slow the checker. */
const operationsPerKey = 200;
const unknownPerKey = 24;

/** How long a node is avoided after a failed request. */
const avoidMs = 2_000;
const failurePauseMs = 50;

interface Lane {
  readonly name: string;
  keys: number;
  operations: number;
  unknown: number;
}

/** What a client has read last, and its mod revision: 0 for a missing key. */
interface Seen {
  readonly key: string;
  readonly value: Value;
  readonly modRevision: number;
}

export interface KeyRequest {
  readonly key: string;
  readonly do: "get" | "put" | "delete" | "compareAndSet";
  readonly value?: string;
  readonly expected?: Value;
  /** The mod revision of `expected`, which is what the node compares. */
  readonly expectedRevision?: number;
}

export type Completion = Pick<Recorded, "outcome" | "value" | "answer" | "revision" | "modRevision">;

export class HistoryClients {
  readonly recorded: Recorded[] = [];
  readonly #options: ClientsOptions;
  readonly #random: Random;
  readonly #avoidUntil = new Map<string, number>();
  readonly #running: Promise<void>;
  #stopping = false;
  #values = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#random = new Random(options.seed ?? Date.now());
    const clients = Array.from({ length: options.lanes }, (_, at) => {
      const lane: Lane = { name: `${options.prefix}-${at}`, keys: 0, operations: 0, unknown: 0 };
      return Array.from({ length: options.clientsPerLane }, (_none, client) => this.#run(`c${at}.${client}`, lane));
    });
    this.#running = Promise.all(clients.flat()).then(() => undefined);
    this.#running.catch(() => undefined);
  }

  /** Resolves when all requests in flight have ended. Rejects if a node sent an unexpected response. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#running;
  }

  /** Reads every key once more on random nodes. Call it after the last fault. */
  async readAll(): Promise<void> {
    const keys = new Set(this.recorded.map(({ key }) => key));
    for (const key of keys) await this.#perform("last", { key, do: "get" });
    this.#options.protocol.close?.();
  }

  async #run(process: string, lane: Lane): Promise<void> {
    let seen: Seen | null = null;
    while (!this.#stopping) {
      const request = this.#nextRequest(lane, seen);
      const ended = await this.#perform(process, request);
      if (ended.outcome !== "failed") lane.operations += 1;
      if (ended.outcome === "unknown" && request.do !== "get") lane.unknown += 1;
      if (ended.outcome === "ok" && request.do === "get") {
        seen = { key: request.key, value: ended.value ?? null, modRevision: ended.modRevision ?? 0 };
      } else if (request.do === "compareAndSet") seen = null;
      if (ended.outcome !== "ok") await sleep(failurePauseMs);
    }
  }

  /** 40 % gets and 10 % deletes. 30 % are compare-and-sets if the client last read this key, and the rest are puts. */
  #nextRequest(lane: Lane, seen: Seen | null): KeyRequest {
    if (lane.operations >= operationsPerKey || lane.unknown >= unknownPerKey) {
      lane.keys += 1;
      lane.operations = 0;
      lane.unknown = 0;
    }
    const key = `${lane.name}-${lane.keys}`;
    const roll = this.#random.next();
    if (roll < 0.4) return { key, do: "get" };
    if (roll < 0.5) return { key, do: "delete" };
    this.#values += 1;
    const value = `v${this.#values}`;
    if (roll < 0.7 || seen?.key !== key) return { key, do: "put", value };
    return { key, do: "compareAndSet", value, expected: seen.value, expectedRevision: seen.modRevision };
  }

  async #perform(process: string, request: KeyRequest): Promise<Completion> {
    const node = this.#pickNode();
    const from = performance.now();
    const ended = await this.#options.protocol.send(node.url, request);
    const to = performance.now();
    if (ended.outcome !== "ok") this.#avoidUntil.set(node.id, to + avoidMs);
    const { key, do: what, value, expected } = request;
    this.recorded.push({
      ...{ process, node: node.id, key, do: what },
      ...(value === undefined ? {} : { value }),
      ...(expected === undefined ? {} : { expected }),
      ...{ from, to },
      ...ended,
    });
    return ended;
  }

  /** A random node, but rarely one that has just failed. */
  #pickNode(): ClientsOptions["nodes"][number] {
    const { nodes } = this.#options;
    const now = performance.now();
    const good = nodes.filter(({ id }) => (this.#avoidUntil.get(id) ?? 0) < now);
    const from = good.length === 0 || this.#random.next() < 0.02 ? nodes : good;
    const node = from[Math.floor(this.#random.next() * from.length)];
    if (node === undefined) throw new RangeError("there are no nodes to ask");
    return node;
  }
}
