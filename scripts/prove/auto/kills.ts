/**
 * @module
 * All instances are killed under write load, and lose their disks, again and again. Continuous backups bound the loss.
 */

import { randomInt } from "node:crypto";
import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { s3ServerProblem, startS3Server } from "../../stage/s3-server.ts";
import { formatMs } from "../../stage/table.ts";
import { type Check, type Experiment, noneOf, note, withinMs } from "../experiment.ts";
import { withDeployment } from "./auto.ts";
import type { Deployment, Destination } from "./deployment.ts";
import { type Acknowledgement, lostAmong } from "./writer.ts";

/** A second, and two uploads. */
const lostMsMax = 2_000;
/** The guarantee starts with the cluster's first backup. */
const runMsMin = 5_000;
const runMsMax = 20_000;

export const kills: Experiment = {
  name: "kills",
  claim: "With continuous backups, a kill of all instances without disks loses about a second of writes.",
  does:
    "Three instances each write ten times a second, with backups on S3. Ten times, all are killed at a random moment, " +
    "and three new ones start on empty disks.",
  async run(stage, { rounds = 10 }) {
    const problem = await s3ServerProblem();
    if (problem !== undefined) return [note("S3", `skipped: ${problem}`)];
    const server = await startS3Server();
    stage.defer(() => server.close());
    const destination = { kind: "url", bucket: server.bucket, config: server.config } as const;
    return await withDeployment(stage, async (deployment, checks) => {
      const kept: string[] = [];
      await startThree(deployment, destination);
      for (let round = 1; round <= rounds; round++) {
        await sleep(randomInt(runMsMin, runMsMax));
        deployment.logStep(`kill ${round} of ${rounds}`);
        const killedAtMs = Date.now();
        await Promise.all([...deployment.instances].map((instance) => deployment.kill(instance)));
        const acknowledged = deployment.acknowledged.splice(0);
        await startThree(deployment, destination);
        const lost = await lostOf(
          deployment,
          acknowledged.map(({ key }) => key),
        );
        kept.push(...acknowledged.map(({ key }) => key).filter((key) => !lost.has(key)));
        checks.push(lossCheck(round, acknowledged, lost, killedAtMs));
      }
      checks.push(noneOf("restored writes that a later kill lost", (await lostOf(deployment, kept)).size, kept.length));
    });
  },
};

async function startThree(deployment: Deployment, destination: Destination): Promise<void> {
  await Promise.all([1, 2, 3].map(() => deployment.start({ destination, isContinuous: true }).ready));
}

async function lostOf({ instances, secret }: Deployment, keys: readonly string[]): Promise<ReadonlySet<string>> {
  await using client = new BalsaClient({ endpoints: instances.map(({ http }) => http), secret });
  return new Set(await lostAmong(client, keys));
}

function lossCheck(round: number, all: readonly Acknowledgement[], lost: ReadonlySet<string>, atMs: number): Check {
  const oldestMs = Math.min(atMs, ...all.filter(({ key }) => lost.has(key)).map((write) => write.atMs));
  const check = withinMs(`kill ${round}: age of the oldest lost write`, lostMsMax, atMs - oldestMs);
  const measured = `${formatMs(atMs - oldestMs)} (${lost.size} of ${all.length} writes)`;
  return { ...check, measured, holds: check.holds && all.length > 0 };
}
