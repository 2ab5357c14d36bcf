/**
 * @module
 * Experiment: every recipe and adapter meets every shortage, and a backlog that has filled a disk drains.
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { eventually, localSpecs, Stage } from "../../stage/stage.ts";
import { type Check, check, type Experiment, none, note, same } from "../experiment.ts";
import { DrivenApp, withFewFiles } from "./driven-app.ts";
import { type Shortage, shortages } from "./shortages.ts";
import { SmallDisk, whyNoSmallDisk } from "./small-disk.ts";

const diskMebibytes = 256;
const drainMsMax = 180_000;
/** Long enough for several retries with the default backoff. */
const fullMs = 10_000;

export const limits: Experiment = {
  name: "limits",
  claim: "In a shortage, each recipe and adapter goes on working or reports the cause, and recovers when it ends.",
  does:
    "An app uses every recipe and adapter, and starts each once more during the shortage: " +
    `${shortages.map(({ name }) => name).join("; ")}. Then a backlog fills a disk, and a worker starts. Last, workers ` +
    "that store their results meet a full disk.",
  async run({ log }) {
    const noDisk = whyNoSmallDisk();
    const checks: Check[] = [];
    for (const shortage of shortages) {
      log(shortage.name);
      if (shortage.node === "on a small disk" && noDisk !== undefined)
        checks.push(note(shortage.name, `skipped: ${noDisk}`));
      else checks.push(...(await shortageChecks(shortage)));
    }
    return noDisk === undefined ? [...checks, ...(await backlogChecks()), ...(await repetitionChecks())] : checks;
  },
};

export async function shortageChecks(shortage: Shortage): Promise<readonly Check[]> {
  const { name } = shortage;
  await using stage = new Stage();
  const { url, disk } = shortage.node === "in the app" ? {} : await startNode(stage, shortage.node !== undefined);
  await using client = new BalsaClient({ endpoints: [url ?? "http://127.0.0.1:1"] });
  const app = new DrivenApp(stage, url ?? join(stage.directory, "app"));
  const setting = { app, client, disk };
  const checks: Check[] = [];
  try {
    const before = await app.expect(`${name}: idle before it`, {}, () => app.send({ kind: "start", generation: 1 }));
    if (!before.holds) return [before];
    await shortage.begin(setting);
    checks.push(await app.expect(`${name}: silent in it`, shortage, () => app.send({ kind: "start", generation: 2 })));
    await shortage.end(setting);
    checks.push(await app.expect(`${name}: stuck after it`, {}));
  } catch (cause) {
    checks.push(check(`${name}: the app outlasts it`, "yes", messageOf(cause), false));
  }
  const [repeated] = app.ticks();
  return repeated === 0 ? checks : [...checks, none(`${name}: ticks that ran twice`, repeated)];
}

export async function backlogChecks(): Promise<readonly Check[]> {
  await using stage = new Stage();
  const { url } = await startNode(stage, true);
  await using client = new BalsaClient({ endpoints: [url], timeoutMs: 30_000 });
  const queue = client.queue<string>("backlog");
  const add = (): Promise<boolean> =>
    queue.add(randomBytes(24_000).toString("base64")).then(
      () => true,
      (cause: unknown) =>
        cause instanceof BalsaError && cause.code === "STORAGE_FULL" ? false : Promise.reject(cause),
    );
  let [added, runs] = [0, 0];
  while (await add()) added += 1;
  const worker = queue.work(() => runs++, { concurrency: 4, keep: "1s" });
  await eventually(drainMsMax, () => runs >= added);
  await worker.stop();
  const acceptsData = await eventually(drainMsMax, add);
  return [
    same("items of a backlog that has filled the disk, run by a new worker", String(added), String(runs)),
    same("the disk then takes new items", "true", String(acceptsData)),
  ];
}

/** One worker stores a receipt with `done`. Another has one attempt, and stores a result in `run`. */
export async function repetitionChecks(): Promise<readonly Check[]> {
  await using stage = new Stage();
  const { url, disk } = await startNode(stage, true);
  await using client = new BalsaClient({ endpoints: [url], timeoutMs: 30_000 });
  const [mails, reports] = [client.queue("mails"), client.queue("reports")];
  const items = Array.from({ length: 20 }, (_, value) => ({ value }));
  await Promise.all([mails.addMany(items), reports.addMany(items)]);
  disk?.leave(48);
  const isFull = (): Promise<boolean> =>
    client.put("probe", "").then(
      () => false,
      () => true,
    );
  if (!(await eventually(drainMsMax, isFull))) throw new Error("the disk does not count as full");
  let sent = 0;
  const options = { concurrency: 2, onError: () => undefined };
  mails.work((_, job) => job.done([{ put: { key: `sent/${job.id}`, value: String(++sent) } }]), options);
  reports.work((_, job) => client.put(`results/${job.id}`, ""), { ...options, attempts: 1 });
  await sleep(fullMs);
  disk?.free();
  const left = async (): Promise<number> =>
    (await Promise.all([mails.counts(), reports.counts()])).reduce((sum, each) => sum + each.waiting + each.running, 0);
  await eventually(drainMsMax, async () => (await left()) === 0);
  const { dead } = await reports.counts();
  return [
    same("mails sent by a worker whose done() meets a full disk", String(items.length), String(sent)),
    same("dead items of a worker with one attempt and two slots", "2", String(dead)),
    none("items left when there is space again", await left()),
  ];
}

async function startNode(stage: Stage, hasSmallDisk: boolean): Promise<{ url: string; disk?: SmallDisk | undefined }> {
  const disk = hasSmallDisk ? new SmallDisk(join(stage.directory, "disk"), diskMebibytes) : undefined;
  const data = join(disk?.path ?? stage.directory, "n1");
  const [node] = stage.createNodesAt((await localSpecs(1)).map((spec) => ({ ...spec, data, within: withFewFiles })));
  if (node === undefined) throw new Error("no node was created");
  stage.defer(() => node.kill().finally(() => disk?.unmount()));
  await node.start(["--bootstrap"]);
  return { url: node.url, disk };
}
