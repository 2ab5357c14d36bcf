/**
 * @module
 * Undoing a bad deploy, against a real S3 server: three instances under load lose keys by mistake,
 * `balsa backups restore` brings them back, and the command that it prints undoes that.
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { S3Client } from "@aws-sdk/client-s3";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type S3Server, s3ServerProblem, s3VariablesOf, startS3Server } from "../../../scripts/stage/s3-server.ts";
import { s3Backups } from "../../../src/auto/backups/s3/index.ts";
import type { HistoryReport } from "../../../src/cli/backup/destination-report.ts";
import { type BalsaClient, textOf } from "../../../src/index.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { collect } from "../../support/streams.ts";
import { until, untilTrue } from "../../support/until.ts";

const orders = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`orders/${1000 + at}`, `paid ${at}`]));
const orderKeys = Object.keys(orders);

/** An app on three instances. Each adds items to a queue, works on them, renews a session, and watches the orders. */
class Load {
  /** The ids of the items, once for each run. */
  readonly runs: string[] = [];
  readonly added: string[] = [];
  /** For each instance, the changes of the orders. */
  readonly seen: string[][] = [];
  readonly #stopping = new AbortController();
  readonly #loops: Promise<unknown>[] = [];
  readonly #workers: { stop(): Promise<unknown> }[] = [];
  #isAdding = true;

  async addInstance(client: BalsaClient, slot: number): Promise<void> {
    const queue = client.queue<string>("mails");
    this.#workers.push(queue.work((id) => void this.runs.push(id), { concurrency: 4 }));
    const watch = client.watch({ prefix: "orders/" }, { signal: this.#stopping.signal });
    const seen: string[] = [];
    this.seen.push(seen);
    const follow = async (): Promise<void> => {
      for await (const { kind, key } of watch) seen.push(`${kind} ${textOf(key)}`);
    };
    const write = async (): Promise<void> => {
      for (let count = 0; ; count++) {
        if (!this.#isAdding) return;
        await queue.add(`${slot}-${count}`);
        this.added.push(`${slot}-${count}`);
        await client.put(`sessions/${slot}`, String(count), { expires: new Date(Date.now() + 3_600_000) });
        await client.put(`visits/${slot}/${count}`, "");
      }
    };
    follow().catch((cause: unknown) => seen.push(String(cause)));
    this.#loops.push(write());
    await watch.started;
  }

  /** Rejects if a write has failed. */
  async stopAdding(): Promise<void> {
    this.#isAdding = false;
    await Promise.all(this.#loops);
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.stopAdding(), ...this.#workers.map((worker) => worker.stop())]);
    this.#stopping.abort();
  }
}

describe("undoing a bad deploy with backups in S3", function () {
  this.timeout(180_000);
  const firstCwd = process.cwd();
  const load = new Load();
  let server: S3Server | undefined;
  let s3: S3Client | undefined;
  let instances: Instances | undefined;
  let env: Record<string, string>;
  let clients: BalsaClient[];

  before(async function () {
    const problem = await s3ServerProblem();
    if (problem !== undefined) {
      process.stdout.write(`    skipped: ${problem}\n`);
      this.skip();
    }
    server = await startS3Server();
    s3 = new S3Client(server.config);
    env = { ...s3VariablesOf(server.config), BALSA_AUTO: "shop", BALSA_BACKUP_DIR: `s3://${server.bucket}/shop` };
    instances = await Instances.create(3);
    mkdirSync(join(instances.root, "operator"));
    process.chdir(join(instances.root, "operator"));
    const store = s3Backups(s3, { bucket: server.bucket, prefix: "shop" });
    const backups = { store, restore: true, everyMs: 2_000, keep: 1_000 };
    clients = (await instances.startAll([0, 1, 2], { backups, tickMs: 100 })).map(({ client }) => client);
  });

  after(async () => {
    process.chdir(firstCwd);
    await load.close();
    await instances?.close();
    s3?.destroy();
    await server?.close();
  });

  async function balsa(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await runCli(args, { env });
    expect(code, `${args.join(" ")}\n${String(stdout)}${stderr}`).to.equal(0);
    return String(stdout);
  }

  /** Waits for a backup that includes the revision. */
  async function backedUp(revision: number): Promise<void> {
    const revisionOf = (line: string): number => Number(/a backup of revision (\d+)/.exec(line)?.[1]);
    await untilTrue("a backup", () => instances?.lines.some((line) => revisionOf(line) >= revision) === true, 60_000);
  }

  it("restores the keys of an earlier time and undoes that, while watchers follow and no item runs again", async () => {
    const [client = expect.fail()] = clients;
    const valuesOf = async (prefix: string): Promise<Record<string, string>> =>
      Object.fromEntries(
        (await collect(client.list({ prefix }))).map(({ key, value }) => [textOf(key), textOf(value)]),
      );
    await Promise.all(clients.map((each, slot) => load.addInstance(each, slot)));
    // These items wait in the backup, and have finished by the time of the restore.
    const held = client.queue<string>("invoices");
    for (const id of ["a", "b", "c"]) await held.add(id);
    await client.put("sessions/ada", "in", { expires: new Date(Date.now() + 3_600_000) });
    await backedUp((await client.putAll(orders)).revision);
    const at = new Date().toISOString();
    const invoices: string[] = [];
    const worker = held.work((id) => void invoices.push(id));
    await untilTrue("the invoices", () => invoices.length === 3);
    // A backup that has started just before `at` must not see the mistake.
    await backedUp((await client.delete("sessions/ada")).revision);

    await client.deleteRange({ prefix: "orders/" });
    await backedUp((await client.put("orders/broken", "by the deploy")).revision);
    const visits = Object.keys(await valuesOf("visits/"));
    const output = await balsa("backups", "restore", "--at", at, "--into", instances?.address(1) ?? "", "--yes");
    expect(output).to.match(/^orders\/ +300 +0 +1$/m);
    expect(await valuesOf("orders/")).to.eql(orders);
    expect(await client.get("sessions/ada")).to.equal(undefined);
    expect(await valuesOf("visits/")).to.not.include.all.keys(visits);

    const [, ...undo] = /^To undo: +(.*)$/m.exec(output)?.[1]?.split(" ") ?? [];
    await balsa(...undo);
    expect(await valuesOf("orders/")).to.eql({ "orders/broken": "by the deploy" });
    expect(await valuesOf("visits/")).to.include.all.keys(visits);

    await load.stopAdding();
    await until(
      "empty queues",
      async () => {
        const counts = await Promise.all([held.counts(), client.queue("mails").counts()]);
        return counts.every(({ waiting, running }) => waiting + running === 0) || undefined;
      },
      60_000,
    );
    await worker.stop();
    expect([load.runs.toSorted(), invoices]).to.eql([load.added.toSorted(), ["a", "b", "c"]]);
    const [puts, deletes] = [orderKeys.map((key) => `put ${key}`), orderKeys.map((key) => `delete ${key}`)];
    const mistake = [...deletes, "put orders/broken"];
    const changes = [...puts, ...mistake, ...puts, "delete orders/broken", ...mistake];
    await untilTrue("all changes", () => load.seen.every((seen) => seen.length >= changes.length));
    expect(load.seen).to.eql([changes, changes, changes]);
  });

  it("verifies, inspects and restores the backups by their URLs", async () => {
    await backedUp(0);
    expect(await balsa("backups", "verify", "--all")).to.match(/^(\S+ is=sound .*\n)+$/);
    const { restores } = JSON.parse(await balsa("backups", "list", "--json")) as HistoryReport;
    const url = `${env["BALSA_BACKUP_DIR"]}/${restores}`;
    const [keys = expect.fail()] = / keys=\d+ /.exec(await balsa("snapshot", "inspect", url)) ?? [];
    expect(await balsa("snapshot", "restore", url, "--id", "n1", "--data", "n1")).to.include(keys);
    for (const [wrong, code, message] of [
      [`${url}x`, 1, /^balsa: cannot read s3:.* 404 NoSuchKey.*\n$/],
      ["s3://backups/shop/", 2, /has to be s3:\/\/bucket\/prefix\/FILE/],
      ["s3://backups", 2, /has to be s3:\/\/bucket\/prefix\/FILE/],
      ["s3://key:hunter2@backups/a", 2, /^(?!.*hunter2).*without credentials/],
    ] as const) {
      const result = await runCli(["snapshot", "inspect", wrong], { env });
      expect([result.code, message.test(result.stderr)], result.stderr).to.eql([code, true]);
    }
  });
});
