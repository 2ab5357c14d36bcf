/**
 * @module
 * Clients that read and write a few keys on random nodes in a closed loop. They record each operation's outcome for the
 * checker.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { errorOf } from "../../../src/client/call/response.ts";
import { type BufferedResponse, ExchangeError, exchange } from "../../../src/client/transport/exchange.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import type { Recorded } from "../../history/json-lines.ts";
import type { Value } from "../../history/operation.ts";

export interface ClientsOptions {
  readonly nodes: readonly { readonly id: string; readonly url: string }[];
  /** The number of client groups. Each works on one key at a time. */
  readonly lanes: number;
  readonly clientsPerLane: number;
  readonly prefix: string;
}

/** A lane moves to a new key after this many operations, or `unknownPerKey` unknown outcomes. Both slow the checker. */
const operationsPerKey = 200;
const unknownPerKey = 24;

/** Shorter than the client's timeout, so that the node reports the timeout. */
const nodeTimeoutMs = 1_000;
const callTimeoutMs = 1_500;
/** How long a node is avoided after a failed request. */
const avoidMs = 2_000;
const failurePauseMs = 50;

interface Lane {
  readonly name: string;
  keys: number;
  operations: number;
  unknown: number;
}

/** What a client has read last, and the ETag that it came with. */
interface Seen {
  readonly key: string;
  readonly value: Value;
  readonly etag: string | null;
}

interface KeyRequest {
  readonly key: string;
  readonly do: "get" | "put" | "delete" | "compareAndSet";
  readonly value?: string;
  readonly expected?: Value;
  readonly headers?: Readonly<Record<string, string>>;
}

type Completion = Pick<Recorded, "outcome" | "value" | "answer" | "revision" | "modRevision">;

const methods = { get: "GET", put: "PUT", delete: "DELETE", compareAndSet: "PUT" } as const;

export class HistoryClients {
  readonly recorded: Recorded[] = [];
  readonly #options: ClientsOptions;
  readonly #transport = new NodeTransport();
  readonly #avoidUntil = new Map<string, number>();
  readonly #running: Promise<void>;
  #stopping = false;
  #values = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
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
    this.#transport.close();
  }

  async #run(process: string, lane: Lane): Promise<void> {
    let seen: Seen | null = null;
    while (!this.#stopping) {
      const request = this.#nextRequest(lane, seen);
      const { ended, etag } = await this.#perform(process, request);
      if (ended.outcome !== "failed") lane.operations += 1;
      if (ended.outcome === "unknown" && request.do !== "get") lane.unknown += 1;
      if (ended.outcome === "ok" && request.do === "get") seen = { key: request.key, value: ended.value ?? null, etag };
      else if (request.do === "compareAndSet") seen = null;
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
    const roll = Math.random();
    if (roll < 0.4) return { key, do: "get" };
    if (roll < 0.5) return { key, do: "delete" };
    this.#values += 1;
    const value = `v${this.#values}`;
    if (roll < 0.7 || seen?.key !== key) return { key, do: "put", value };
    const headers = seen.etag === null ? { "if-none-match": "*" } : { "if-match": seen.etag };
    return { key, do: "compareAndSet", value, expected: seen.value, headers };
  }

  async #perform(
    process: string,
    request: KeyRequest,
  ): Promise<{ readonly ended: Completion; readonly etag: string | null }> {
    const node = this.#pickNode();
    const from = performance.now();
    let ended: Completion;
    let etag: string | null = null;
    try {
      const response = await exchange(this.#transport, {
        method: methods[request.do],
        endpoint: new URL(node.url),
        path: `/key/${request.key}`,
        headers: { ...request.headers, "balsa-timeout": `${nodeTimeoutMs}ms` },
        ...(request.value === undefined ? {} : { body: Buffer.from(request.value) }),
        timeoutMs: callTimeoutMs,
      });
      ended = completionOf(request, response);
      etag = response.headers.get("etag") ?? null;
    } catch (cause) {
      if (!(cause instanceof ExchangeError)) throw cause;
      ended = { outcome: cause.sent ? "unknown" : "failed" };
    }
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
    return { ended, etag };
  }

  /** A random node, but rarely one that has just failed. */
  #pickNode(): ClientsOptions["nodes"][number] {
    const { nodes } = this.#options;
    const now = performance.now();
    const good = nodes.filter(({ id }) => (this.#avoidUntil.get(id) ?? 0) < now);
    const from = good.length === 0 || Math.random() < 0.02 ? nodes : good;
    const node = from[Math.floor(Math.random() * from.length)];
    if (node === undefined) throw new RangeError("there are no nodes to ask");
    return node;
  }
}

/** Throws for an unexpected response. */
function completionOf(request: KeyRequest, response: BufferedResponse): Completion {
  const revision = numberIn(response, "balsa-revision");
  const modRevision = numberIn(response, "etag");
  const at = { outcome: "ok", ...(revision === null ? {} : { revision }) } as const;
  if (request.do === "get" && response.status === 200) {
    return { ...at, value: Buffer.from(response.body).toString(), ...(modRevision === null ? {} : { modRevision }) };
  }
  if (request.do !== "get" && response.status === 204) {
    if (request.do === "delete") return { ...at, answer: response.headers.get("balsa-deleted") === "1" };
    return {
      ...at,
      ...(request.do === "put" ? {} : { answer: true }),
      ...(modRevision === null ? {} : { modRevision }),
    };
  }
  const { code, outcome, message } = errorOf(response);
  if (request.do === "get" && code === "KEY_NOT_FOUND") return { ...at, value: null };
  if (request.do === "compareAndSet" && code === "PRECONDITION_FAILED") return { ...at, answer: false };
  if (response.status < 500) throw new Error(`${request.do} returned ${response.status} ${code}: ${message}`);
  return { outcome: outcome === "not-applied" ? "failed" : "unknown" };
}

function numberIn(response: BufferedResponse, header: string): number | null {
  const text = response.headers.get(header)?.replaceAll('"', "");
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : null;
}
