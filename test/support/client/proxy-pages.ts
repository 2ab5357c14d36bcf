/**
 * @module
 * Proxies that send their own page in place of the node's response: one in memory, and one on a socket.
 */

import { request } from "node:http";
import { afterEach, beforeEach } from "mocha";
import { guardRequest } from "../../../src/base/http/guard-request.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { CompleteResponse } from "../../../src/client/transport/complete-response.ts";
import { Cancellation, type TransportRequest } from "../../../src/client/transport/transport.ts";
import { type FakeNode, startFakeNode } from "./fake-node.ts";
import { type SimulatedProcess, SimulatedProcesses } from "./simulated-processes.ts";

export interface Page {
  readonly status: number;
  /** Whether the node executes the request first. */
  readonly forwards?: boolean;
  readonly retryAfter?: string;
}

/** Undefined passes the node's response. `line` is the method and the path. */
export type Rule = (line: string, body: Uint8Array | undefined) => Page | undefined;

export const statuses: readonly number[] = [404, 408, 425, 429, 499, 500, 502, 503, 504, 521];
export const pages: readonly Page[] = statuses.flatMap((status) => [{ status }, { status, forwards: true }]);
/** An API gateway's page, which resembles a node's error. */
const pageBody = Buffer.from('{"code":"KEY_NOT_FOUND"}');

export function titleOf({ status, forwards }: Page): string {
  return `${status} ${forwards === true ? "after" : "before"} forwarding`;
}

/** Fails each request, and passes its repeat. So every step of a call meets the page. */
export function firstAttempts(page: Page): Rule {
  let takes = 0;
  const failed = new Set<string>();
  return (line, body) => {
    // A repeated take returns no items, so the take after it has to pass too.
    if (line === "POST /queue/take") return takes++ % 3 === 0 ? page : undefined;
    const text = `${line} ${Buffer.from(body ?? []).toString("latin1")}`;
    if (failed.delete(text)) return undefined;
    failed.add(text);
    return page;
  };
}

export function startPageProxy(url: string, rule: Rule): Promise<FakeNode> {
  return startFakeNode(({ method, path, headers, body }, outgoing) => {
    const page = rule(`${method} ${path}`, body);
    if (page !== undefined && page.forwards !== true) return void outgoing.writeHead(page.status).end(pageBody);
    const upstream = guardRequest(request(url, { method, path, headers }));
    outgoing.on("close", () => upstream.destroy());
    upstream.on("error", () => outgoing.destroy()).end(body);
    upstream.on("response", (response) => {
      const { statusCode = 502 } = response.on("error", () => outgoing.destroy());
      if (page === undefined) return void response.pipe(outgoing.writeHead(statusCode, response.headers));
      const sendPage = (): void => void outgoing.writeHead(page.status).end(pageBody);
      if (headers.accept === "text/event-stream") sendPage();
      else response.on("end", sendPage).resume();
    });
  });
}

/** A node in memory, which is reset before each test of the current `describe`. */
export class ProxyStage {
  processes!: SimulatedProcesses;
  /** Bypasses the proxy. */
  direct!: BalsaClient;
  rule: Rule | undefined;
  #proxied: SimulatedProcess[] = [];

  constructor() {
    beforeEach(async () => {
      this.processes = await SimulatedProcesses.start(Date.UTC(2030, 0));
      this.direct = this.processes.add().client;
      this.rule = undefined;
      this.#proxied = [];
    });
    afterEach(() => this.processes.close());
  }

  /** A new client behind the proxy. */
  connect(options: Parameters<SimulatedProcesses["add"]>[0] = {}): BalsaClient {
    const added = this.processes.add(options);
    const forward = added.request.bind(added);
    added.request = async (sent: TransportRequest) => {
      const page = this.rule?.(`${sent.method} ${sent.path}`, sent.body);
      if (page === undefined) return await forward(sent);
      const cancellation = new Cancellation();
      if (page.forwards === true) await forward({ ...sent, cancellation });
      cancellation.end(new Error("the proxy has dropped the response"));
      const headers = new Map(page.retryAfter === undefined ? [] : [["retry-after", page.retryAfter]]);
      return new CompleteResponse(page.status, headers, pageBody);
    };
    this.#proxied.push(added);
    return added.client;
  }

  /** Breaks the open streams, and responds to all requests of the next `ms` with the page. */
  startOutage(page: Page, ms: number): void {
    const { clock } = this.processes;
    const endMs = clock.monotonic() + ms;
    this.rule = () => (clock.monotonic() < endMs ? page : undefined);
    for (const each of this.#proxied) {
      each.disconnect();
      each.reconnect();
    }
  }

  advance(ms: number): Promise<void> {
    return this.processes.clock.advance(ms);
  }

  /** Advances the clock until the promise settles. Throws if that takes longer than `msMax`. */
  async finish<T>(work: Promise<T>, msMax = 60_000): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => (isSettled = true));
    for (let ms = 0; ms < msMax; ms += 100) {
      await this.advance(100);
      if (isSettled) return await work;
    }
    throw new Error(`still waiting after ${msMax} ms`);
  }
}
