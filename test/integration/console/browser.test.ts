/**
 * @module
 * The console in a real Chromium, against three node processes. The tests share the browser and the cluster.
 */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Browser, Locator, Page } from "playwright-core";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import type { PlaygroundNode, PlaygroundState } from "../../../src/base/playground.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { processExists, RunningCluster } from "../../support/cluster/running-cluster.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

let directory = "";
let cluster: RunningCluster;
let browser: Browser;
let client: BalsaClient;
let nodeUrls: readonly string[] = [];
let page: Page;
let problems: string[];

async function startCluster(): Promise<void> {
  const port = await freePortRange(6);
  const config = join(directory, "config.json");
  writeFileSync(config, JSON.stringify({ tokens: "accepted" }));
  const ports = ["--http-port", String(port), "--raft-port", String(port + 3)];
  cluster = new RunningCluster(["--playground", "--data", join(directory, "data"), "--config", config, ...ports]);
  nodeUrls = [0, 1, 2].map((at) => `http://127.0.0.1:${port + at}`);
  client = new BalsaClient({ endpoints: [...nodeUrls] });
  await cluster.ready();
}

/** Waits until a connected node other than `formerId` leads. */
function untilLeader(formerId?: string): Promise<PlaygroundNode> {
  return until("a leader", async () => {
    const { nodes } = (await (await fetch(`${cluster.playground}/playground`)).json()) as PlaygroundState;
    return nodes.find(({ id, status }) => id !== formerId && status?.role === "leader");
  });
}

const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
const link = (name: string): Locator => page.getByRole("link", { name, exact: true }).first();
const region = (name: string): Locator => page.getByRole("region", { name, exact: true });
const open = (route: string): Promise<unknown> => page.goto(`${cluster.playground}/ui#${route}`);
const shows = (where: Locator | Page, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();

const tab = (name: string): Locator => page.getByRole("navigation", { name: "States" }).getByRole("link", { name });

async function confirm(opener: string, action: string): Promise<void> {
  await button(opener).click();
  await page.getByRole("dialog").getByRole("button", { name: action, exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function signIn(token: string): Promise<void> {
  await button("Sign in").click();
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
  await button("Sign out").waitFor();
}

async function storedText(key: string): Promise<string> {
  return await (await fetch(`${cluster.playground}/key/${key}`)).text();
}

describe("the console in Chromium", function () {
  this.timeout(120_000);

  before(async function () {
    const path = findChromium();
    if (path === undefined) {
      process.stdout.write("    skipped: no Chromium is on the PATH, and CHROMIUM names none\n");
      this.skip();
    }
    directory = temporaryDirectory();
    await startCluster();
    browser = await launchChromium(path);
  });

  after(async () => {
    if (directory === "") return;
    client.close();
    await Promise.all([browser?.close(), cluster.end()]);
  });

  beforeEach(async () => {
    page = await browser.newPage({ reducedMotion: "reduce" });
    problems = recordProblems(page, [cluster.playground, ...nodeUrls]);
  });

  afterEach(async () => {
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  it("edits a key, and shows a conflict instead of overwriting another writer's value", async () => {
    await client.put("edit/colour", "red");
    await open("/keys");
    await link("edit/").click();
    await link("colour").click();
    await button("Edit").click();
    await page.getByLabel("Value", { exact: true }).fill("green");
    await button("Save").click();
    await shows(region("Content"), "green");
    expect(await storedText("edit/colour")).to.equal("green");

    await button("Edit").click();
    await page.getByLabel("Value", { exact: true }).fill("mine");
    await client.put("edit/colour", "theirs");
    await shows(page.getByRole("table", { name: "History" }), "theirs");
    await button("Save").click();
    await shows(page.getByRole("alert"), /Conflict/);
    await shows(region("Stored content"), "theirs");
    expect(await page.getByLabel("Value", { exact: true }).inputValue()).to.equal("mine");
    expect(await storedText("edit/colour")).to.equal("theirs");
  });

  it("shows hostile keys and values as text", async () => {
    const markup = '<img src=x onerror="alert(1)"><script>alert(2)</script>';
    const cases: readonly (readonly [key: string | Uint8Array, shown: string])[] = [
      [`hostile/${markup}`, `hostile/${markup}`],
      ["hostile/../a//b?c#d", "hostile/../a//b?c#d"],
      ["hostile/\u202etxt.exe\n", "hostile/\\u{202e}txt.exe\\n"],
      [Buffer.from("hostile/\xff\x00", "latin1"), "hostile/\\xff\\x00"],
    ];
    for (const [at, [key]] of cases.entries()) await client.put(key, `${at} ${markup}`);
    await open("/keys?prefix=hostile/&flat=true");
    for (const [at, [, shown]] of cases.entries()) {
      await page
        .getByRole("table", { name: "Keys" })
        .getByRole("link")
        .filter({ hasText: shown.slice("hostile/".length) })
        .click();
      await shows(region("Content"), `${at} ${markup}`);
      expect(await region("Details").getByRole("heading").textContent()).to.equal(shown);
      expect(await page.locator("main img, main script").count()).to.equal(0);
    }
  });

  it("shows a narrow token only its keys, and offers it no edit and no playground", async () => {
    await client.put("team/plan", "ours");
    await client.put("private/plan", "theirs");
    const { token } = await client.tokens.create("narrow", { read: ["team/"] });
    await open("/keys");
    await link("private/").waitFor();
    await signIn(token);
    await link("plan").click();
    await shows(region("Content"), "ours");
    expect(await page.locator("main").textContent()).not.to.include("private");
    expect(await button("Edit").count()).to.equal(0);
    await open("/keys?key=private/plan");
    await shows(region("Details"), "Not allowed with this token");
    await open("/playground");
    await shows(page, "This needs an admin token");
    const kill = { method: "POST", headers: { authorization: `Bearer ${token}` } };
    expect((await fetch(`${cluster.playground}/playground/n1/kill`, kill)).status).to.equal(403);
  });

  it("pauses a queue, retries and removes its items, and names the process that runs one", async () => {
    const queue = client.queue<string>("mails");
    const dead = ["..", ...Array.from({ length: 29 }, (_, at) => `bad/${at}`)];
    await queue.addMany([...dead, "good", "slow"].map((id) => ({ value: id, id })));
    await queue.add(`<b>\u202e${"long ".repeat(1_000)}`, { id: "later", delay: "1h", priority: 42 });
    const worker = queue.work(
      async (value, { signal }) => {
        if (value === "slow") await once(signal, "abort");
        else if (value !== "good") throw new Error("no route");
        return "delivered";
      },
      { attempts: 1, concurrency: 4, keep: "1h", onError: () => undefined },
    );
    try {
      await until("30 dead items", async () => (await queue.counts()).dead === 30 || undefined);
      await open("/coordination/queues?name=mails");
      await shows(region("Waiting items"), /^42$/);
      await shows(region("Waiting items"), `"<b>\\u{202e}${"long ".repeat(14)}lon…`);
      await tab("Running 1").click();
      for (const text of ['"slow"', `${hostname()} pid ${process.pid}`]) await shows(region("Running items"), text);
      await tab("Dead 30").click();
      await shows(region("Dead items"), '"bad/0"');
      await button("View bad/0").click();
      await shows(page.getByRole("dialog"), /at .*browser\.test/);
      await button("Close").click();
      await tab("Done 1").click();
      await shows(region("Done items"), '"good"');
      await button("View good").click();
      await shows(page.getByRole("dialog"), '"delivered"');
      await button("Close").click();
      await confirm("Pause", "Pause");
      await shows(page.getByRole("alert"), "Paused");
      for (const [state, id] of Object.entries({ Waiting: "later", Done: "good", Dead: "bad/0" })) {
        await tab(state).click();
        await confirm(`Remove ${id}`, "Remove");
        expect(await queue.get(id)).to.equal(undefined);
      }
      await confirm("Retry all", "Retry");
      await shows(region("Dead items"), "29 items queued again");
      expect(await queue.counts()).to.deep.equal({ waiting: 29, running: 1, dead: 0 });
      await confirm("Resume", "Resume");
      await until("29 dead items", async () => (await queue.counts()).dead === 29 || undefined);
    } finally {
      await worker.stop();
    }
  });

  it("ends the backoff of a line's front, and a delay", async () => {
    const queue = client.queue<string>("blocked");
    await queue.addMany(["front", "next"].map((id) => ({ id, value: id, orderingKey: "tenant" })));
    await queue.add("planned", { id: "planned", delay: "1h" });
    const ran: string[] = [];
    const deliver = (value: string, { attempt }: { attempt: number }): void => {
      if (ran.push(`${value} ${attempt}`) === 1) throw new Error("no route");
    };
    const worker = queue.work(deliver, { backoff: "1h", onError: () => undefined });
    try {
      await until("a failure", async () => (await queue.get("front"))?.error);
      await open("/coordination/queues?name=blocked");
      await shows(region("Waiting items"), "Run now");
      expect(await page.getByRole("button", { name: /^Run now/ }).count()).to.equal(2);
      await button("Run now: front").click();
      await until("both items", async () => ran.length === 3 || undefined);
      expect(ran).to.deep.equal(["front 1", "front 2", "next 1"]);
      await button("Run now: planned").click();
      await until("the delayed item", async () => ran.includes("planned 1") || undefined);
    } finally {
      await worker.stop();
    }
  });

  it("shows a line in compact rows, changes tabs by keyboard, and cancels the running item", async () => {
    const queue = client.queue<string>("hooks");
    const item = { value: "long ".repeat(30), orderingKey: "<img src=x>\u202e" };
    await queue.addMany([
      { ...item, id: "first" },
      { ...item, id: "second" },
      ...Array.from({ length: 38 }, () => item),
    ]);
    await open("/coordination/queues?name=hooks");
    const rows = region("Waiting items").locator("tbody tr");
    await shows(rows.nth(0), /^now$/);
    for (const text of [/^in line$/, "<img src=x>\\u{202e}"]) await shows(rows.nth(1), text);
    expect(await page.locator("main img").count()).to.equal(0);
    for (const width of [390, 1280]) {
      await page.setViewportSize({ width, height: 720 });
      const box = await rows.last().boundingBox();
      expect(box?.height).to.be.below(36);
      expect(box?.width).to.be.below(width);
    }
    const worker = queue.work((_, { signal }) => once(signal, "abort"), { onError: () => undefined });
    try {
      await tab("Waiting 39").press("Tab");
      await page.keyboard.press("Enter");
      await confirm("Cancel first", "Keep item");
      expect((await queue.get("first"))?.state).to.equal("running");
      await page.reload();
      expect(await tab("Running 1").getAttribute("aria-current")).to.equal("page");
      await confirm("Cancel first", "Cancel item");
      expect(await queue.get("first")).to.equal(undefined);

      const { token } = await client.tokens.create("viewer", { read: ["balsa/queue/hooks/"] });
      await signIn(token);
      await button("View second").waitFor();
      expect(await button("Cancel second").count()).to.equal(0);
      await button("View second").click();
      await shows(page.getByRole("dialog"), "<img src=x>\\u{202e}");
    } finally {
      await worker.stop();
    }
  });

  it("shows an item's group as text", async () => {
    const group = { id: "<img src=x>\u202e", concurrency: 1 };
    await client.queue("tenants").addMany(["first", "second"].map((id) => ({ id, value: id, group })));
    await open("/coordination/queues?name=tenants");
    const rows = region("Waiting items").locator("tbody tr");
    for (const text of [/^now$/, "<img src=x>\\u{202e}"]) await shows(rows.nth(0), text);
    await shows(rows.nth(1), /^in group$/);
    await button("View second").click();
    for (const text of ["Group", "<img src=x>\\u{202e}"]) await shows(page.getByRole("dialog"), text);
    expect(await page.locator("img[src=x]").count()).to.equal(0);
  });

  it("pages and filters a queue's batches, with their counts", async () => {
    const queue = client.queue("batched");
    await Promise.all(Array.from({ length: 60 }, (_, at) => queue.addBatch(`empty/${at}`, [])));
    await queue.addBatch("<img src=x>\u202e", [{ value: 1 }, { value: 2 }, { value: 3 }]);
    for await (const { id } of queue.list("waiting")) if (await queue.remove(id)) break;
    await open("/coordination/queues?name=batched");
    await tab("Batches 61").click();
    const rows = region("Batches").locator("tbody tr");
    await shows(rows, "Finished");
    expect(await rows.count()).to.be.below(61);
    await page.getByLabel("Id starts with").fill("<img");
    await rows.nth(1).waitFor({ state: "detached" });
    const cells = await rows.locator("td").allTextContents();
    expect(cells.slice(0, 6)).to.deep.equal(["<img src=x>\\u{202e}", "Unfinished", "3", "0", "0", "1"]);
    expect(await page.locator("main img").count()).to.equal(0);
    await page.setViewportSize({ width: 390, height: 720 });
    expect((await rows.boundingBox())?.width).to.be.below(390);
  });

  it("keeps long node ids clear of the role's badge, and shows those of auto whole", async () => {
    await untilLeader();
    const report = (await (await fetch(`${cluster.playground}/cluster/status`)).text())
      .replaceAll(/"n([12])"/g, '"0d8b0d8b0d8b-$1"')
      .replaceAll('"n3"', `"${"W".repeat(30)}"`);
    await page.route("**/cluster/status", (route) => route.fulfill({ contentType: "application/json", body: report }));
    await open("/cluster");
    await shows(page.locator(".node .name"), /^0d8b0d8b0d8b-1$/);
    for (const at of [0, 1, 2]) {
      const card = page.locator(".picture .node").nth(at);
      const [name, badge] = [await card.locator(".name").boundingBox(), await card.locator(".pill").boundingBox()];
      expect(name && badge && badge.x - name.x - name.width).to.be.above(0);
    }
  });

  it("lists a queue that has only repeats, shows them as text, and removes one", async () => {
    const queue = client.queue<string>("digests");
    const markup = "<img src=x>\u202e";
    await queue.repeat("daily", "0 6 * * *", `start ${"long ".repeat(100)}end`, { timezone: "Europe/Berlin" });
    await queue.repeat(markup, "0 0 1 1 *", markup);
    await open("/coordination/queues");
    await link("digests").click();
    for (const text of ["0 6 * * *", "Europe/Berlin", '"<img src=x>\\u{202e}"']) await shows(region("Repeats"), text);
    expect(await page.locator("main img").count()).to.equal(0);
    await button("View the repeat daily").click();
    await shows(page.getByRole("dialog"), /long end"$/);
    await button("Close").click();
    await button("Remove the repeat daily").click();
    await page.getByRole("dialog").getByRole("button", { name: "Remove", exact: true }).click();
    await button("Remove the repeat daily").waitFor({ state: "detached" });
    expect([await queue.unrepeat("daily"), await queue.unrepeat(markup)]).to.deep.equal([false, true]);
  });

  it("shows a schedule's last error with its stack", async () => {
    const run = () => Promise.reject(new Error("no data"));
    const task = client.schedule("failing", "* * * * * *", run, { onError: () => undefined });
    await until("an error", () => client.getItem("balsa/schedule/failing/error"));
    await task.stop();
    await open("/coordination/schedules");
    await shows(region("Schedules"), "no data");
    await button("Last error of failing").click();
    await shows(page.getByRole("dialog"), /at run .*browser\.test/);
    await button("Close").click();
  });

  it("kills the leader whose address was opened, sees the new one, and restarts the old one", async () => {
    await client.put("survivor", "acknowledged");
    const { id, url, pid } = await untilLeader();
    await page.goto(url);
    await link("Playground").click();
    await shows(page, `The leader is ${id}`);
    await button(`Kill ${id}`).click();
    await shows(region(id), /^Down$/);
    expect(processExists(pid ?? 0)).to.equal(false);
    const successor = await untilLeader(id);
    await shows(page, `The leader is ${successor.id}`);
    await shows(page.getByRole("list", { name: "Recent events" }), `${successor.id} leads in term`);
    await link("Cluster").click();
    const rows = page.getByRole("table", { name: "Nodes" }).getByRole("row");
    await shows(rows.filter({ hasText: successor.id }), /^Leader$/);
    await shows(rows.filter({ hasText: id }), /^Down$/);
    await open("/keys?key=survivor");
    await shows(region("Content"), "acknowledged");
    await link("Playground").click();
    await button(`Restart ${id}`).click();
    await shows(region(id), /^Running$/);
  });

  for (const [fault, repair] of [
    ["Partition", "Heal"],
    ["Pause", "Resume"],
  ] as const) {
    it(`replaces the leader after ${fault}, and takes it back after ${repair}`, async () => {
      const { id } = await untilLeader();
      await open("/playground");
      await button(`${fault} ${id}`).click();
      await shows(region("Notices"), `${fault} ${id}`);
      const successor = await untilLeader(id);
      await shows(page, `The leader is ${successor.id}`);
      expect((await fetch(`${cluster.playground}/key/${fault}`, { method: "PUT", body: "1" })).status).to.equal(204);
      await button(`${repair} ${id}`).click();
      await shows(region(id), /follows n\d/);
    });
  }
});
