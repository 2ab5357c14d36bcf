/**
 * @module
 * The part `continuous`: what continuous backups cost 64 writers.
 */

import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { BalsaClient } from "../../../src/client/index.ts";
import { startAutoCluster } from "../../stage/load/auto-cluster.ts";
import type { Stage } from "../../stage/stage.ts";
import { settle } from "../settle.ts";
import { alternate, renderRows, type Variant } from "./pairs.ts";

const pairsPerRound = 4;
const writers = 64;
const keys = 10_000;
/** A slice has to span several uploads. */
const putsPerSlice = 20_000;

export async function benchContinuous(stage: Stage, { rounds }: { rounds: number }): Promise<string> {
  const directory = join(stage.directory, "backups");
  const variants = [await startVariant(stage, directory, true), await startVariant(stage, directory, false)];
  const [slices, baseline] = await alternate(variants, rounds * pairsPerRound, stage.log);
  if (!(await readdir(directory)).some((name) => name.endsWith(".changes"))) throw new Error("no changes were saved");
  const row = { title: "put, 64 writers", slices: slices?.get("put") ?? [], baseline: baseline?.get("put") ?? [] };
  return renderRows("without the option", [row]);
}

async function startVariant(stage: Stage, directory: string, isContinuous: boolean): Promise<Variant> {
  const variables = { BALSA_BACKUP_DIR: directory, BALSA_BACKUP_CONTINUOUS: String(isContinuous) };
  const { endpoints, pids } = await startAutoCluster(stage, isContinuous ? "continuous" : "periodic", variables);
  const client = new BalsaClient({ endpoints: await leaderAmong(endpoints) });
  stage.defer(() => client.close());
  const value = randomBytes(256);
  return {
    pids,
    async turn(measure) {
      let next = 0;
      const write = async (): Promise<void> => {
        while (next < putsPerSlice) await client.put(`key/${next++ % keys}`, value);
      };
      await measure("put", putsPerSlice, () => Promise.all(Array.from({ length: writers }, write)));
      // The last upload must not slow the other cluster's slice.
      await settle(pids);
    },
  };
}

async function leaderAmong(endpoints: readonly string[]): Promise<readonly string[]> {
  await using client = new BalsaClient({ endpoints });
  const roles = await Promise.all(client.endpoints.map(async (endpoint) => (await client.status(endpoint))["role"]));
  return endpoints.filter((_, at) => roles[at] === "leader");
}
