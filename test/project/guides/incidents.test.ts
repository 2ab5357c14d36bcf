/**
 * @module
 * Stages the incidents that the pages for operators show, and runs their commands.
 */

import { randomBytes } from "node:crypto";
import { copyFile, mkdir, readdir, realpath, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type NamedBackup, parseBackupName } from "../../../src/auto/decide/backup-name.ts";
import { startCluster } from "../../../src/index.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { expectToPrint, type ShellBlock, shellBlocksOf } from "../../support/docs/shell-blocks.ts";
import { skipOnWindows } from "../../support/host/platform.ts";
import { until } from "../../support/until.ts";

/** Replaces the page's addresses, paths and times with those of this run. Raft's counters may have any value. */
function localized({ commands, output }: ShellBlock, names: Readonly<Record<string, string>>): ShellBlock {
  const replace = (text: string): string =>
    Object.entries(names).reduce((result, [shown, actual]) => result.replaceAll(shown, actual), text);
  return { commands: replace(commands), output: replace(output).replaceAll(/(?<=(?:term|index)[= ])\d+/gi, "…") };
}

describe("the page on operation", () => {
  it("shows the status and health of a cluster with one voter down", async function () {
    skipOnWindows(this, "POSIX shell");
    // With long ticks, n1 stays the leader on a busy host.
    await using cluster = await startCluster({ tickMs: 300 });
    const urls = ["n1", "n2", "n3"].map((id) => cluster.node(id).httpUrl);
    await cluster.transfer("n1");
    await cluster.client.put("greeting", "hello");
    await cluster.node("n3").close();
    const status = async (): Promise<string> => (await fetch(`${urls[0]}/status`)).text();
    await until("the alarm", async () => (await status()).includes("voter-unreachable") || undefined, 60_000);

    const names = Object.fromEntries(urls.map((url, at) => [`10.0.0.${at + 1}:8091`, new URL(url).host]));
    const blocks = shellBlocksOf("docs/operate/operation.md");
    expect(blocks).to.have.length(2);
    for (const block of blocks) {
      await expectToPrint(localized(block, names), { cwd: process.cwd(), env: { BALSA_ENDPOINTS: urls.join() } });
    }
  }).timeout(120_000);
});

describe("the page on the backups of auto", () => {
  let instances: Instances;

  beforeEach(async () => {
    instances = await Instances.create(1);
  });

  afterEach(() => instances.close());

  function backupOf(revision: number): Promise<NamedBackup> {
    const pattern = new RegExp(`a backup of revision ${revision} was written to .* as (\\S+)`);
    const find = () => parseBackupName(pattern.exec(instances.lines.join("\n"))?.[1] ?? "") ?? undefined;
    return until(`a backup of revision ${revision}`, find, 60_000);
  }

  /** For a command of which the page shows only the last lines. There is no terminal to confirm it. */
  function lastLinesOf({ commands, output }: ShellBlock): ShellBlock {
    const confirmed = commands.includes("--yes") ? commands.trim() : `${commands.trim()} --yes`;
    return { commands: `${confirmed} > output 2>&1\ntail -n ${output.split("\n").length - 1} output`, output };
  }

  it("shows the restore after a bad deploy, and its undo", async function () {
    skipOnWindows(this, "POSIX shell");
    const cwd = await realpath(instances.root);
    const [directory, copy] = [join(cwd, "backups"), join(cwd, "copy")];
    const secret = `balsa-secret-${randomBytes(32).toString("hex")}`;
    await writeFile(join(cwd, "balsa.secret"), secret, { mode: 0o600 });
    const backups = { directory, restore: true, everyMs: 1_000, keep: 1_000 };
    const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, secret, backups });
    const orders = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`orders/${at}`, "paid"]));
    const before = await backupOf((await client.putAll(orders)).revision);
    await client.deleteRange({ prefix: "orders/" });
    const after = await backupOf((await client.put("orders/300", "paid")).revision);

    // The commands read a copy of the destination, which has only the two backups that the page lists.
    await mkdir(copy);
    const markers = (await readdir(directory)).filter((name) => /\.(?:origin|started)$/.test(name));
    for (const name of [before.name, after.name, ...markers]) await copyFile(join(directory, name), join(copy, name));

    const blocks = shellBlocksOf("docs/operate/backup.md");
    expect(blocks).to.have.length(3);
    // The undo is the command that the restore prints.
    const [, undo = ""] = /^To undo: +(.+)$/m.exec(blocks[2]?.output ?? "") ?? [];
    for (const [at, shown] of [
      ...blocks,
      { commands: undo, output: "written=1 deleted=300 skipped=0 left=0\n" },
    ].entries()) {
      const safetyBackup = (await readdir(cwd)).find((name) => name.startsWith("before-restore-"));
      const block = localized(shown, {
        "npx balsa": "balsa",
        "s3://acme-backups/shop": copy,
        "/srv/shop": cwd,
        "10.0.0.1:8091": instances.address(0),
        "2030-01-07T09:29:12.987Z": new Date(before.timeMs).toISOString(),
        "2030-01-07T09:30:00.000Z": new Date(before.timeMs + 1).toISOString(),
        "2030-01-07T09:40:15.551Z": new Date(after.timeMs).toISOString(),
        "before-restore-20300107T094518Z-6fb7221f.balsa": safetyBackup ?? "before-restore-….balsa",
      });
      await expectToPrint(at < 2 ? block : lastLinesOf(block), { cwd, env: {} });
    }
  }).timeout(120_000);
});
