/**
 * @module
 * Experiment: an app that embeds Balsa with `auto` goes through deploys, crashes and scaling under write load.
 */

import { rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { s3ServerProblem, startS3Server } from "../../stage/s3-server.ts";
import { eventually, type Stage } from "../../stage/stage.ts";
import { formatMs, median } from "../../stage/table.ts";
import { type Check, check, type Experiment, none, note, same } from "../experiment.ts";
import { type Behaviour, Deployment, type Destination, type Instance } from "./deployment.ts";
import { OutsideClient } from "./outside-client.ts";
import { restoreRepeatedly, restores } from "./restores.ts";

const standbysMax = 5;
const roundsDefault = 10;
const instancesMax = 20;
const votersMax = 5;
const settleMsMax = 60_000;

/** The ways to replace an instance. Each round uses the next one. */
const strategies = ["surge", "kill -9", "evict", "stop first"] as const;
type Strategy = (typeof strategies)[number];

export const auto: Experiment = {
  name: "auto",
  claim: "Identical instances form a secured cluster, and keep it through deploys: nothing acknowledged is lost.",
  does:
    `Instances of an app find each other by DNS, and write. All three stop and lose their disks, ${restores} times, and ` +
    "new ones restore the backups: from a directory, from an s3:// URL, and from a store in S3. The first two also " +
    "end by process.exit() and by an exception. In another cluster, each of three " +
    `is replaced ten times, with an empty disk and a new address, by ${strategies.join(", ")}. ` +
    "Then come a rolling update without a readiness check, a deploy that crashes, and blue/green deploys of three and " +
    `five, all without close(). Then they scale to ${instancesMax} and back, and all are killed at once, twice.`,
  async run(stage, { rounds = roundsDefault }) {
    const destination = { kind: "directory", directory: join(stage.directory, "backups") } as const;
    return [
      ...labelled("directory", await runRestores(stage, destination)),
      ...(await runRestoresFromS3(stage)),
      ...(await runDeploys(stage, rounds)),
    ];
  },
};

export function labelled(label: string, checks: readonly Check[]): readonly Check[] {
  return checks.map((each) => ({ ...each, what: `${label}: ${each.what}` }));
}

/** Replaces three instances of the build whose `auto` is at `entry` by this build, one after the other. */
export async function runUpgrade(stage: Stage, entry: string): Promise<readonly Check[]> {
  return await withDeployment(stage, async (deployment, checks) => {
    const scenario = new Scenario(stage, deployment, checks);
    const outside = await scenario.found({ entry });
    await scenario.upgrade(outside);
    await scenario.finish(outside);
  });
}

async function runDeploys(stage: Stage, rounds: number): Promise<readonly Check[]> {
  return await withDeployment(stage, async (deployment, checks) => {
    const scenario = new Scenario(stage, deployment, checks);
    const outside = await scenario.found();
    await scenario.replaceAll(outside, rounds);
    await scenario.deployWithoutClose(outside);
    await scenario.scale(outside);
    await scenario.restartAll(outside);
    await scenario.finish(outside);
  });
}

async function runRestores(stage: Stage, destination: Destination): Promise<readonly Check[]> {
  return await withDeployment(stage, async (deployment, checks) => {
    checks.push(...(await restoreRepeatedly(deployment, destination)));
  });
}

async function runRestoresFromS3(stage: Stage): Promise<readonly Check[]> {
  const problem = await s3ServerProblem();
  if (problem !== undefined) return [note("S3", `skipped: ${problem}`)];
  stage.log("starting an S3 server");
  const server = await startS3Server();
  try {
    const { bucket, config } = server;
    return [
      ...labelled("s3:// URL", await runRestores(stage, { kind: "url", bucket, config })),
      ...labelled("S3 store", await runRestores(stage, { kind: "store", bucket, config })),
    ];
  } finally {
    await server.close();
  }
}

/** Runs `steps` on a new deployment, and returns the checks that they added. Keeps the log if one fails. */
export async function withDeployment(
  stage: Stage,
  steps: (deployment: Deployment, checks: Check[]) => Promise<void>,
): Promise<readonly Check[]> {
  const deployment = await Deployment.create(stage);
  const checks: Check[] = [];
  try {
    await steps(deployment, checks);
  } catch (cause) {
    checks.push(same("the experiment runs to its end", "yes", messageOf(cause)));
  }
  checks.push(none("instances that failed", deployment.failures.length, deployment.failures[0]));
  // Before the directory is removed, so that nothing more is logged.
  await Promise.all([...deployment.instances].map((instance) => deployment.kill(instance)));
  if (!checks.every(({ holds }) => holds)) return [...checks, note("the instances' log", deployment.logPath)];
  rmSync(dirname(deployment.logPath), { recursive: true });
  return checks;
}

class Scenario {
  readonly #stage: Stage;
  readonly #deployment: Deployment;
  readonly #checks: Check[];
  /** The periods without any instance, by `Date.now()`. Writers have to wait then. */
  readonly #outages: { readonly fromMs: number; readonly toMs: number }[] = [];

  constructor(stage: Stage, deployment: Deployment, checks: Check[]) {
    this.#stage = stage;
    this.#deployment = deployment;
    this.#checks = checks;
  }

  async found(behaviour: Partial<Behaviour> = {}): Promise<OutsideClient> {
    this.#deployment.logStep("starting three instances");
    const readyMs = await Promise.all([1, 2, 3].map(() => this.#deployment.start(behaviour).ready));
    this.#checks.push(note("three instances are ready", formatMs(Math.max(...readyMs))));
    const outside = new OutsideClient(this.#deployment);
    this.#stage.defer(() => outside.client.close());
    await outside.start();
    return outside;
  }

  /** The cluster version rises once the last old instance has left the list. */
  async upgrade(outside: OutsideClient): Promise<void> {
    this.#deployment.logStep("replacing the release by this build");
    const stops: Promise<number>[] = [];
    for (const old of [...this.#deployment.instances]) await this.#replace(outside, old, "surge", stops);
    await Promise.all(stops);
    let version = 0;
    await eventually(settleMsMax, async () => {
      const endpoint = new URL(`https://${this.#deployment.instances[0]?.http}`);
      version = Number((await outside.client.status(endpoint).catch(() => null))?.["level"]);
      return version === clusterVersionMax;
    });
    this.#checks.push(
      await this.#settle(outside, "after the deploy"),
      same("the cluster version", `${clusterVersionMax}`, `${version}`),
    );
  }

  /** The instances that these deploys stop never call `close()`. */
  async deployWithoutClose(outside: OutsideClient): Promise<void> {
    const deployment = this.#deployment;
    await this.#blueGreen(outside, 3, { onSigterm: "die" });

    this.#deployment.logStep("a rolling update without a readiness check");
    const steps: Promise<number>[] = [];
    for (const old of [...deployment.instances]) {
      steps.push(deployment.start({ bootMs: 5_000, onSigterm: "exit" }).ready);
      await sleep(1_000);
      steps.push(deployment.stop(old));
    }
    await Promise.all(steps);
    this.#checks.push(await this.#settle(outside, "after a rolling update without a readiness check"));

    this.#deployment.logStep("a deploy whose instances crash");
    await Promise.all((await this.#startSome(2, { onSigterm: "throw" })).map((instance) => deployment.stop(instance)));
    this.#checks.push(await this.#settle(outside, "after a deploy that crashed"));

    await this.#blueGreen(outside, 5, { onSigterm: "die" });
    await this.#blueGreen(outside, 5, { onSigterm: "close" });
  }

  async #blueGreen(outside: OutsideClient, count: number, behaviour: Partial<Behaviour>): Promise<void> {
    const old = [...this.#deployment.instances];
    const name = `blue/green from ${old.length} (${old[0]?.onSigterm}) to ${count}`;
    this.#deployment.logStep(name);
    await this.#startSome(count, behaviour);
    const stopMs = await Promise.all(old.map((instance) => this.#deployment.stop(instance)));
    this.#checks.push(
      note(`from SIGTERM to the last exit: ${name}`, formatMs(Math.max(...stopMs))),
      await this.#settle(outside, `after ${name}`),
    );
  }

  /** One start per processor: with more, writers would wait for this machine, not for the cluster. */
  async #startSome(count: number, behaviour: Partial<Behaviour> = {}): Promise<readonly Instance[]> {
    const started: Instance[] = [];
    while (started.length < count) {
      const length = Math.min(availableParallelism(), count - started.length);
      started.push(...Array.from({ length }, () => this.#deployment.start(behaviour)));
      await Promise.all(started.map(({ ready }) => ready));
    }
    return started;
  }

  async replaceAll(outside: OutsideClient, rounds: number): Promise<void> {
    const readyMs = new Map<Strategy, number[]>();
    const stops: Promise<number>[] = [];
    for (let round = 0; round < rounds; round++) {
      const strategy = strategies[round % strategies.length] ?? "surge";
      this.#deployment.logStep(`round ${round + 1} of ${rounds}: ${strategy}`);
      for (const old of [...this.#deployment.instances])
        readyMs.set(strategy, [...(readyMs.get(strategy) ?? []), await this.#replace(outside, old, strategy, stops)]);
    }
    for (const [strategy, times] of readyMs) {
      const what = `a replacement is ready, longest of ${times.length}: ${strategy}`;
      this.#checks.push(note(what, formatMs(Math.max(...times))));
    }
    const stopMs = await Promise.all(stops);
    this.#checks.push(
      note("from SIGTERM to exit, median and longest", `${formatMs(median(stopMs))}, ${formatMs(Math.max(...stopMs))}`),
      await this.#settle(outside, "after the replacements"),
    );
  }

  /** Resolves with the time that the new instance took to be ready. As in Kubernetes, the old one may still be closing. */
  async #replace(outside: OutsideClient, old: Instance, strategy: Strategy, stops: Promise<number>[]): Promise<number> {
    const deployment = this.#deployment;
    await outside.knowsAnotherThan(old);
    if (strategy === "kill -9") await deployment.kill(old);
    if (strategy === "evict" || strategy === "stop first") stops.push(deployment.stop(old));
    if (strategy === "stop first") await Promise.all(stops);
    const readyMs = await deployment.start().ready;
    if (strategy === "surge") stops.push(deployment.stop(old));
    return readyMs;
  }

  /** Scaling down stops all instances but three clients, at once. */
  async scale(outside: OutsideClient): Promise<void> {
    const deployment = this.#deployment;
    this.#deployment.logStep(`scaling to ${instancesMax} instances`);
    await this.#startSome(instancesMax - deployment.instances.length);
    this.#checks.push(await this.#settle(outside, `with ${instancesMax} instances`));
    this.#deployment.logStep("scaling to 3 instances");
    const staying = deployment.instances.filter(({ role }) => role === "client").slice(-3);
    const leaving = deployment.instances.filter((instance) => !staying.includes(instance));
    await Promise.all(leaving.map((instance) => deployment.stop(instance)));
    this.#checks.push(await this.#settle(outside, "after all voters were scaled away"));
  }

  async restartAll(outside: OutsideClient): Promise<void> {
    const deployment = this.#deployment;
    for (const addresses of ["the same", "new"] as const) {
      this.#deployment.logStep(`kill -9 of all instances; they restart on their disks, at ${addresses} addresses`);
      if (addresses === "new") outside.useService();
      const [killed, fromMs] = [[...deployment.instances], Date.now()];
      await Promise.all(killed.map((instance) => deployment.kill(instance)));
      const started = killed.map(({ ip, data }) => deployment.start(addresses === "new" ? { data } : { ip, data }));
      const readyMs = await Promise.all(started.map(({ ready }) => ready));
      this.#outages.push({ fromMs, toMs: Date.now() });
      this.#checks.push(
        note(`all are ready again at ${addresses} addresses`, formatMs(Math.max(...readyMs))),
        await this.#settle(outside, "after that"),
      );
    }
  }

  async finish(outside: OutsideClient): Promise<void> {
    this.#deployment.logStep("reading every acknowledged write");
    const checks = await outside.finish();
    outside.client.close();
    const waits = this.#deployment.acknowledged.map(({ atMs, waitedMs, ...rest }) => {
      // If a wait overlaps an outage, only the part after it counts.
      const outage = this.#outages.findLast(({ fromMs, toMs }) => fromMs <= atMs && atMs - waitedMs <= toMs);
      return { ...rest, atMs, waitedMs: outage === undefined ? waitedMs : atMs - outage.toMs };
    });
    const [longest] = waits.sort((one, other) => other.waitedMs - one.waitedMs);
    if (longest === undefined) throw new Error("no write was acknowledged");
    // The instances share this machine's cores, so the wait has no limit.
    const { waitedMs, key, atMs, error = "no error" } = longest;
    const write = `${key}, acknowledged at ${new Date(atMs).toISOString()}: ${error}`;
    this.#checks.push(note("a writer waits, longest", `${formatMs(waitedMs)} (${write})`), ...checks);
  }

  /** Waits until the voters are exactly the instances that call themselves so, and no slot is free. */
  async #settle({ client }: OutsideClient, when: string): Promise<Check> {
    const { instances } = this.#deployment;
    const voters = Math.min(instances.length, votersMax);
    const standbys = Math.min(instances.length - voters, standbysMax);
    const wanted = `${voters} voters, ${instances.length - voters} clients, ${standbys} other members`;
    let measured = "";
    const holds = await eventually(settleMsMax, async () => {
      const members = await client.members.list().catch(() => []);
      const voting = instances.filter(({ role }) => role === "voter").map(({ http }) => http);
      const agreed = members.filter(({ role, httpAddr }) => role === "voter" && voting.includes(httpAddr)).length;
      const clients = instances.filter(({ role }) => role === "client").length;
      measured = `${agreed} voters, ${clients} clients, ${members.length - agreed} other members`;
      return measured === wanted;
    });
    return check(`roles ${when}`, wanted, measured, holds);
  }
}
