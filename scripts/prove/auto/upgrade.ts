/**
 * @module
 * Instances of `auto` beside those of an earlier release, for the experiment `upgrade`.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { BalsaClient } from "../../../src/client/index.ts";
import { canRoll, releases } from "../../release/releases.ts";
import { entryUrl } from "../../stage/build.ts";
import { eventually, type Stage } from "../../stage/stage.ts";
import { type Check, none, noneOf, same } from "../experiment.ts";
import type { OldBuild } from "../features/stored-upgrade.ts";
import { labelled, runUpgrade, withDeployment } from "./auto.ts";
import type { Destination } from "./deployment.ts";
import { restoreRepeatedly } from "./restores.ts";
import { lostAmong } from "./writer.ts";

const giveUpMs = 60_000;
const writesBeside = 50;
const lastRejected = releases.findLast((release) => !canRoll(release));

export async function autoUpgradeChecks(stage: Stage, { release, directory }: OldBuild): Promise<readonly Check[]> {
  if (!canRoll(release) && release !== lastRejected) return [];
  const entry = entryUrl(directory, "balsa");
  const destination = { kind: "directory", directory: join(stage.directory, "backups") } as const;
  if (!canRoll(release)) return labelled("auto", await waitBeside(stage, entry, destination));
  return [
    ...labelled("auto", await runUpgrade(stage, entry)),
    ...labelled("auto, both builds found and restore", await foundTogether(stage, entry, destination)),
  ];
}

/** Each build is the majority in turn. */
function foundTogether(stage: Stage, entry: string, destination: Destination): Promise<readonly Check[]> {
  return withDeployment(stage, async (deployment, checks) => {
    const behaviourOf = (round: number, at: number) => ((round + at) % 2 === 0 ? { entry } : {});
    checks.push(...(await restoreRepeatedly(deployment, destination, { rounds: 2, behaviourOf })));
  });
}

/** A deploy skips the releases between, and its platform stops the old instances although no new one is ready. */
function waitBeside(stage: Stage, entry: string, destination: Destination): Promise<readonly Check[]> {
  return withDeployment(stage, async (deployment, checks) => {
    const { acknowledged, logPath, secret } = deployment;
    const behaviour = { destination, isContinuous: true, onSigterm: "interrupt" } as const;
    deployment.logStep("starting three old instances, and then three new ones");
    const old = [1, 2, 3].map(() => deployment.start({ ...behaviour, entry }));
    await Promise.all(old.map(({ ready }) => ready));
    const current = [1, 2, 3].map(() => deployment.start(behaviour));
    const hasLogged = ({ name }: { readonly name: string }): boolean =>
      new RegExp(`${name}: error .* is too old .* by way of Balsa 0\\.15`).test(readFileSync(logPath, "utf8"));
    await eventually(giveUpMs, () => current.every(hasLogged));
    const writes = acknowledged.length + writesBeside;
    const areServing = await eventually(giveUpMs, () => acknowledged.length >= writes);
    checks.push(
      same("new instances that log what to do", "3", String(current.filter(hasLogged).length)),
      none("new instances that are ready beside the old ones", current.filter(({ role }) => role !== undefined).length),
      same("the old instances keep serving", "true", String(areServing)),
    );

    deployment.logStep("the old instances stop, and lose their disks");
    await Promise.all(old.map((instance) => deployment.stop(instance)));
    await Promise.all(current.map(({ ready }) => ready));
    await using client = new BalsaClient({ endpoints: current.map(({ http }) => http), secret });
    const keys = acknowledged.map(({ key }) => key);
    const lost = await lostAmong(client, keys);
    checks.push(noneOf("acknowledged writes that the final backups lack", lost.length, keys.length, lost[0]));
  });
}
