/**
 * @module
 * Measures a work queue with 50 workers: its rate, and whether an item costs more when many others wait or are delayed.
 *
 * The queues take turns in short slices, and are paused otherwise. So the background work after a large `addMany`, and
 * changes of the machine's speed, fall on all of them alike. The counters are read while no item runs.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaClient, type Queue, type Task } from "../../../src/client/index.ts";
import { settle } from "../../bench/settle.ts";
import { inLanes } from "../../stage/concurrency.ts";
import { totalProcessorMs } from "../../stage/machine-load.ts";
import { eventually, type StagedNode } from "../../stage/stage.ts";
import { formatCount, median } from "../../stage/table.ts";
import { atMost, type Check, check, noneOf, note } from "../experiment.ts";

const workers = 50;
/** The items of one slice, and the length of the short queue. */
const sliceItems = 1_000;
const rounds = 5;
const itemsPerCall = 500;
const growthMax = 1.5;
const idleMs = 2_000;
const giveUpMs = 120_000;

interface Slice {
  readonly perSecond: number;
  /** Per item, like `nodeMs` and `workerMs`. It includes the few requests of the measurement itself. */
  readonly requests: number;
  readonly nodeMs: number;
  readonly workerMs: number;
}

/**
 * Compares a queue of 1000 items with one that has `count` more, and with one that also has `count` delayed items. Each
 * worker has its own client. Needs a healthy cluster.
 */
export async function queueLengthChecks(nodes: readonly StagedNode[], count = 100_000): Promise<readonly Check[]> {
  const urls = nodes.map(({ url }) => url);
  await using driver = new BalsaClient({ endpoints: urls, timeoutMs: 60_000 });
  const clients = Array.from({ length: workers }, (_, at) => {
    const first = at % urls.length;
    return new BalsaClient({ endpoints: [...urls.slice(first), ...urls.slice(0, first)] });
  });
  const queueNamed = (name: string): MeasuredQueue => new MeasuredQueue(nodes, driver, name);
  const [few, many, delayed] = [queueNamed("few"), queueNamed("many"), queueNamed("delayed")];
  const queues = [few, many, delayed];
  try {
    nodes[0]?.log(`adding ${formatCount(count)} items to each of two queues`);
    await many.add(count);
    await delayed.add(count, "1h");
    for (const queue of queues) await queue.startWorkers(clients);
    // The first round pays for the start of the workers, and does not count.
    for (let round = 0; round <= rounds; round++) for (const queue of queues) await queue.runSlice(round > 0);
    const total = (field: "repeated" | "items"): number => few[field] + many[field] + delayed[field];
    const short = `${workers} workers, ${formatCount(sliceItems)} waiting`;
    const idleRequests = await few.countIdleRequests();
    return [
      note(`queue: items a second, ${short}`, formatCount(Math.round(few.median("perSecond")))),
      ...compared(many, few, `${formatCount(count)} waiting`),
      ...compared(delayed, few, `${formatCount(count)} delayed`),
      noneOf("queue: items that ran twice without a fault", total("repeated"), total("items")),
      // The reads of the metrics count too, but polling would be one per worker.
      atMost(`queue: requests of ${workers} idle workers in ${idleMs / 1_000} s`, workers - 1, idleRequests),
    ];
  } finally {
    await Promise.all(queues.map((queue) => queue.stopWorkers()));
    for (const client of clients) client.close();
  }
}

function compared(long: MeasuredQueue, few: MeasuredQueue, size: string): readonly Check[] {
  const cost = (what: string, field: keyof Slice): Check =>
    check(
      `queue: ${what} per item, ${size} against ${formatCount(sliceItems)} waiting`,
      `<= ${growthMax} times`,
      `${long.median(field).toFixed(2)} against ${few.median(field).toFixed(2)}`,
      long.median(field) <= few.median(field) * growthMax,
    );
  return [
    note(`queue: items a second, ${size}`, formatCount(Math.round(long.median("perSecond")))),
    cost("requests", "requests"),
    // Processor time is read from /proc.
    ...(Number.isNaN(long.median("nodeMs")) ? [] : [cost("processor ms of the nodes", "nodeMs")]),
    cost("processor ms of the workers", "workerMs"),
  ];
}

class MeasuredQueue {
  readonly #nodes: readonly StagedNode[];
  readonly #name: string;
  readonly #queue: Queue<number>;
  readonly #seen = new Set<number>();
  readonly #slices: Slice[] = [];
  #tasks: readonly Task[] = [];
  #added = 0;
  #runs = 0;

  constructor(nodes: readonly StagedNode[], driver: BalsaClient, name: string) {
    this.#nodes = nodes;
    this.#name = name;
    this.#queue = driver.queue<number>(name);
  }

  get items(): number {
    return this.#seen.size;
  }

  get repeated(): number {
    return this.#runs - this.#seen.size;
  }

  median(field: keyof Slice): number {
    return median(this.#slices.map((slice) => slice[field]));
  }

  async add(count: number, delay?: string): Promise<void> {
    const addFrom = (first: number): Promise<unknown> => {
      const length = Math.min(itemsPerCall, count - first);
      return this.#queue.addMany(Array.from({ length }, () => ({ value: this.#added++, delay })));
    };
    await inLanes(8, count, addFrom, itemsPerCall);
  }

  async startWorkers(clients: readonly BalsaClient[]): Promise<void> {
    await this.#queue.pause();
    const run = (item: number): void => {
      this.#seen.add(item);
      this.#runs += 1;
    };
    this.#tasks = clients.map((client) => client.queue<number>(this.#name).work(run, { ttl: "10m" }));
  }

  async stopWorkers(): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.stop()));
  }

  /** Adds items to the paused queue, and lets at least as many run. */
  async runSlice(isCounted: boolean): Promise<void> {
    await this.add(sliceItems);
    const from = await this.#usage();
    const startedAt = performance.now();
    await this.#queue.resume();
    if (!(await eventually(giveUpMs, () => this.items >= from.items + sliceItems)))
      throw new Error(`only ${this.items - from.items} of ${sliceItems} items ran within ${giveUpMs / 1_000} s`);
    const perSecond = ((this.items - from.items) * 1_000) / (performance.now() - startedAt);
    await this.#queue.pause();
    const to = await this.#usage();
    const perItem = (field: keyof typeof to): number => (to[field] - from[field]) / (to.items - from.items);
    const [requests, nodeMs, workerMs] = [perItem("requests"), perItem("nodeMs"), perItem("workerMs")];
    if (isCounted) this.#slices.push({ perSecond, requests, nodeMs, workerMs });
  }

  /**
   * Resumes the queue, which has to be empty, and returns the requests of all clients in the quieter of two periods of
   * `idleMs`. Each client renews its lease once a minute, which may fall into one of them.
   */
  async countIdleRequests(): Promise<number> {
    await this.#queue.resume();
    await sleep(idleMs / 2);
    const before = await requestsOf(this.#nodes);
    await sleep(idleMs);
    const between = await requestsOf(this.#nodes);
    await sleep(idleMs);
    return Math.min(between - before, (await requestsOf(this.#nodes)) - between);
  }

  /** Reads the counters once the nodes are idle. */
  async #usage(): Promise<Record<"items" | "requests" | "nodeMs" | "workerMs", number>> {
    await settle(this.#nodes.map((node) => node.process.pid));
    const requests = await requestsOf(this.#nodes);
    const { user, system } = process.cpuUsage();
    return { items: this.items, requests, nodeMs: totalProcessorMs(this.#nodes), workerMs: (user + system) / 1_000 };
  }
}

/** The number of responses that the nodes have sent. */
async function requestsOf(nodes: readonly StagedNode[]): Promise<number> {
  const texts = await Promise.all(nodes.map(async ({ url }) => await (await fetch(`${url}/metrics`)).text()));
  const counts = texts.flatMap((text) => [...text.matchAll(/^balsa_http_requests_total\{.*\} (\d+)$/gm)]);
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
