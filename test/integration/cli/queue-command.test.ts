/**
 * @module
 * `balsa queue` on a real node: what it prints and changes, and its exit codes. Each test has its own queue.
 */

import { once } from "node:events";
import { hostname } from "node:os";
import { expect } from "chai";
import { after, afterEach, before, describe, it } from "mocha";
import type { Queue, Task } from "../../../src/client/index.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { collect } from "../../support/streams.ts";
import { until } from "../../support/until.ts";

interface Result {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

let node: BalsaNode;
const workers: Task[] = [];

async function runWith(options: Parameters<typeof callCli>[1], ...args: string[]): Promise<Result> {
  const env = { BALSA_ENDPOINTS: node.httpUrl, NO_COLOR: "1", ...options?.env };
  const { code, stdout, stderr } = await callCli(["queue", ...args], { ...options, env });
  return { code, out: String(stdout), err: stderr };
}

const run = (...args: string[]): Promise<Result> => runWith({}, ...args);
const success = (out: string): Result => ({ code: 0, out, err: "" });
const linesOf = ({ out }: Result): string[] => out.split("\n").slice(0, -1);

async function jsonOf(...args: string[]): Promise<Record<string, unknown>[]> {
  return linesOf(await run(...args, "--json")).map((line) => JSON.parse(line) as Record<string, unknown>);
}

/** A paused queue with the items `bad/1`, `bad/2` and `worse` dead, `slow` running, `next` waiting and `good` done. */
async function queueInEveryState(name: string): Promise<Queue<string>> {
  const queue = node.client.queue<string>(name);
  await queue.addMany(["bad/1", "bad/2", "worse", "good", "slow"].map((id) => ({ id, value: id })));
  await workUntilSlow(queue);
  await queue.pause();
  await queue.add("next", { id: "next", priority: 5 });
  return queue;
}

/** The item `good` succeeds, `slow` keeps running, and all others die. */
async function workUntilSlow(queue: Queue<string>): Promise<void> {
  const worker = queue.work(
    async (value, { signal }) => {
      if (value === "slow") await once(signal, "abort");
      else if (value !== "good") throw new Error("no route");
    },
    { attempts: 1, keep: "1h", onError: () => undefined },
  );
  workers.push(worker);
  await until("the last item to run", async () =>
    (await collect(queue.list("running"))).find(({ value }) => value === "slow"),
  );
}

describe("balsa queue", () => {
  before(async () => {
    node = await startNode({ tokens: "accepted" });
    await node.ready();
  });
  afterEach(() => Promise.all(workers.splice(0).map((worker) => worker.stop())));
  after(() => node.close());

  it("lists and shows queues and items in every state", async () => {
    await queueInEveryState("all");
    const counts = "waiting=1 running=1 dead=3 done=1 workers=1 paused=true";
    expect((await run("ls", "--prefix", "all")).out).to.match(new RegExp(`^all ${counts} oldestWait=\\d+s\n$`));
    expect(linesOf(await run("show", "all")).slice(0, -1)).to.deep.equal(["queue=all", ...counts.split(" ")]);
    expect((await jsonOf("ls", "--prefix", "all"))[0]?.["oldestWaitMs"]).to.be.above(0);
    expect(linesOf(await run("ls", "all")).map((line) => line.replace(/expires=\S+Z/, "expires"))).to.deep.equal([
      ...["bad/1", "bad/2", "worse"].map((id) => `${id} state=dead error="no route" value="${id}"`),
      `slow state=running attempts=1 host=${hostname()} pid=${process.pid} value="slow"`,
      'next state=waiting priority=5 value="next"',
      'good state=done expires value="good"',
    ]);
    const worse = { id: "worse", state: "dead", error: "no route", value: "worse" };
    expect(await jsonOf("ls", "all", "--state", "dead", "--prefix", "w")).to.deep.equal([worse]);
    const [shown] = await jsonOf("show", "all", "worse");
    const stack = String(shown?.["stack"]);
    expect(shown).to.deep.equal({ ...worse, attempts: 1, stack });
    expect(stack).to.match(/^Error: no route\n +at .*queue-command\.test/);
    expect(linesOf(await run("show", "all", "worse")).at(-1)).to.equal(`stack=${stack.replaceAll("\n", "\\n")}`);
    expect((await runWith({ isTerminal: true }, "show", "all", "worse")).out).to.include(`\n\n${stack}\n`);
    const missing = { code: 1, out: "", err: 'balsa: the item "x" does not exist\n' };
    expect(await run("show", "all", "x")).to.deep.equal(missing);
  });

  it("lists the change of a running item as waiting, with its own value", async () => {
    const queue = await queueInEveryState("replaced");
    await queue.add("newer", { id: "slow", replace: true, at: new Date("2100-01-01"), priority: 2 });
    expect(linesOf(await run("ls", "replaced", "--prefix", "slow"))).to.deep.equal([
      `slow state=running attempts=1 host=${hostname()} pid=${process.pid} value="slow"`,
      'slow state=waiting priority=2 due=2100-01-01T00:00:00.000Z change=true value="newer"',
    ]);
    expect((await jsonOf("ls", "--prefix", "replaced"))[0]).to.include(await queue.counts());
  });

  it("adds items with an ordering key, and shows it in every state", async () => {
    const orderingKey = 'tenant "ü"\n';
    const ids = ["bad", "good", "slow", "next"];
    for (const id of ids) await run("add", "lines", `"${id}"`, "--id", id, "--ordering-key", orderingKey);
    await workUntilSlow(node.client.queue<string>("lines"));
    expect((await jsonOf("ls", "lines")).map((item) => [item["state"], item["orderingKey"]])).to.deep.equal(
      ["dead", "running", "waiting", "done"].map((state) => [state, orderingKey]),
    );
    await run("add", "lines", "1", "--id", "other", "--ordering-key", "other");
    const idsOf = async (key: string) =>
      (await jsonOf("ls", "lines", "--ordering-key", key, "--limit", "1")).map((item) => item["id"]);
    expect([await idsOf(orderingKey), await idsOf("other")]).to.deep.equal([
      ["bad", "slow", "next", "good"],
      ["other"],
    ]);
    expect(await run("ls", "--ordering-key", "other")).to.include({ code: 2, out: "" });
    await run("remove", "lines", "other");
    const pair = `orderingKey=${JSON.stringify(orderingKey)}`;
    expect(await run("ls", "lines", "--state", "waiting")).to.deep.equal(
      success(`next state=waiting ${pair} behind=true value="next"\n`),
    );
    for (const id of ids) expect(linesOf(await run("show", "lines", id))).to.include(pair);
    for (const rest of [[""], ["a", "--delay", "1s"], ["a", "--priority", "1"]])
      expect(await run("add", "lines", "1", "--ordering-key", ...rest)).to.include({ code: 2, out: "" });
    expect((await run("add", "lines", "1", "--ordering-key", "k".repeat(257))).err).to.include("up to 256 bytes");
  });

  it("adds items to a group, shows it in every state, and lists one group", async () => {
    const group = 'tenant "ü"\n';
    const add = (id: string, to: string) =>
      run("add", "groups", `"${id}"`, "--id", id, "--group", to, "--group-concurrency", "1");
    for (const id of ["bad", "good", "slow", "next"]) expect(await add(id, group)).to.deep.equal(success(`${id}\n`));
    await workUntilSlow(node.client.queue<string>("groups"));
    await run("pause", "groups");
    await add("other", "other");
    expect(
      (await jsonOf("ls", "groups", "--group", group)).map((item) => [item["state"], item["group"]]),
    ).to.deep.equal(["dead", "running", "waiting", "done"].map((state) => [state, group]));
    const pair = `group=${JSON.stringify(group)}`;
    expect(linesOf(await run("ls", "groups", "--state", "waiting"))).to.deep.equal([
      'other state=waiting group="other" value="other"',
      `next state=waiting ${pair} behind=true value="next"`,
    ]);
    expect(linesOf(await run("ls", "groups", "--group", "other"))).to.have.length(1);
    expect(linesOf(await run("show", "groups", "good"))).to.include(pair);
  });

  it("sets and removes a group's rate", async () => {
    const flags = ["--group", "a", "--group-concurrency", "2", "--group-rate-max", "5", "--group-rate-per", "1m"];
    expect(await run("add", "rates", "1", "--id", "a", ...flags)).to.deep.equal(success("a\n"));
    expect(await node.client.getJson("balsa/queue/rates/group/YQ")).to.include({ rateMax: 5, ratePerMs: 60_000 });
    await run("add", "rates", "2", ...flags.slice(0, 4), "--group-rate", "null");
    expect(await node.client.queue("rates").group("a")).to.deep.equal({ concurrency: 2, isPaused: false });
  });

  it("pauses a group and a queue for a time, and shows that everywhere", async () => {
    const group = { id: "acme", concurrency: 1 };
    await node.client.queue("calls").addMany(["a", "b"].map((id) => ({ id, value: 1, group })));
    const reasonOf = async (id: string): Promise<unknown> => (await jsonOf("show", "calls", id))[0]?.["heldBackBy"];
    expect(await reasonOf("b")).to.equal("Group's places (1 of 1 taken), No worker");
    expect(await run("pause", "calls", "--group", "acme")).to.deep.equal(success("OK\n"));
    await workUntilParked();
    await run("pause", "calls", "--group", "other", "--for", "1h");
    await run("pause", "calls", "--for", "2h");
    expect(await reasonOf("a")).to.match(/^Group's pause, Pause \(ends in (2 h|1 h 59 min)\)$/);
    expect((await jsonOf("show", "calls", "a"))[0]).not.to.have.property("at");
    expect((await run("pauses", "calls")).out).to.match(/^acme until=-\nother until=\d\S+Z\n$/);
    expect(linesOf(await run("pauses", "calls", "--limit", "20000"))).to.have.length(2);
    expect(await run("pauses", "calls", "--limit", "1")).to.deep.equal({
      ...success("acme until=-\n"),
      err: "balsa: there are more paused groups than these 1; a higher --limit lists them\n",
    });
    expect((await run("ls", "--prefix", "calls")).out).to.match(/ heldBack=2 pausedGroups=2 pausedUntil=\d\S+Z\n$/);
    expect(linesOf(await run("ls", "calls"))[0]).to.equal('a state=waiting group="acme" groupPaused=true value=1');
    await run("resume", "calls", "--group", "acme");
    expect((await jsonOf("show", "calls"))[0]).to.include({ paused: true, pausedGroups: 1 });

    async function workUntilParked(): Promise<void> {
      workers.push(node.client.queue("calls").work(() => undefined));
      await until("a parked item", async () => (await node.client.queue("calls").get("a"))?.at);
    }
  });

  it("shows and changes the limits of a group, unless it is idle", async () => {
    await node.client.queue("plans").add(1, { group: { id: "acme", concurrency: 1 } });
    const limits = ["--concurrency", "3", "--rate-max", "5", "--rate-per", "1m"];
    expect(await run("group", "plans", "acme", ...limits)).to.deep.equal(
      success("group=acme\nconcurrency=3\nrateMax=5\nratePer=1m\npaused=false\n"),
    );
    await run("group", "plans", "acme", "--concurrency", "2", "--rate", "null");
    expect(await jsonOf("group", "plans", "acme")).to.deep.equal([{ group: "acme", concurrency: 2, paused: false }]);
    for (const flags of [[], limits])
      expect(await run("group", "plans", "idle", ...flags)).to.include({ code: 1, out: "" });
    expect(await run("group", "plans", "acme", "--rate", "null")).to.include({ code: 2, out: "" });
  });

  it("names what holds an item back", async () => {
    const queue = node.client.queue<string>("reasons");
    const group = { id: "narrow", concurrency: 1 };
    const rated = { id: "rated", concurrency: 5, rate: { max: 1, per: "1h" } };
    const options = {
      delayed: { delay: "1h" },
      failing: {},
      postponing: {},
      ...{ front: { orderingKey: "k" }, next: { orderingKey: "k" }, last: { orderingKey: "k" } },
      ...{ placed: { group }, unplaced: { group }, early: { group: rated }, late: { group: rated } },
    };
    await queue.addMany(Object.entries(options).map(([id, own]) => ({ id, value: id, ...own })));
    const stopped = Promise.withResolvers<void>();
    const worker = queue.work(
      async (value, job) => {
        if (value === "failing") throw new Error("no route");
        await (value === "postponing" ? job.postpone("1h") : stopped.promise);
      },
      { concurrency: 9, backoff: "1h", onError: () => undefined },
    );
    workers.push(worker);
    const reasonOf = async (id: string): Promise<unknown> => (await jsonOf("show", "reasons", id))[0]?.["heldBackBy"];
    try {
      await until(
        "the first attempts",
        async () =>
          (await queue.get("postponing"))?.at && (await queue.get("failing"))?.at && (await queue.get("late"))?.at,
      );
      expect(await Promise.all(["delayed", "failing", "postponing", "last", "placed"].map(reasonOf))).to.deep.equal([
        "Delay",
        "Backoff",
        "Postponed once",
        "Its line",
        undefined,
      ]);
      expect(await reasonOf("late")).to.match(/^Group's rate \(1 per 1 h, next in .+\)$/);
      expect((await run("ls", "reasons", "--prefix", "post")).out).to.include(" postponements=1 ");
      for (const [cancelled, next] of [
        ["front", "next"],
        ["placed", "unplaced"],
      ] as const) {
        await queue.cancel(cancelled);
        expect(await reasonOf(next), next).to.equal("A cancelled job that is still stopping");
      }
    } finally {
      stopped.resolve();
    }
  });

  it("adds an id only once with --unique-for, even if its item is gone", async () => {
    const add = () => run("add", "unique", "1", "--id", "x", "--unique-for", "1h");
    expect(await add()).to.deep.equal(success("x\n"));
    await run("remove", "unique", "x");
    const repeated = await add();
    expect(repeated).to.include({ code: 1, out: "" });
    expect(repeated.err).to.include("an earlier --unique-for");
  });

  it("lists batches with their counts", async () => {
    const queue = node.client.queue<string>("batched");
    await queue.addBatch("empty", []);
    await queue.addBatch(
      "import/1",
      ["good", "bad", "slow"].map((value) => ({ value })),
    );
    await workUntilSlow(queue);
    const [listed, ...others] = await jsonOf("batches", "batched", "--unfinished");
    const created = new Date(String(listed?.["created"])).toJSON();
    expect([listed, others]).to.deep.equal([{ id: "import/1", ...(await queue.batch("import/1")), created }, []]);
    expect(await run("batches", "batched", "--prefix", "i")).to.deep.equal(
      success(`import/1 total=3 added=3 done=1 dead=1 removed=0 finished=false created=${created}\n`),
    );
    const [head, , row] = linesOf(await run("batches", "batched", "--prefix", "e", "-o", "table"));
    expect([head, row].map((line) => line?.split(/ +/).slice(0, 7).join(" "))).to.deep.equal([
      "id total added done dead removed finished",
      "empty 0 0 0 0 0 true",
    ]);
    expect((await run("batches", "batched", "--limit", "1")).err).to.include("more batches than these 1");
    expect((await run("ls", "--prefix", "batched")).out).to.match(/ batches=2\n$/);
  });

  it("lists, retries and cancels the items of one batch", async () => {
    const queue = node.client.queue<string>("own");
    await queue.add("bad", { id: "other" });
    await queue.addBatch(
      "may",
      ["good", "bad", "slow", "next"].map((value) => ({ value })),
    );
    await workUntilSlow(queue);
    const listed = await jsonOf("ls", "own", "--batch", "may");
    expect(listed.map(({ state, batchId, value }) => [state, batchId, value])).to.deep.equal([
      ["dead", "may", "bad"],
      ["running", "may", "slow"],
      ["waiting", "may", "next"],
    ]);
    const response = await fetch(`${node.httpUrl}/queue/own/items?id=${String(listed[0]?.["id"])}`);
    expect(await response.json()).to.include({ state: "dead", batchId: "may" });
    expect(await run("retry", "own", "--batch", "may")).to.deep.equal(success("1\n"));
    expect(await run("cancel", "own", "--batch", "may")).to.deep.equal(success("3\n"));
    expect(await queue.counts()).to.deep.equal({ waiting: 0, running: 0, dead: 1 });
    expect((await run("batches", "own")).out).to.match(/ dead=1 .* cancelled=true deadNow=0\n$/);
    expect(await run("cancel", "own", "--batch", "june")).to.include({ code: 1, out: "" });
    for (const args of [
      ["cancel", "own"],
      ["cancel", "own", "other", "--batch", "may"],
      ["retry", "own", "--batch", ""],
      ["ls", "own", "--batch", "may", "--state", "done"],
    ])
      expect(await run(...args)).to.include({ code: 2, out: "" });
  });

  it("retries the dead items of one group", async () => {
    const queue = node.client.queue<string>("tenants");
    for (const id of ["acme", "globex"]) await queue.add("bad", { id, group: { id, concurrency: 1 } });
    await queue.add("slow");
    await workUntilSlow(queue);
    expect(await run("retry", "tenants", "--all", "--group", "acme")).to.deep.equal(success("1\n"));
    expect((await collect(queue.dead())).map(({ id }) => id)).to.deep.equal(["globex"]);
    expect(await run("retry", "tenants", "--group", "globex")).to.deep.equal(success("1\n"));
  });

  for (const filter of [[], ["--ordering-key", "a"]]) {
    it(`lists each item of a line once while a script removes them, with [${filter.join(" ")}]`, async () => {
      const name = `drained-${filter.length}`;
      const queue = node.client.queue(name);
      await queue.add(0, { id: "front", orderingKey: "a" });
      // The first page ends among these, after the position of a new front, and before the rest of the line.
      await queue.addMany(Array.from({ length: 130 }, (_, value) => ({ value, delay: "1h" as const })));
      await queue.addMany(["second", "third"].map((id) => ({ id, value: 0, orderingKey: "a" })));
      const removed: string[] = [];
      const onStdout = async (line: string): Promise<void> => {
        const { id, orderingKey } = JSON.parse(line) as { id: string; orderingKey?: string };
        if (orderingKey !== undefined && removed.push(id) > 0) await queue.remove(id);
      };
      await runWith({ onStdout }, "ls", name, "--json", "--limit", "200", ...filter);
      expect(removed).to.deep.equal(["front", "second", "third"]);
    });
  }

  it("retries and removes what it can, and names each item that it skips", async () => {
    const queue = await queueInEveryState("change");
    expect(await run("retry", "change", "--all", "--prefix", "bad/")).to.deep.equal(success("2\n"));
    expect(await run("retry", "change", "slow", "worse", "worse")).to.deep.equal({
      code: 1,
      out: "1\n",
      err: 'balsa: the item "slow" was not retried: it is running, not dead\n',
    });
    expect(await queue.counts()).to.deep.equal({ waiting: 4, running: 1, dead: 0 });
    expect(await run("remove", "change", "slow", "x", "good", "next", "--json")).to.deep.equal({
      code: 1,
      out: '{"queue":"change","removed":2}\n',
      err: 'balsa: the item "slow" was not removed: it is running; balsa queue cancel ends it\nbalsa: the item "x" was not removed: it does not exist\n',
    });
    expect(await queue.get("good")).to.equal(undefined);
    expect(await queue.counts()).to.deep.equal({ waiting: 3, running: 1, dead: 0 });
  });

  it("ends a backoff or a delay with --now", async () => {
    const queue = node.client.queue("backoff");
    await queue.addMany([
      { value: 1, id: "failed" },
      { value: 2, id: "planned", delay: "1h" },
    ]);
    const worker = queue.work(() => Promise.reject(new Error("down")), { backoff: "1h", onError: () => undefined });
    workers.push(worker);
    await until("a failure", async () => (await queue.get("failed"))?.error);
    await worker.stop();
    expect((await run("retry", "backoff", "failed")).err).to.include("--now ends its backoff");
    await queue.add(3, { id: "due" });
    expect(await run("retry", "backoff", "planned", "due", "failed", "--now")).to.deep.equal({
      code: 1,
      out: "2\n",
      err: 'balsa: the item "due" was not retried: it has no delay or backoff\n',
    });
    expect(await queue.count("delayed")).to.equal(0);
  });

  it("cancels items in any state, and clears a state", async () => {
    const queue = await queueInEveryState("emptied");
    expect(await run("cancel", "emptied", "slow", "x", "worse")).to.deep.equal({
      code: 1,
      out: "2\n",
      err: 'balsa: the item "x" was not cancelled: it does not exist\n',
    });
    expect(await run("clear", "emptied", "running")).to.include({ code: 2 });
    expect(await run("clear", "emptied", "dead")).to.deep.equal(success("2\n"));
    expect(await jsonOf("clear", "emptied", "done", "--yes")).to.deep.equal([{ queue: "emptied", removed: 1 }]);
    expect(await queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 0 });
  });

  it("adds items with their options, fails for an id that is taken, and pauses", async () => {
    const start = Date.now();
    expect(await run("add", "new", '{"a":1}', "--id", "x", "--delay", "1h", "--priority", "-5")).to.deep.equal(
      success("x\n"),
    );
    const taken = await run("add", "new", "2", "--id", "x");
    expect(taken).to.include({ code: 1, out: "" });
    expect(taken.err).to.include('nothing was added: the item "x" exists already');
    const [item] = await jsonOf("ls", "new");
    expect(item).to.deep.include({ id: "x", priority: -5, value: { a: 1 } });
    expect(Date.parse(String(item?.["due"]))).to.be.at.least(start + 3_600_000);

    const stdin = Buffer.from('\ufeff["12345678901234567890"]\r\n');
    const { stdout } = await runCli(["queue", "add", "new", "-"], { env: { BALSA_ENDPOINTS: node.httpUrl }, stdin });
    expect((await node.client.queue("new").get(String(stdout).trim()))?.value).to.deep.equal(["12345678901234567890"]);

    for (const command of ["pause", "resume"]) {
      expect(await run(command, "new")).to.deep.equal(success("OK\n"));
      expect((await jsonOf("show", "new"))[0]).to.include({ paused: command === "pause" });
    }
  });

  it("fails for an unknown queue, suggests a similar name, and creates nothing", async () => {
    await node.client.queue("invoices").add(1);
    const err =
      'balsa: the queue "invoice" does not exist: it has no items and no workers\nbalsa: did you mean "invoices"?\n';
    for (const [command = "", ...rest] of [
      ["ls"],
      ["show"],
      ["retry", "--all"],
      ["remove", "x"],
      ["pause"],
      ["resume"],
    ])
      expect(await run(command, "invoice", ...rest), command).to.deep.equal({ code: 1, out: "", err });
  });

  it("rejects wrong usage with exit code 2", async () => {
    const rejections: Readonly<Record<string, readonly string[]>> = {
      "a string needs double quotes": ["add", "q", "hello"],
      "the value is empty": ["add", "q", ""],
      "12345678901234567890 is too large": ["add", "q", '{"id":12345678901234567890}'],
      "1e999 is too large": ["add", "q", "[1e999]"],
      "A priority is an integer": ["add", "q", "1", "--priority", "101"],
      "A time needs a unit": ["add", "q", "1", "--delay", "5"],
      "the id is empty": ["show", "q", ""],
      "the name of the queue is empty": ["ls", ""],
      "--state needs a queue": ["ls", "--state", "dead"],
      "--group needs a queue": ["ls", "--group", "g"],
      "the group is empty": ["add", "q", "1", "--group", "", "--group-concurrency", "1"],
      "--group needs --group-concurrency": ["add", "q", "1", "--group", "g"],
      "--group-rate-per need each other": ["add", "q", "1", "--group-rate-max", "1"],
      "--group-rate needs --group": ["add", "q", "1", "--group-rate", "null"],
      "--group-rate-max needs --group": ["add", "q", "1", "--group-rate-max", "1", "--group-rate-per", "1s"],
      "maximum is an integer from 1": ["add", "q", "1", "--group-rate-max", "0"],
      "--group-concurrency needs --group": ["add", "q", "1", "--group-concurrency", "1"],
      "concurrency is an integer from 1 to 100": ["add", "q", "1", "--group", "g", "--group-concurrency", "101"],
      "cannot be used with option '--priority": ["add", "q", "1", "--group", "g", "--priority", "1"],
      "--unique-for needs --id": ["add", "q", "1", "--unique-for", "1h"],
      "A delayed item is waiting": ["ls", "q", "--state", "delayed"],
      "--group cannot be used with ids": ["retry", "q", "x", "--group", "g"],
      "say what to retry": ["retry", "q"],
      "--all cannot be used with ids": ["retry", "q", "x", "--all"],
      "--now needs the ids of items": ["retry", "q", "--now", "--all"],
      "--prefix can only be used with --all": ["retry", "q", "x", "--prefix", "y"],
      "here that is balsa queue ls": ["list"],
    };
    for (const [message, args] of Object.entries(rejections)) {
      const { code, err } = await run(...args);
      expect(err).to.include(message);
      expect(code, message).to.equal(2);
    }
  });

  it("lists and removes repeats, also of a queue that has nothing else", async () => {
    const queue = node.client.queue("repeating");
    const large = "v".repeat(20_000);
    await queue.repeat("a", "0 0 1 1 *", { to: "all" }, { timezone: "+01:00", priority: 3 });
    await queue.repeat("b/large", "0 0 1 1 *", large);
    await node.client.put("balsa/queue/repeating/repeat/rule/c", "damaged");
    const [a, b] = await jsonOf("repeats", "repeating");
    const next = String(a?.["next"]);
    const value = { to: "all" };
    expect(a).to.deep.equal({ id: "a", cron: "0 0 1 1 *", timezone: "+01:00", priority: 3, last: null, next, value });
    expect([next.slice(4), b?.["value"] === large]).to.deep.equal(["-12-31T23:00:00.000Z", true]);
    expect(linesOf(await run("repeats", "repeating"))).to.deep.equal([
      `a cron="0 0 1 1 *" timezone=+01:00 last=- next=${next} value={"to":"all"}`,
      `b/large cron="0 0 1 1 *" timezone=UTC last=- next=${String(b?.["next"])} value=…`,
      "c cron=invalid timezone=- last=- next=- value=-",
    ]);
    expect(linesOf(await run("repeats", "repeating", "--prefix", "b"))).to.have.length(1);
    expect((await run("repeats", "repeating", "--limit", "2")).err).to.include("more repeats than these 2");
    for (const state of ["waiting", "dead", "done"]) await run("clear", "repeating", state);
    expect((await run("ls", "--prefix", "repeating")).out).to.match(/^repeating waiting=0 .* repeats=3\n$/);
    expect((await jsonOf("show", "repeating"))[0]).to.include({ repeats: 3 });

    const { token } = await node.client.tokens.create("repeats", { read: ["balsa/queue/repeating/"] });
    const reading = { env: { BALSA_TOKEN: token } };
    expect(linesOf(await runWith(reading, "repeats", "repeating"))).to.have.length(3);
    expect((await runWith(reading, "unrepeat", "repeating", "a")).err).to.include("FORBIDDEN");
    const prefixes = ["balsa/queue/repeating/"];
    const writer = await node.client.tokens.create("unrepeat", { read: prefixes, write: prefixes });
    const writing = { env: { BALSA_TOKEN: writer.token } };
    expect(await runWith(writing, "unrepeat", "repeating", "a", "x", "b/large", "c")).to.deep.equal({
      code: 1,
      out: "3\n",
      err: 'balsa: the repeat "x" was not removed: it does not exist\n',
    });
    expect(await run("repeats", "repeating")).to.deep.equal(success(""));
  });

  it("pages through a long queue, and says what it leaves out", async () => {
    const ids = Array.from({ length: 1_005 }, (_, at) => `item-${at}`);
    await node.client.queue("long").addMany(ids.map((id) => ({ id, value: 1 })));
    const first = await run("ls", "long");
    expect(linesOf(first)).to.have.length(100);
    expect(first.err).to.include("there are more waiting items than these 100");
    const all = await run("ls", "long", "--limit", "1005");
    expect(linesOf(all).map((line) => line.split(" ")[0])).to.deep.equal(ids);
    expect(all.err).to.equal("");
    expect((await run("ls", "long", "--prefix", "item-1004")).out).to.equal("item-1004 state=waiting value=1\n");
    expect((await run("ls", "--prefix", "long")).out).to.include("waiting=1000+ ");
    expect((await jsonOf("ls", "--prefix", "long"))[0]).to.deep.include({ waiting: 1_000, capped: ["waiting"] });
    expect((await jsonOf("show", "long"))[0]).to.deep.include({ waiting: 1_005, capped: [] });
  });

  it("lists values that exceed one response together, and values that are not text", async () => {
    const value = "ü".repeat(500_000);
    await node.client.queue("large").addMany(Array.from({ length: 19 }, (_, at) => ({ id: String(at), value })));
    await node.client.put("balsa/queue/large/item/0", Uint8Array.of(255, 0));
    const cells = linesOf(await run("ls", "large")).map((line) => line.split("value=")[1]);
    expect(cells).to.deep.equal(["base64:/wA=", ...Array.from({ length: 18 }, () => `"${"ü".repeat(29)}…`)]);
    const [binary, whole] = await jsonOf("ls", "large", "--limit", "2");
    expect(binary).to.include({ valueBase64: "/wA=" });
    expect(whole?.["value"] === value).to.equal(true);
  });

  it("prints tables on a terminal, where users' text stays text", async () => {
    const text = "\u001b[2J\n\u009b\u202e";
    const name = `odd${text}`;
    await node.client.queue(name).add(text, { id: text });
    await node.client.queue(name).repeat(text, "0 0 1 1 *", text);
    await node.client.queue(name).addBatch(text, []);
    // A dumb terminal gets no progress line, which a slow host would add with its control characters.
    const terminal = { isTerminal: true, env: { TERM: "dumb" } };
    const onTerminal = (...args: string[]): Promise<Result> => runWith(terminal, ...args);
    const escaped = String.raw`\u001b[2J\n\u009b\u202e`;
    expect(linesOf(await onTerminal("ls", name)).map((line) => line.split(/ +/))).to.deep.equal([
      ["id", "state", "value", "details"],
      [23, 7, 25, 7].map((width) => "-".repeat(width)),
      [escaped, "waiting", `"${escaped}"`, "-"],
    ]);
    for (const args of [
      ["ls"],
      ["ls", name],
      ["show", name],
      ["show", name, text],
      ["retry", name, text],
      ["repeats", name],
      ["batches", name],
    ]) {
      for (const format of [[], ["--json"], ["-o", "simple"]]) {
        const { out, err } = await onTerminal(...args, ...format);
        expect(out + err).to.include(escaped);
        expect((out + err).replaceAll("\n", "")).not.to.match(/[\p{Cc}\u202e]/u);
      }
    }
    expect(linesOf(await run("ls", name))).to.have.length(1);
  });

  it("lists the queues that a token may read, and fails if it may read none", async () => {
    for (const name of ["mine", "theirs"]) await node.client.queue(name).add(1);
    const listWith = async (name: string, prefix: string): Promise<Result> => {
      const { token } = await node.client.tokens.create(name, { read: [prefix] });
      return await runWith({ env: { BALSA_TOKEN: token } }, "ls");
    };
    expect((await listWith("narrow", "balsa/queue/mine/")).out).to.match(/^mine waiting=1 .*\n$/);
    const denied = await listWith("foreign", "app/");
    expect(denied.code).to.equal(1);
    expect(denied.err).to.include("FORBIDDEN");
  });
});
