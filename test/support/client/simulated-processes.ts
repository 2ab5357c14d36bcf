/**
 * @module
 * Clients of one in-memory node, each with a wall clock that can be wrong, and with faults for chosen requests.
 */

import type { Clock, ClockTimer } from "../../../src/base/async/clock.ts";
import { BalsaClient, type ClientOptions } from "../../../src/client/index.ts";
import { CompleteResponse } from "../../../src/client/transport/complete-response.ts";
import {
  Cancellation,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../../src/client/transport/transport.ts";
import { memoryAddress } from "../../../src/testing/config.ts";
import { ManualClock } from "../../../src/testing/manual-clock.ts";
import { MemoryNode } from "../../../src/testing/memory-node.ts";
import { MemoryTransport } from "../../../src/testing/memory-transport.ts";

/** `delay` breaks the connection, and holds the request until `deliverDelayed`. `outage` disconnects the process. */
type Fault = "lose response" | "delay" | "outage";
type Options = Pick<ClientOptions, "timeoutMs" | "repeatWrites" | "roundsMax" | "token">;

export class SimulatedProcess implements Transport {
  readonly protocols: readonly string[] = ["http:"];
  readonly clock: Clock;
  readonly client: BalsaClient;
  /** The method and path of each request. */
  readonly requests: string[] = [];
  /** The keys and prefixes of each watch. */
  readonly watched: string[] = [];
  requestsInFlightMax = 0;
  /** Whether new watches fail as at a node's limit. */
  rejectsWatches = false;
  /** How far this process's wall clock is ahead of the cluster's. */
  skewMs = 0;
  /** Shifts the `Date` header of responses, as if the node's wall clock were ahead too. */
  nodeSkewMs = 0;
  /** Whether responses have `Balsa-Time`. The client compares it with the real clock, so it shows `skewMs` from that. */
  receivesTime = false;
  readonly #transport: MemoryTransport;
  /** Each function sets a pending timer again. */
  readonly #timers = new Set<() => void>();
  readonly #streams: Cancellation[] = [];
  #blockedMs = 0;
  #inFlight = 0;
  #next: { readonly matches: (body: string) => boolean; readonly fault: Fault } | undefined;
  #delayed: TransportRequest | undefined;

  constructor(node: MemoryNode, clock: ManualClock, options: Options) {
    this.#transport = new MemoryTransport(node, clock);
    this.clock = {
      now: () => clock.now() + this.skewMs,
      monotonic: () => clock.monotonic() + this.#blockedMs,
      setTimer: (ms, callback) => this.#setTimer(clock, ms, callback),
    };
    this.client = new BalsaClient({ ...options, endpoints: [`http://${memoryAddress}`] }, this);
  }

  /** The streams that the client has not closed. */
  get openStreams(): number {
    return this.#streams.filter(({ reason }) => reason === undefined).length;
  }

  /** Moves this process's monotonic clock at once, as synchronous work does. Its timers fire only afterwards. */
  block(ms: number): void {
    this.#blockedMs += ms;
    for (const restart of this.#timers) restart();
  }

  /** Applies the fault to the next request whose body matches. */
  onNext(matches: (body: string) => boolean, fault: Fault): void {
    this.#next = { matches, fault };
  }

  async deliverDelayed(): Promise<void> {
    if (this.#delayed !== undefined) await this.#deliver(this.#delayed);
  }

  async request(request: TransportRequest): Promise<TransportResponse> {
    this.requests.push(`${request.method} ${request.path}`);
    if (request.path.startsWith("/watch")) {
      this.watched.push(...targetsOf(request));
      if (this.rejectsWatches) return watchLimitResponse();
    }
    const fault = this.#next?.matches(new TextDecoder().decode(request.body)) === true ? this.#next.fault : undefined;
    if (fault !== undefined) this.#next = undefined;
    if (fault === "outage") this.disconnect();
    if (fault === "delay") this.#delayed = request;
    if (fault === "lose response") await this.#deliver(request);
    if (fault === "delay" || fault === "lose response") throw new TransportError("the connection broke", true);
    if (request.isStream === true) this.#streams.push(request.cancellation);
    this.#inFlight += 1;
    this.requestsInFlightMax = Math.max(this.requestsInFlightMax, this.#inFlight);
    try {
      const response = await this.#transport.request(request);
      if ((this.nodeSkewMs === 0 && !this.receivesTime) || request.isStream === true) return response;
      const date = new Date(Date.parse(response.headers.get("date") ?? "") + this.nodeSkewMs).toUTCString();
      const body = await response.whole(Number.POSITIVE_INFINITY);
      const headers = new Map([...response.headers, ["date", date]]);
      if (this.receivesTime) headers.set("balsa-time", String(Date.now() - this.skewMs));
      return new CompleteResponse(response.status, headers, body);
    } finally {
      this.#inFlight -= 1;
    }
  }

  disconnect(): void {
    this.#transport.disconnect();
  }

  reconnect(): void {
    this.#transport.reconnect();
  }

  close(): void {
    this.#transport.close();
  }

  #setTimer(clock: Clock, ms: number, callback: () => void): ClockTimer {
    const dueMs = this.clock.monotonic() + ms;
    const fire = (): void => {
      this.#timers.delete(restart);
      callback();
    };
    let timer = clock.setTimer(ms, fire);
    const restart = (): void => {
      timer.cancel();
      timer = clock.setTimer(dueMs - this.clock.monotonic(), fire);
    };
    const cancel = (): void => {
      this.#timers.delete(restart);
      timer.cancel();
    };
    this.#timers.add(restart);
    const handle: ClockTimer = { cancel, ref: () => handle, unref: () => handle };
    return handle;
  }

  async #deliver(request: TransportRequest): Promise<void> {
    const response = await this.#transport.request({ ...request, cancellation: new Cancellation() });
    await response.whole(Number.POSITIVE_INFINITY);
  }
}

function targetsOf({ path, body }: TransportRequest): string[] {
  const query = new URLSearchParams(path.split("?")[1]);
  const { ranges = [Object.fromEntries(query)] } = JSON.parse(new TextDecoder().decode(body) || "{}") as {
    readonly ranges?: readonly Readonly<Record<string, string>>[];
  };
  return ranges.map(({ key, prefix }) => key ?? prefix ?? "");
}

function watchLimitResponse(): TransportResponse {
  const problem = { status: 503, code: "OVERLOADED", detail: "this node has no watch left", outcome: "not-applied" };
  const headers = new Map([["content-type", "application/problem+json"]]);
  return new CompleteResponse(503, headers, new TextEncoder().encode(JSON.stringify(problem)));
}

export class SimulatedProcesses {
  readonly clock: ManualClock;
  readonly #node: MemoryNode;
  readonly #processes: SimulatedProcess[] = [];

  private constructor(nowMs: number) {
    this.clock = new ManualClock(nowMs);
    this.#node = new MemoryNode(this.clock);
  }

  static async start(nowMs: number): Promise<SimulatedProcesses> {
    const processes = new SimulatedProcesses(nowMs);
    await processes.#node.start();
    return processes;
  }

  add(options: Options = {}): SimulatedProcess {
    const added = new SimulatedProcess(this.#node, this.clock, options);
    this.#processes.push(added);
    return added;
  }

  async close(): Promise<void> {
    for (const { client } of this.#processes) client.close();
    await this.clock.settle();
    this.#node.stop();
    await this.clock.close();
  }
}
