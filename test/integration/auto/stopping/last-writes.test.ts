/**
 * @module
 * What reaches a bucket when apps stop: the last changes, the final backup through `s3Backups`, and its retries.
 */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Child } from "../../../../scripts/stage/child.ts";
import { allChanges, chainFrom } from "../../../../src/auto/backups/changes/chain.ts";
import { parseBackupName, rankBackups } from "../../../../src/auto/decide/backup-name.ts";
import { BalsaClient } from "../../../../src/index.ts";
import { Instances } from "../../../support/cluster/instances.ts";
import { MemoryStore } from "../../../support/cluster/memory-store.ts";
import { fetchJson } from "../../../support/cluster/poll.ts";
import { until, untilTrue } from "../../../support/until.ts";
import { Bucket } from "./bucket.ts";

const waitMs = 60_000;
const isFinal = (name: string): boolean => Boolean(parseBackupName(name)?.final);

let instances: Instances;
let bucket: Bucket;
let apps: Child[];
let client: BalsaClient;

/** Each app runs `ending` on a line of input. Resolves once the cluster ships. */
async function startApps(voters: number, ending: string, backups = `{ directory: "s3://bucket" }`): Promise<void> {
  const peers = instances.addresses(...[0, 1, 2].slice(0, voters));
  const env = {
    ...process.env,
    AWS_ENDPOINT_URL_S3: bucket.endpoint,
    AWS_REGION: "eu-west-1",
    AWS_ACCESS_KEY_ID: "variable-id",
    AWS_SECRET_ACCESS_KEY: "variable-secret",
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_REQUEST_CHECKSUM_CALCULATION: "WHEN_REQUIRED",
  };
  apps = peers.map((http, slot) => {
    const options = { name: "shop", expect: voters, http, data: instances.data(slot) };
    const file = join(instances.root, `app-${slot}.mjs`);
    writeFileSync(
      file,
      `import { auto } from "${import.meta.resolve("balsa")}";
      const peers = ${JSON.stringify(peers)};
      const balsa = await auto({ ...${JSON.stringify(options)}, peers: () => peers, backups: ${backups} });
      process.stdin.once("data", async () => { ${ending} });
      console.log("ready");`,
    );
    return new Child(process.execPath, [file], { env });
  });
  client = new BalsaClient({ endpoints: peers });
  await untilTrue("all are ready", () => apps.every((app) => app.output("stdout").includes("ready")), waitMs);
  await until("a change file is stored", () => write().then(() => reached(bucket.files.keys()) || undefined), waitMs);
}

async function write(): Promise<number> {
  return (await client.put("order", "paid", { timeoutMs: waitMs })).revision;
}

/** The revision up to which these change files continue a periodic backup; 0 if none does. */
function reached(listed: Iterable<string>): number {
  const names = new Set(listed);
  const chains = rankBackups(names).flatMap((base) => (base.final ? [] : chainFrom(base, allChanges(names)).files));
  return Math.max(0, ...chains.map(({ revision }) => revision));
}

const uploaded = (): string[] => bucket.uploads.map(({ name }) => name);
const stopApps = (): void => apps.forEach((app) => void app.process.stdin.write("\n"));

describe("apps that stop", function () {
  this.timeout(180_000);

  beforeEach(async () => {
    [instances, bucket] = await Promise.all([Instances.create(4), Bucket.open()]);
  });

  afterEach(async () => {
    client.close();
    for (const app of apps) app.process.kill("SIGKILL");
    await Promise.all(apps.map((app) => app.exited));
    bucket.close();
    await instances.close();
  });

  for (const voters of [1, 3]) {
    for (const ending of ["await balsa.close()", "process.exit(0)"]) {
      it(`upload the last changes beside the final backup on ${ending}, with ${voters} voting`, async () => {
        await startApps(voters, ending);
        bucket.fault = (name) => (isFinal(name) || name.endsWith(".changes") ? "hang" : undefined);
        // The next regular upload waits for this one for 5 s.
        const earlier = await write();
        await untilTrue("an upload hangs", () => reached(uploaded()) >= earlier, waitMs);
        const last = await write();
        stopApps();
        await untilTrue("the last changes are sent", () => reached(uploaded()) >= last, waitMs);
        await untilTrue(
          "all send their final backups",
          () => new Set(uploaded().filter(isFinal)).size === voters,
          waitMs,
        );
      });
    }

    it(`keep shipping while an exit waits for a successor, with ${voters} voting`, async () => {
      await startApps(voters, `peers.push(${JSON.stringify(instances.address(3))}); process.exit(0)`);
      stopApps();
      for (let slot = 0; slot < voters; slot++) {
        const status = `http://${instances.address(slot)}/cluster/instance`;
        await until("it exits", async () => (await fetchJson(status))?.["mode"] === "closing" || undefined, waitMs);
      }
      // The node serves no write after its last file, so only regular files can carry both of these.
      for (let round = 0; round < 2; round++) {
        const revision = await write();
        await untilTrue("the write is stored", () => reached(bucket.files.keys()) >= revision, waitMs);
      }
      expect(uploaded().filter(isFinal)).to.eql([]);
    });

    const ending = voters === 1 ? "process.exit(0)" : `setImmediate(() => { throw new Error("a crash"); })`;
    it(`save final backups through s3Backups at ${voters === 1 ? "an exit" : "a crash"}, with ${voters} voting`, async () => {
      const sdk = JSON.stringify(import.meta.resolve("@aws-sdk/client-s3"));
      const credentials = `async () => ({ accessKeyId: "program-id", secretAccessKey: "program-secret" })`;
      const s3 = `new (await import(${sdk})).S3Client({ endpoint: "${bucket.endpoint}", credentials: ${credentials} })`;
      const store = `(await import("${import.meta.resolve("balsa/s3")}")).s3Backups(${s3}, { bucket: "bucket" })`;
      await startApps(voters, ending, `{ store: ${store} }`);
      await client.put("last", "kept");
      stopApps();
      const output = (await Promise.all(apps.map((app) => app.exited))).map(({ stderr }) => stderr).join();
      expect([...bucket.files.keys()].filter(isFinal), output).to.have.length(voters);
      expect(bucket.uploads.filter(({ authorization }) => !authorization.includes("program-id"))).to.eql([]);
      expect(output).to.not.include("program-");

      const copy = new MemoryStore();
      for (const [name, bytes] of bucket.files) copy.files.set(name, bytes);
      rmSync(instances.data(0), { recursive: true });
      const next = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups: { store: copy } });
      expect(await next.client.getText("last")).to.equal("kept");
    });
  }

  for (const ending of ["await balsa.close(); process.exit(0)", "process.exit(0)"]) {
    it(`give the last changes 5 s if a lost log fails the final backup, on ${ending}`, async () => {
      await startApps(1, ending);
      bucket.fault = (name) => (name.endsWith(".changes") ? "hang" : undefined);
      const beforeMs = performance.now();
      const last = await write();
      rmSync(join(instances.data(0), "log"), { recursive: true });
      stopApps();
      expect((await apps[0]?.exited)?.stderr).to.include("no final backup was saved");
      expect(performance.now() - beforeMs).to.be.above(4_900);
      await untilTrue("the last changes are sent", () => reached(uploaded()) >= last, waitMs);
    });
  }

  it("try the final backup once if the bucket has denied writes for 10 s, and lacks nothing", async () => {
    await startApps(1, "await balsa.close(); process.exit(0)");
    const revision = await write();
    await untilTrue("the write is stored", () => reached(bucket.files.keys()) >= revision, waitMs);
    const before = bucket.uploads.length;
    bucket.fault = () => "deny";
    const spanMs = (): number => (bucket.uploads.at(-2)?.atMs ?? 0) - (bucket.uploads[before + 1]?.atMs ?? Infinity);
    await untilTrue("the denials have lasted", () => spanMs() > 10_000, waitMs);
    stopApps();
    expect((await apps[0]?.exited)?.stderr).to.include("no final backup was saved");
    expect(uploaded().filter(isFinal)).to.have.length(1);
  });
});
