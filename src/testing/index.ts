/**
 * @module
 * `balsa/testing`: a cluster in memory with a manual clock, for the tests of programs that use Balsa.
 */

/// <reference lib="esnext.disposable" preserve="true" />

import { formatValue } from "../base/errors/format-value.ts";
import { type Duration, toDurationMs } from "../base/json/duration.ts";
import { type Instant, toInstantMs } from "../base/json/time.ts";
import { BalsaClient, type ClientOptions } from "../client/balsa-client.ts";
import { checkArguments, warnOfCallback } from "../client/check/arguments.ts";
import { checkOptions, namesOf } from "../client/check/options.ts";
import { badRequest } from "../client/support/call-error.ts";
import { defaults, nodeLimits } from "../cluster/options/defaults.ts";
import { withNumbers } from "../cluster/options/expectation.ts";
import { memoryAddress } from "./config.ts";
import { ManualClock } from "./manual-clock.ts";
import { MemoryNode } from "./memory-node.ts";
import { MemoryTransport } from "./memory-transport.ts";

export interface MemoryClusterOptions {
  /** The time at which the cluster's clock starts. Default: the system's time. */
  readonly now?: Instant | undefined;
  /** The limit of a value, as for a node: up to 8 MiB. Default 1 MiB. */
  readonly valueBytesMax?: number | undefined;
}

/** The options of a client that do not concern the network. */
export type ConnectOptions = Omit<ClientOptions, "endpoints" | "followMembers" | "tls" | "secret">;

export interface MemoryCluster extends AsyncDisposable {
  /** A client with all permissions. */
  readonly client: BalsaClient;
  /** The time of the cluster and its clients. Only `advance` moves it. */
  readonly now: Date;
  /**
   * Returns another client, which stands for another process. It takes `token`, `timeoutMs`, `session`, `repeatWrites`
   * and `roundsMax`.
   *
   * @example
   * const other = cluster.connect();
   */
  connect(options?: ConnectOptions): BalsaClient;
  /**
   * Starts a network outage for one client. Its watches break, and its calls are retried until `advance` times them out.
   *
   * @example
   * cluster.disconnect(other);
   */
  disconnect(client: BalsaClient): void;
  /**
   * Ends the outage. The client notices at its next retry, which takes an `advance`.
   *
   * @example
   * cluster.reconnect(other);
   */
  reconnect(client: BalsaClient): void;
  /**
   * Moves the clock by a duration or by milliseconds. Fires the timers of leases, clients and tasks in order, and lets
   * promises and requests settle between them. Awaits no outside I/O.
   *
   * @example
   * await cluster.advance("30s");
   */
  advance(duration: Duration | number): Promise<void>;
  /**
   * Closes the cluster and all its clients.
   *
   * @example
   * await cluster.close();
   */
  close(): Promise<void>;
}

/** RFC 3339 has no later time. */
const nowMsMax = Date.UTC(9999, 11, 31);
const clusterOptions = namesOf<MemoryClusterOptions>({ now: true, valueBytesMax: true });
const connectOptions = namesOf<ConnectOptions>({
  token: true,
  timeoutMs: true,
  session: true,
  repeatWrites: true,
  roundsMax: true,
});

/**
 * Starts a cluster of one node on the caller's thread, without sockets or files. It runs the code of a real node.
 *
 * A key is gone exactly when its `ttl` or `expires` is reached. A change of members gets `BAD_REQUEST`, and there is no
 * address for other programs. Cache groups can load only from the store, and their `ttl` runs in real time.
 *
 * @example
 * const cluster = await memoryCluster({ now: new Date("2030-01-01") });
 * await cluster.client.put("code", "1234", { ttl: "10m" });
 * await cluster.advance("10m");
 * await cluster.close();
 */
export async function memoryCluster(options: MemoryClusterOptions = {}): Promise<MemoryCluster> {
  checkArguments(arguments, 1, "memoryCluster({ now })");
  if (toInstantMs(options) !== undefined) throw badRequest("memoryCluster takes its time as { now }");
  checkOptions("memoryCluster", options, { known: clusterOptions });
  const { now = new Date(), valueBytesMax = defaults.valueBytesMax } = withNumbers(options, ["valueBytesMax"]);
  const nowMs = toInstantMs(now) ?? Number.NaN;
  if (!(nowMs >= 0 && nowMs <= nowMsMax))
    throw badRequest(`now is ${formatValue(now)}, and has to be a Date in the years 1970 to 9999`);
  const { valueBytesMaxMax } = nodeLimits;
  if (!Number.isInteger(valueBytesMax) || valueBytesMax < 0 || valueBytesMax > valueBytesMaxMax)
    throw badRequest(`valueBytesMax is ${formatValue(valueBytesMax)}, and takes 0 to ${valueBytesMaxMax} bytes`);
  const clock = new ManualClock(nowMs);
  const node = new MemoryNode(clock, valueBytesMax);
  await node.start();
  return new RunningCluster(node, clock);
}

class RunningCluster implements MemoryCluster {
  readonly client: BalsaClient;
  readonly #node: MemoryNode;
  readonly #clock: ManualClock;
  readonly #transports = new Map<BalsaClient, MemoryTransport>();
  /** Calls of `advance` run one after the other. Never rejects. */
  #advancing: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  constructor(node: MemoryNode, clock: ManualClock) {
    this.#node = node;
    this.#clock = clock;
    this.client = this.connect();
  }

  get now(): Date {
    return new Date(this.#clock.now());
  }

  connect(options: ConnectOptions = {}): BalsaClient {
    checkArguments(arguments, 1, "connect(options)");
    this.#assertOpen();
    checkOptions("connect", options, { known: connectOptions });
    const transport = new MemoryTransport(this.#node, this.#clock);
    const client = new BalsaClient({ ...options, endpoints: [`http://${memoryAddress}`] }, transport);
    this.#transports.set(client, transport);
    return client;
  }

  disconnect(client: BalsaClient): void {
    checkArguments(arguments, 1, "disconnect(client)");
    this.#transportOf(client).disconnect();
  }

  reconnect(client: BalsaClient): void {
    checkArguments(arguments, 1, "reconnect(client)");
    this.#transportOf(client).reconnect();
  }

  async advance(duration: Duration | number): Promise<void> {
    checkArguments(arguments, 1, 'advance("30s")');
    this.#assertOpen();
    const ms = typeof duration === "number" ? duration : toDurationMs(duration);
    if (ms === undefined || !Number.isSafeInteger(ms) || ms < 0)
      throw badRequest(`advance takes a duration such as "30s", or whole milliseconds, not ${formatValue(duration)}`);
    const advanced = this.#advancing.then(() => {
      if (this.#clock.now() + ms > nowMsMax) throw badRequest("the clock cannot advance beyond the year 9999");
      return this.#clock.advance(ms);
    });
    this.#advancing = advanced.catch(() => undefined);
    await advanced;
    if (this.#node.failure !== undefined) throw this.#node.failure;
  }

  close(): Promise<void> {
    warnOfCallback(arguments, "await close()");
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    for (const client of this.#transports.keys()) client.close();
    await this.#clock.settle();
    this.#node.stop();
    await this.#clock.close();
    await this.#advancing;
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw badRequest("this memoryCluster is closed");
  }

  #transportOf(client: BalsaClient): MemoryTransport {
    const transport = this.#transports.get(client);
    if (transport === undefined)
      throw badRequest("this is no client of this memoryCluster: use its client or connect()");
    return transport;
  }
}
