/**
 * @module
 * A work queue of an earlier release through an upgrade: its stored items stay, and workers of both builds share it
 * before and after the nodes are replaced.
 */

import { BalsaClient, type Job, type Queue } from "../../../src/client/index.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { eventually, leaderOf, type Stage, type StagedNode, startAll } from "../../stage/stage.ts";
import { type Check, check, noneOf, same } from "../experiment.ts";
import { lineCheck } from "./lines-upgrade.ts";
import { detailsChecks } from "./queue-details.ts";
import { removalChecks } from "./queue-removal.ts";
import { tracingCheck } from "./queue-tracing.ts";
import { storeItems } from "./stored-items.ts";
import { clientOf, type OldBuild } from "./stored-upgrade.ts";

interface Value {
  /** The item must not run before this time. */
  readonly due: number;
  /** Whether its first attempt throws. */
  readonly fails: boolean;
}

const itemsPerRound = 60;
/** The workers keep pace with each other for this many runs of a round. */
const runsMin = 15;
const delayMs = 500;
const giveUpMs = 60_000;
const ignore = (): void => undefined;

export async function queueUpgradeChecks(stage: Stage, old: OldBuild): Promise<readonly Check[]> {
  const OldClient = await clientOf(old);
  const nodes = await startAll(await stage.createNodes(3), old.binary);
  await leaderOf(nodes);
  const endpoints = nodes.map((node) => node.url);
  await using oldClient = new OldClient({ endpoints });
  await using newClient = new BalsaClient({ endpoints });
  const shared = new SharedQueue(oldClient, newClient);
  try {
    const readStored = await storeItems(old, nodes);
    const checks = [await shared.round("on the old nodes")];
    checks.push(await changeCheck(oldClient, newClient, "on the old nodes"));
    checks.push(...(await detailsChecks(oldClient, newClient, "on the old nodes")));
    const [during] = await Promise.all([shared.round("while the nodes are replaced"), replaceNodes(nodes)]);
    checks.push(during, await lineCheck(nodes, oldClient), await shared.round("on the new nodes"));
    checks.push(await changeCheck(oldClient, newClient, "on the new nodes"));
    checks.push(...(await removalChecks(oldClient, newClient)), await tracingCheck(oldClient, newClient));
    return [...checks, ...(await shared.end()), ...(await readStored())];
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

async function replaceNodes(nodes: readonly StagedNode[]): Promise<void> {
  for (const node of nodes) {
    await node.stop();
    await node.start();
    await leaderOf(nodes);
  }
  const isRaised = async ({ url }: StagedNode): Promise<boolean> =>
    ((await (await fetch(`${url}/status`)).json()) as { readonly level?: number }).level === clusterVersionMax;
  if (!(await eventually(giveUpMs, async () => (await Promise.all(nodes.map(isRaised))).every(Boolean))))
    throw new Error("the cluster version was not raised");
}

/** An old worker ends attempts in each way while their items have a change. Only a new worker applies the changes. */
async function changeCheck(oldClient: BalsaClient, newClient: BalsaClient, when: string): Promise<Check> {
  const ids = ["dies", "done", "returns"];
  const queue = newClient.queue<string>("changed");
  const runs: string[] = [];
  let isChanged = false;
  const run = async (value: string, job: Job): Promise<void> => {
    runs.push(`${job.id} ${value}`);
    await eventually(giveUpMs, () => isChanged);
    if (job.id === "done") await job.done();
    if (job.id === "dies" && value === "draft") throw new Error("the only attempt fails");
  };
  const options = { concurrency: ids.length, attempts: 1, onError: ignore };
  const oldTask = oldClient.queue<string>("changed").work(run, options);
  for (const id of ids) await queue.add("draft", { id });
  await eventually(giveUpMs, () => runs.length === ids.length);
  for (const value of ["second", "final"]) for (const id of ids) await queue.add(value, { id, replace: true });
  isChanged = true;
  await eventually(giveUpMs, async () => (await queue.counts()).running === 0);
  const newTask = queue.work(run, options);
  const left = async (): Promise<number> => Object.values(await queue.counts()).reduce((sum, n) => sum + n, 0);
  await eventually(giveUpMs, async () => (await left()) === 0);
  await Promise.all([oldTask.stop(), newTask.stop()]);
  const { items: keys } = await newClient.listPage({ prefix: "balsa/queue/changed/" });
  return same(
    `queue: changes of an old worker's items ${when}`,
    `${ids.map((id) => `${id} draft, ${id} final`).join(", ")}; 0 keys left`,
    `${runs.sort().join(", ")}; ${keys.length} keys left`,
  );
}

/** Both builds add and work. Each acknowledgement writes a receipt. */
class SharedQueue {
  readonly #client: BalsaClient;
  readonly #old: Queue<Value>;
  readonly #new: Queue<Value>;
  /** The runs of the current round. */
  #runs = { old: 0, new: 0 };
  #allRuns = 0;
  #items = 0;
  #early = 0;

  constructor(oldClient: BalsaClient, newClient: BalsaClient) {
    this.#client = newClient;
    this.#old = oldClient.queue("shared");
    this.#new = newClient.queue("shared");
  }

  /** Adds items of every kind, and waits until the queue is empty. */
  async round(when: string): Promise<Check> {
    this.#runs = { old: 0, new: 0 };
    const options = { concurrency: 2, backoff: "50ms", onError: ignore };
    const tasks = [
      this.#old.work((value, job) => this.#run("old", value, job), options),
      this.#new.work((value, job) => this.#run("new", value, job), options),
    ];
    await Promise.all(Array.from({ length: itemsPerRound }, (_, at) => this.#add(at)));
    const left = async (): Promise<number> => Object.values(await this.#new.counts()).reduce((sum, n) => sum + n, 0);
    const isEmpty = await eventually(giveUpMs, async () => (await left()) === 0);
    await Promise.all(tasks.map((task) => task.stop()));
    const { old, new: current } = this.#runs;
    const measured = `${old} and ${current} runs, ${await left()} items left`;
    const holds = isEmpty && old > 0 && current > 0;
    return check(`queue: an old and a new worker ${when}`, "both run, none left", measured, holds);
  }

  async end(): Promise<readonly Check[]> {
    const { items: receipts } = await this.#client.listPage({ prefix: "receipts/" });
    return [
      noneOf("queue: items lost", this.#items - receipts.length, this.#items),
      noneOf("queue: items acknowledged twice", receipts.filter(({ version }) => version > 1).length, this.#items),
      noneOf("queue: runs before their time", this.#early, this.#allRuns),
    ];
  }

  async #add(at: number): Promise<void> {
    const delay = at % 5 < 2 ? delayMs : 0;
    const value = { due: Date.now() + delay, fails: at % 7 === 0 };
    const options = { id: String(this.#items++), delay: `${delay}ms` };
    if (at % 2 === 0) await this.#old.add(value, options);
    else await this.#new.add(value, { ...options, priority: (at % 3) - 1 });
  }

  async #run(build: "old" | "new", { due, fails }: Value, job: Job): Promise<void> {
    this.#runs[build] += 1;
    this.#allRuns += 1;
    if (Date.now() < due) this.#early += 1;
    // Otherwise one worker could win every race.
    await eventually(giveUpMs, () => Math.min(this.#runs.old, this.#runs.new) >= Math.min(runsMin, this.#runs[build]));
    if (fails && job.attempt === 1) throw new Error("the first attempt fails");
    await job.done([{ put: { key: `receipts/${job.id}`, value: build } }]);
  }
}
