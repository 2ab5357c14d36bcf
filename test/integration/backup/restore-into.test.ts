/**
 * @module
 * `balsa snapshot restore --into` beside the keys of a running app, with and without `--overwrite`.
 */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, beforeEach, describe, it } from "mocha";
import { resolveConflicts } from "../../../src/cli/backup/existing-keys.ts";
import { KeyLoader } from "../../../src/cli/import/key-loader.ts";
import { RepeatKeys, type RepeatProgress } from "../../../src/client/recipes/queue/repeats/records.ts";
import { type BalsaClient, type BalsaNode, startNode, textOf } from "../../../src/index.ts";
import { backupBytes, backupKey } from "../../support/backup-bytes.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import type { CliResult } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until } from "../../support/until.ts";

const large = "v".repeat(200_000);

const timeOf = (year: number): string => `${year}-01-01T00:00:00.000Z`;
const stateKey = (name: string): string => `balsa/schedule/${name}/state`;

function stateOf(since: number, last?: number): object {
  return { cron: "0 0 1 1 *", timezone: "UTC", since: timeOf(since), last: last === undefined ? null : timeOf(last) };
}

describe("a restore into a running cluster", () => {
  let directory: string;
  let file: string;
  let node: BalsaNode;
  let client: BalsaClient;

  before(async () => {
    directory = temporaryDirectory();
    file = join(directory, "backup");
    node = await startNode({});
    await node.ready();
    client = node.client;
  });

  beforeEach(() => client.deleteRange({ prefix: "" }));

  after(async () => {
    await node.close();
  });

  async function putAll(values: Readonly<Record<string, string | object>>): Promise<void> {
    const textOfValue = (value: string | object): string => (typeof value === "string" ? value : JSON.stringify(value));
    await Promise.all(Object.entries(values).map(([key, value]) => client.put(key, textOfValue(value))));
  }

  /** Saves a backup with these keys, and empties the cluster. */
  async function saveAndLose(values: Readonly<Record<string, string | object>>): Promise<void> {
    await putAll(values);
    rmSync(file, { force: true });
    expect(await callCli(["snapshot", "save", file, "--endpoints", node.httpUrl])).to.include({ code: 0 });
    await client.deleteRange({ prefix: "" });
  }

  function restore(...args: readonly string[]): Promise<CliResult> {
    return callCli(["snapshot", "restore", file, "--into", node.httpUrl, ...args]);
  }

  it("takes a cluster with a lock and a schedule for empty, and leaves the lock with its holder", async () => {
    const lost = await client.lock("mailer");
    await saveAndLose({ order: "paid" });
    await lost.release();
    const lock = await client.lock("mailer");
    const task = client.schedule("report", "0 0 1 1 *", () => undefined);
    try {
      await until("the schedule's state", () => client.getItem(stateKey("report")));
      const { code, stderr } = await restore();
      expect([code, stderr]).to.deep.equal([0, ""]);
      expect(await client.getText("order")).to.equal("paid");
      expect(await client.txn({ if: [lock.held] })).to.include({ succeeded: true });
    } finally {
      await Promise.all([task.stop(), lock.release()]);
    }
  });

  it("continues a key's own ttl, and gives any other leased key the whole TTL", async () => {
    const keys = ["own", "renewed"].map((key, at) => backupKey(key, "", { leaseId: at + 1 }));
    const lease = { ttlMs: 3_600_000, implicit: true };
    const leases = [
      { ...lease, leaseId: 1, remainingMs: 600_000 },
      { ...lease, leaseId: 2 },
    ];
    writeFileSync(file, backupBytes(keys, { keepsTtls: true, leases }), { mode: 0o600 });
    expect(await restore()).to.include({ code: 0 });
    const ttlOf = async (key: string) => (await client.leases.get((await client.getItem(key))?.lease ?? "")).ttlMs;
    expect([await ttlOf("own"), await ttlOf("renewed")]).to.deep.equal([600_000, 3_600_000]);
  });

  it("finds data behind a page of leased keys, and under a schedule's name", async () => {
    await saveAndLose({ order: "paid" });
    await Promise.all(Array.from({ length: 1001 }, (_, at) => client.put(`a/${at}`, "", { ttl: "1h" })));
    for (const key of ["z", "cron/settings", stateKey("report")]) {
      await client.put(key, "mine");
      const { code, stderr } = await restore();
      expect(code).to.equal(1);
      expect(stderr).to.include(`the cluster is not empty, as "${key}"`).and.include("--overwrite");
    }
    expect(await client.getItem("order")).to.equal(undefined);
  });

  for (const args of [[], ["--overwrite"]]) {
    const mode = args.length === 0 ? "by default" : "with --overwrite";

    it(`replaces no leased key ${mode}`, async () => {
      await saveAndLose({ leader: "old", large, order: "paid" });
      for (const key of ["leader", "large", "order/next"]) await client.put(key, "live", { ttl: "1h" });
      const leased = [await client.getItem("leader"), await client.getItem("large")];
      const { code, stdout, stderr } = await restore(...args);
      expect([code, String(stdout).split(" ")[0]]).to.deep.equal([0, "keys=1"]);
      expect(stderr).to.match(/keys left as they are.*: 2\n$/);
      expect([await client.getItem("leader"), await client.getItem("large")]).to.deep.equal(leased);
      expect(await client.getText("order")).to.equal("paid");
    });

    it(`keeps the later tick of each schedule ${mode}`, async () => {
      const cases: Readonly<Record<string, Record<"saved" | "live" | "merged", string | object>>> = {
        [stateKey("ran")]: { saved: stateOf(2001, 2002), live: stateOf(2003, 2004), merged: stateOf(2003, 2004) },
        [stateKey("new")]: { saved: stateOf(2001, 2002), live: stateOf(2003), merged: stateOf(2003, 2002) },
        [stateKey("behind")]: { saved: stateOf(2001, 2005), live: stateOf(2001, 2002), merged: stateOf(2001, 2005) },
        [stateKey("idle")]: { saved: stateOf(2005), live: stateOf(2001, 2002), merged: stateOf(2001, 2002) },
        [stateKey("damaged")]: { saved: "?", live: stateOf(2001, 2002), merged: stateOf(2001, 2002) },
        "cron/ran": { saved: timeOf(2001), live: timeOf(2002), merged: timeOf(2002) },
        "cron/behind": { saved: timeOf(2002), live: timeOf(2001), merged: timeOf(2002) },
      };
      const valuesOf = (column: "saved" | "live" | "merged"): Record<string, string | object> =>
        Object.fromEntries(Object.entries(cases).map(([key, row]) => [key, row[column]]));
      await saveAndLose(valuesOf("saved"));
      await putAll(valuesOf("live"));
      expect(await restore(...args)).to.include({ code: 0 });
      for (const [key, merged] of Object.entries(valuesOf("merged")))
        expect(await (typeof merged === "string" ? client.getText(key) : client.getJson(key)), key).to.deep.equal(
          merged,
        );
    });
  }

  describe("with repeats", () => {
    const keys = new RepeatKeys("balsa/queue/q/");
    const yearly = "0 0 1 1 *";

    /** As if a worker had last handled the tick of this year. */
    async function setLastTick(id: string, year: number): Promise<void> {
      const progress = await client.getJson<RepeatProgress>(keys.progress + id);
      const [last, due] = [Date.parse(timeOf(year)), Date.parse(timeOf(year + 1))];
      await client.delete(keys.entry(progress?.due ?? 0, id));
      await putAll({ [keys.progress + id]: { since: 0, last, due }, [keys.entry(due, id)]: "" });
    }

    async function stored(): Promise<Record<string, unknown[]>> {
      const found: Record<string, unknown[]> = {};
      for await (const { id, cron, value } of client.queue("q").repeats()) {
        const last = (await client.getJson<RepeatProgress>(keys.progress + id))?.last;
        const { expires } = (await client.getItem(keys.progress + id)) ?? {};
        found[id] = [cron, value, last && new Date(last).getUTCFullYear(), ...(expires ? [expires] : [])];
      }
      return found;
    }

    for (const args of [[], ["--overwrite"]]) {
      it(`keeps an existing one's definition, and the later tick, with [${args.join()}]`, async () => {
        const queue = client.queue("q");
        for (const id of ["ahead", "behind", "lost", "removed", "interrupted", "gone"]) {
          await queue.repeat(id, yearly, "saved");
          await setLastTick(id, 2010);
        }
        await queue.unrepeat("gone");
        await saveAndLose({});
        for (const [id, year] of Object.entries({ ahead: 2011, behind: 2009, removed: 2012, gone: 2001, new: 2001 })) {
          await queue.repeat(id, "0 0 2 1 *", "live");
          await setLastTick(id, year);
        }
        await queue.unrepeat("removed");
        await client.put(`${keys.values}interrupted`, '"of another backup"');
        const { code, stderr } = await restore(...args);
        expect(code, stderr).to.equal(0);
        expect(await stored()).to.deep.equal({
          ahead: ["0 0 2 1 *", "live", 2011],
          behind: ["0 0 2 1 *", "live", 2010],
          gone: ["0 0 2 1 *", "live", 2010],
          new: ["0 0 2 1 *", "live", 2001],
          interrupted: [yearly, "saved", 2010],
          lost: [yearly, "saved", 2010],
          removed: [yearly, "saved", 2012],
        });
      });
    }

    for (const command of ["restore", "import"]) {
      it(`wakes an idle worker once ${command} has stored them all`, async () => {
        const queue = client.queue<string>("q");
        await Promise.all(Array.from({ length: 60 }, (_, at) => queue.repeat(`r${at}`, yearly, `value ${at}`)));
        await setLastTick("r9", 2010);
        const exported = await callCli(["export", "--endpoints", node.httpUrl]);
        writeFileSync(`${file}.jsonl`, exported.stdout);
        await saveAndLose({});
        const seen: string[] = [];
        const worker = queue.work((value) => void seen.push(value));
        try {
          await until("the worker", async () => (await client.keysPage({ prefix: "balsa/queue/q/index/" })).items[0]);
          const importing = ["import", `${file}.jsonl`, "--endpoints", node.httpUrl];
          expect(await (command === "restore" ? restore() : callCli(importing))).to.include({ code: 0 });
          const [signal, rule] = [await client.getItem(keys.changed), await client.getItem(`${keys.rules}r9`)];
          expect(signal?.modRevision).to.be.above(Number(rule?.modRevision));
          expect(await until("the missed tick's item", () => seen[0])).to.equal("value 9");
        } finally {
          await worker.stop();
        }
      });
    }

    it("leaves them alone with --replace", async () => {
      await client.queue("q").repeat("saved", yearly, 1);
      await saveAndLose({ order: "paid" });
      await client.queue("q").repeat("live", yearly, 2);
      // It saves the present state in the working directory.
      const cwd = process.cwd();
      process.chdir(directory);
      expect(await restore("--replace", "--yes").finally(() => process.chdir(cwd))).to.include({ code: 0 });
      expect([await client.getText("order"), await stored()]).to.deep.equal(["paid", { live: [yearly, 2, undefined] }]);
    });
  });

  it("does not count a rate's window as data, and starts a new one", async () => {
    const queue = client.queue<number>("limited");
    const runOne = async (): Promise<void> => {
      const seen: number[] = [];
      const worker = queue.work((value) => void seen.push(value), { rate: { max: 1, per: "1h" } });
      try {
        await until("an item", () => seen[0]);
      } finally {
        await worker.stop();
      }
      expect(await client.getText("balsa/queue/limited/rate")).to.include('"taken":1');
    };
    await queue.addMany([{ value: 1 }, { value: 2 }]);
    await runOne();
    await saveAndLose({});
    await queue.add(3);
    await runOne();
    expect(await restore()).to.include({ code: 0, stderr: "" });
    await runOne();
  });

  for (const hasWindow of [true, false]) {
    it(`ends the window that a worker waits for, from a backup ${hasWindow ? "with" : "without"} one`, async () => {
      const queue = client.queue<string>("limited");
      // The repeat's keys conflict, which rejects the first transaction of the restore.
      const repeat = () => queue.repeat("r", "0 0 29 2 *", "tick");
      await Promise.all([queue.add("saved"), repeat()]);
      await saveAndLose(hasWindow ? { "balsa/queue/limited/rate": "an old window" } : {});
      await repeat();
      const seen: string[] = [];
      const worker = queue.work((value) => void seen.push(value), { rate: { max: 1, per: "1h" } });
      try {
        const id = await queue.add("live");
        await until("the first item's end", async () => (await queue.get(id)) === undefined || undefined);
        expect(await restore()).to.include({ code: 0 });
        expect(await until("the restored item", () => seen[1])).to.equal("saved");
      } finally {
        await worker.stop();
      }
    });
  }

  it("replaces data with --overwrite, and deletes none", async () => {
    const keys = Array.from({ length: 250 }, (_, at) => `k/${at}`);
    await saveAndLose({ ...Object.fromEntries(keys.map((key) => [key, "saved"])), large });
    await putAll({ ...Object.fromEntries(keys.slice(100).map((key) => [key, "live"])), large: "live", other: "live" });
    const { code, stdout } = await restore("--overwrite");
    expect([code, String(stdout).split(" ")[0]]).to.deep.equal([0, "keys=251"]);
    const { items } = await client.listPage({ prefix: "k/" });
    expect(items.map(({ value }) => textOf(value))).to.deep.equal(keys.map(() => "saved"));
    expect([await client.getText("large"), await client.getText("other")]).to.deep.equal([large, "live"]);
  });

  it("rejects --overwrite without --into", async () => {
    const { code, stderr } = await callCli([
      "snapshot",
      "restore",
      file,
      "--overwrite",
      "--id",
      "n1",
      "--data",
      directory,
    ]);
    expect(code).to.equal(2);
    expect(stderr).to.include("only with --into");
  });

  describe("while the app writes", () => {
    /** Loads the keys `a` and `b`. `meanwhile` runs between each read of existing keys and the write that follows. */
    async function load(overwrite: boolean, meanwhile: () => Promise<unknown>): Promise<KeyLoader> {
      const loader = new KeyLoader(client, async (puts) => {
        const resolved = await resolveConflicts(client, puts, { overwrite });
        await meanwhile();
        return resolved;
      });
      for (const key of ["a", "b"])
        await loader.add({ key: Buffer.from(key), value: Buffer.from("saved"), modRevision: 0 });
      await loader.flush();
      return loader;
    }

    it("does not replace a key that gets a lease", async () => {
      await client.put("a", "live");
      expect(await load(true, () => client.put("a", "leased", { ttl: "1h" }))).to.deep.include({
        loaded: 1,
        contended: [],
      });
      expect([await client.getText("a"), await client.getText("b")]).to.deep.equal(["leased", "saved"]);
    });

    it("gives up on a key that keeps changing, and loads the others", async () => {
      await client.put("a", "live");
      const { contended } = await load(true, () => client.put("a", "live"));
      expect(contended.map((key) => textOf(key))).to.deep.equal(["a"]);
      expect([await client.getText("a"), await client.getText("b")]).to.deep.equal(["live", "saved"]);
    });

    it("stops at new data without --overwrite", async () => {
      await client.put("a", "leased", { ttl: "1h" });
      expect(await failureOf(load(false, () => client.put("b", "live")))).to.include({ code: "PRECONDITION_FAILED" });
      expect(await client.getText("b")).to.equal("live");
    });
  });
});
