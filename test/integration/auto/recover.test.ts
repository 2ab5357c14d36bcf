import { rmSync } from "node:fs";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { formatBackupName, rankBackups, seriesOf } from "../../../src/auto/decide/backup-name.ts";
import { emptyRecord } from "../../../src/auto/decide/types.ts";
import { InstanceDirectory } from "../../../src/auto/directory.ts";
import { recover } from "../../../src/cluster/offline/recover.ts";
import type { AutoInstance } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { fetchJson } from "../../support/cluster/poll.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

describe("balsa recover --endpoints", function () {
  this.timeout(120_000);
  let instances: Instances;

  beforeEach(async () => {
    instances = await Instances.create(5);
  });

  afterEach(async () => {
    await instances.close();
  });

  async function keepsOldFiles(slot: number): Promise<boolean> {
    return (await readdir(join(instances.data(slot), "auto"))).some((name) => name.startsWith("replaced-"));
  }

  it("needs the secret or the directory, and a returning voter follows", async () => {
    const secret = `balsa-secret-${"ab".repeat(32)}`;
    const [survivor, ...others] = (await instances.startAll([0, 1, 2], { secret })) as [AutoInstance, AutoInstance];
    await survivor.client.put("greeting", "hello");
    await survivor.client.getText("greeting");
    await Promise.all(others.map((other) => other.close()));
    const command = ["recover", "--endpoints", `https://${instances.address(0)}`, "--yes"];
    const dead = ["--dead", ...instances.addresses(1, 2)];
    expect((await callCli([...command, ...dead])).code).to.equal(1);

    const secretFile = join(instances.root, "secret");
    await writeFile(secretFile, secret, { mode: 0o600 });
    const rejected = await callCli([...command, "--secret-file", secretFile]);
    expect(rejected.stderr)
      .to.include("nothing was changed")
      .and.include(`add --dead ${instances.address(1)}`);

    const recovered = await callCli([...command, "--data", instances.data(0), ...dead]);
    expect(recovered.code, recovered.stderr).to.equal(0);
    expect(await survivor.client.getText("greeting")).to.equal("hello");

    for (const { client } of await Promise.all([
      instances.start(1, { secret }),
      instances.start(2, { secret, data: instances.data(3) }),
    ]))
      expect(await client.getText("greeting")).to.equal("hello");
    expect(await keepsOldFiles(1)).to.equal(true);
  });

  it("has instances without data give up their cluster, says why they wait, and restores its backup", async () => {
    const backups = { directory: join(instances.root, "backups"), restore: true };
    const old = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups });
    await old.client.put("greeting", "hello");
    await old.close();
    const { stage } = JSON.parse(await readFile(join(instances.data(0), "auto", "instance.json"), "utf8"));
    for (const slot of [1, 2]) {
      const directory = await InstanceDirectory.open(instances.data(slot));
      await directory.writeRecord({ ...emptyRecord("shop", String(slot).repeat(32)), stage });
    }
    const started = instances.startAll([1, 2], { peers: instances.addresses(1, 2), expect: 1, backups });
    await untilTrue("it waits", () => instances.lines.some((line) => /^1 .*2 of 2 .*has no leader/.test(line)));

    const command = ["recover", "--endpoints", instances.address(1)];
    expect((await callCli(command)).stderr).to.match(/from the latest backup[^]*nothing was changed: use --yes/);
    // A damaged backup holds up the founding until the command has named it.
    const [best] = rankBackups(await readdir(backups.directory));
    if (best === undefined) return expect.fail("there is no backup");
    const damaged = formatBackupName(seriesOf("shop"), { ...best, index: best.index + 1 });
    await writeFile(join(backups.directory, damaged), "damaged");
    const onStderr = (text: string): void => {
      if (text.includes(`cannot restore ${damaged}`)) rmSync(join(backups.directory, damaged), { force: true });
    };
    const { code, stderr } = await callCli([...command, "--yes"], { onStderr });
    expect(code, stderr).to.equal(0);
    expect(stderr).to.include(`cannot restore ${damaged}`).and.not.include("status 503");
    expect(stderr).to.include(`given up the cluster ${stage.clusterId}`).and.include("has started from the backup");
    for (const { client } of await started) expect(await client.getText("greeting")).to.equal("hello");
  });

  it("continues from the best intact backup that is ahead of the log, and says so", async () => {
    const backups = { directory: join(instances.root, "backups"), restore: true };
    const [behind, ...others] = (await instances.startAll([0, 1, 2], { backups })) as [AutoInstance, AutoInstance];
    await behind.close();
    await others[0].client.put("later", "paid");
    await Promise.all(others.map((other) => other.close()));
    const [best] = rankBackups(await readdir(backups.directory));
    if (best === undefined) return expect.fail("there is no backup");
    // A damaged backup outranks it.
    const truncated = formatBackupName(seriesOf("shop"), { ...best, index: best.index + 1, final: null });
    const bytes = await readFile(join(backups.directory, best.name));
    await writeFile(join(backups.directory, truncated), bytes.subarray(0, -8));

    const started = instances.start(0, { backups });
    await until("the node has no leader", async () => {
      const status = await fetchJson(`http://${instances.address(0)}/cluster/instance`).catch(() => null);
      return (status?.["node"] as { logEnd?: object } | null | undefined)?.logEnd;
    });
    const dead = ["--dead", ...instances.addresses(1, 2)];
    const { code, stderr } = await callCli(["recover", "--endpoints", instances.address(0), "--yes", ...dead]);
    expect(code, stderr).to.equal(0);
    expect(stderr).to.include(`could not check the backup ${truncated}`);
    expect(stderr).to.include(`continues from the backup ${best.name}`);
    expect(await (await started).client.getText("later")).to.equal("paid");
    const { stage } = JSON.parse(await readFile(join(instances.data(0), "auto", "instance.json"), "utf8"));
    const { clusterId, term, index } = best;
    expect(stage.lineage.origin.parent).to.include({ clusterId, term, index });
    const work = join(instances.data(0), "auto");
    await until("the download is removed", async () => !(await readdir(work)).includes("restore") || undefined);
  });

  it("sets a node's files aside at the next start, if a crash followed the record that gave its cluster up", async () => {
    const alone = { peers: instances.addresses(0), expect: 1 } as const;
    const old = await instances.start(0, alone);
    await old.client.put("greeting", "hello");
    await old.close();
    const directory = await InstanceDirectory.open(instances.data(0));
    const forgot = (await directory.readClusterId()) ?? "";
    await directory.writeRecord({ ...emptyRecord("shop", "1".repeat(32)), forgot });

    const { client } = await instances.start(0, alone);
    expect(await client.getText("greeting")).to.equal(undefined);
    expect(await keepsOldFiles(0)).to.equal(true);
  });

  it("finishes a conversion that a crash interrupted, at the next start", async () => {
    const all = await instances.startAll([0, 1, 2]);
    await all[0]?.client.put("greeting", "hello");
    await all[0]?.client.getText("greeting");
    await Promise.all(all.map((instance) => instance.close()));
    const file = join(instances.data(0), "auto", "instance.json");
    const { id, round, stage, name } = JSON.parse(await readFile(file, "utf8"));
    const stop = { attempts: [{ id, round }], logEnd: { nodeId: "n1", term: 1, index: 1, voters: [] } };
    await writeFile(file, JSON.stringify({ name, id, round, stage: { ...stage, stop } }));
    const onRead = (): never => expect.fail("the crash");
    await failureOf(recover({ data: instances.data(0), nodeId: undefined, shouldProceed: async () => true, onRead }));

    const { client } = await instances.start(0);
    expect(instances.lines).to.include("0 warn finishing the recovery that was interrupted");
    expect(await client.getText("greeting")).to.equal("hello");
  });

  it("is undone if the files cannot be converted, and otherwise stops a responder, which follows", async () => {
    const slots = [0, 1, 2, 3, 4];
    const all = await instances.startAll(slots, { peers: instances.addresses(...slots), expect: 5, tickMs: 100 });
    await all[0]?.client.put("greeting", "hello");
    await Promise.all(all.slice(2).map((other) => other.close()));
    const logEndOf = (slot: number): Promise<{ term: number; index: number }> =>
      until("the node has no leader", async () => {
        const { node } = await fetchJson(`http://${instances.address(slot)}/cluster/instance`).catch(() => ({
          node: null,
        }));
        return (node as { logEnd?: { term: number; index: number } } | null)?.logEnd;
      });
    const [one, two] = [await logEndOf(0), await logEndOf(1)];
    const [target, responder] = (one.term - two.term || one.index - two.index) >= 0 ? [0, 1] : [1, 0];
    const command = [
      "recover",
      "--endpoints",
      instances.address(target),
      "--yes",
      "--dead",
      ...instances.addresses(2, 3, 4),
    ];

    const obstacle = join(instances.data(target), "recovery");
    await mkdir(join(obstacle, "backup.balsa", "in-the-way"), { recursive: true });
    expect((await callCli(command)).stderr).to.include("nothing was changed");
    expect(instances.lines.filter((line) => line.includes("has stopped voting, for"))).to.have.length(2);
    for (const slot of [0, 1]) {
      await logEndOf(slot);
      expect(await readFile(join(instances.data(slot), "auto", "instance.json"), "utf8")).not.to.include("stop");
    }

    const recovered = await callCli(command);
    expect(recovered.code, recovered.stderr).to.equal(0);
    await until("the responder has moved its files", async () => (await keepsOldFiles(responder)) || undefined);
    await untilTrue("it votes again", () => all[responder]?.role === "voter");
    expect(await all[responder]?.client.getText("greeting")).to.equal("hello");
    expect(await keepsOldFiles(responder)).to.equal(true);
  });
});
