/**
 * @module
 * What the console says about stuck schedules, repeats and queues, and about locks, in a real Chromium. The tests share
 * the browser and one node.
 */

import { once } from "node:events";
import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Browser, Locator, Page } from "playwright-core";
import { BalsaClient } from "../../../src/client/index.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { until } from "../../support/until.ts";

let cluster: Cluster | undefined;
let browser: Browser;
let client: BalsaClient;
let origin = "";
let page: Page;
let problems: string[];

const button = (name: string, where: Locator | Page = page): Locator =>
  where.getByRole("button", { name, exact: true });
const open = (path: string): Promise<unknown> => page.goto(`${origin}/ui#/coordination/${path}`);
const shows = (where: Locator, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();
const rowOf = (text: string): Locator => page.locator("tbody tr").filter({ hasText: text });
const dialog = (): Locator => page.getByRole("dialog");
const notices = (): Locator => page.getByRole("region", { name: "Notices" });
const quiet = { onError: () => undefined };
const everySecond = "* * * * * *";
const hang = ({ signal }: { signal: AbortSignal }): Promise<unknown> => once(signal, "abort");

describe("the console's coordination view in Chromium", function () {
  this.timeout(120_000);

  before(async function () {
    const path = findChromium();
    if (path === undefined) {
      process.stdout.write("    skipped: no Chromium is on the PATH, and CHROMIUM names none\n");
      this.skip();
    }
    cluster = await startCluster({ nodes: 1 });
    ({ client } = cluster.node("n1"));
    origin = String(cluster.node("n1").httpUrl);
    browser = await launchChromium(path);
  });

  after(() => Promise.all([browser?.close(), cluster?.close()]));

  beforeEach(async () => {
    page = await browser.newPage({ reducedMotion: "reduce" });
    problems = recordProblems(page, [origin]);
  });

  afterEach(async () => {
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  it("shows since when a hung run has blocked its schedule, and no countdown", async () => {
    const task = client.schedule("hung", everySecond, hang, quiet);
    try {
      await until("a run", () => client.getItem("balsa/schedule/hung/running"));
      await page.clock.setFixedTime(Date.now() + 228_000);
      await open("schedules");
      for (const text of [/^Blocked$/, /blocked all ticks since .*\d/, "after this run"])
        await shows(rowOf("hung"), text);
    } finally {
      await task.stop();
    }
  });

  it("shows that a schedule's last run did not finish", async () => {
    const crashing = new BalsaClient({ endpoints: [origin] });
    crashing.schedule("crashed", everySecond, hang, quiet);
    const { lease } = await until("a run", () => client.getItem("balsa/schedule/crashed/running"));
    // The client may not yet know of its claim. Either way it sends nothing more, and its lease ends.
    crashing.close();
    await client.leases.revoke(String(lease));
    await open("schedules");
    for (const text of [/^Failing$/, "the run did not finish"]) await shows(rowOf("crashed"), text);
  });

  it("shows a repeat as failing until an item succeeds, and the last tick that added an item", async () => {
    const queue = client.queue("ticks");
    const second = Promise.withResolvers<void>();
    const ids: string[] = [];
    await queue.repeat("report", everySecond, "");
    const worker = queue.work(
      (_, { id }) => (ids.push(id) === 1 ? Promise.reject(new Error("no route")) : second.promise),
      { ...quiet, attempts: 1 },
    );
    try {
      await open("queues?name=ticks&state=repeats");
      const addedMs = Date.parse((await until("a second item", async () => ids[1])).slice("repeat:report:".length));
      await page.clock.setFixedTime(addedMs + 8_000);
      for (const text of [/^Blocked$/, /^Failing$/]) await shows(rowOf("report"), text);
      await shows(rowOf("report").locator('[data-header="Last tick"]'), "8 s ago");
      second.resolve();
      await rowOf("report").getByText("Failing").waitFor({ state: "detached" });
    } finally {
      second.resolve();
      await worker.stop();
    }
  });

  it("searches on for a group's items behind 3000 others, and can be stopped", async () => {
    const queue = client.queue("tenants");
    await queue.addMany(Array.from({ length: 3_000 }, (_, value) => ({ value, delay: "1h" })));
    await queue.add(0, { id: "wanted", delay: "2h", group: { id: "late", concurrency: 1 } });
    const released = Promise.withResolvers<void>();
    // Only the second half of the search is held: a page has eight loads of 250 items.
    const loads = new Set<string>();
    await page.route("**/txn*", async (route) => {
      const body = route.request().postData() ?? "";
      if (body.includes('"limit":251') && loads.add(body).size > 8) await released.promise;
      await route.continue();
    });
    await open("queues?name=tenants&state=waiting&group=late");
    await shows(page.locator("main"), "Searching…");
    await button("Stop").click();
    await shows(page.locator("main"), "The search was stopped");
    released.resolve();
    await button("Search again").click();
    await button("View wanted").waitFor();
  });

  it("shows in the list of queues that items are held back, also behind 1000 others", async () => {
    const queue = client.queue("held");
    const group = { id: "narrow", concurrency: 1 };
    await queue.addMany([1, 2, 3].map((value) => ({ value, group })));
    await open("queues");
    await shows(rowOf("held").first(), /^2 held back$/);
    await queue.addMany(Array.from({ length: 1_001 }, (_, value) => ({ value, delay: "1h" })));
    await shows(rowOf("held").first(), /^2\+ held back$/);
  });

  it("shows how often an item was postponed, and its last error", async () => {
    const queue = client.queue("postponing");
    await queue.add(0, { id: "call" });
    const worker = queue.work(
      async (_, job) => {
        if (job.attempt === 1) throw new Error("status 503");
        await job.postpone(job.postponements === 0 ? "1ms" : "1h");
      },
      { ...quiet, attempts: 3, backoff: "1ms" },
    );
    await until("two postponements", async () => (await queue.get("call"))?.postponements === 2 || undefined);
    await worker.stop();
    await open("queues?name=postponing&state=waiting");
    for (const text of [/^Postponed 2 times$/, "status 503"]) await shows(rowOf("call"), text);
    await button("View call").click();
    for (const text of [/^Postponed 2 times$/, "status 503"]) await shows(dialog(), text);
  });

  it("shows that no item of a batch is dead any more, and that a batch was cancelled", async () => {
    const queue = client.queue("imports");
    for (const id of ["may", "june"]) await queue.addBatch(id, [{ value: id }, { value: id }]);
    let isDown = true;
    const worker = queue.work(() => (isDown ? Promise.reject(new Error("down")) : undefined), {
      ...quiet,
      attempts: 1,
    });
    await until("four dead items", async () => (await queue.counts()).dead === 4 || undefined);
    isDown = false;
    for await (const { id } of queue.list("dead", { batch: "may" })) await queue.retry(id);
    await until("the retries to succeed", async () => {
      const { waiting, running } = await queue.counts();
      return waiting + running === 0 || undefined;
    });
    await worker.stop();
    await queue.addBatch("july", [{ value: 0 }]);
    await queue.cancelBatch("july");
    await open("queues?name=imports&state=batches");
    await shows(rowOf("july"), /^Cancelled$/);
    await shows(rowOf("june"), /^2 dead$/);
    expect(await rowOf("may").locator('[data-header="Dead"]').textContent()).to.equal("0 now, 2 earlier");
    expect(await rowOf("may").locator(".bad").count()).to.equal(0);
  });

  it("pauses and resumes a group, shows when pauses end, and cuts off no reason", async () => {
    const queue = client.queue("calls");
    await queue.addMany(["first", "second"].map((id) => ({ id, value: id, group: { id: "acme", concurrency: 1 } })));
    await queue.pause({ for: "2h" });
    await open("queues?name=calls&state=waiting&group=acme");
    await shows(page.getByRole("alert"), /The pause ends in (2 h|1 h 59 min)/);
    await button("Pause group").click();
    await page.getByLabel("Duration").fill("soon");
    await shows(dialog(), "Duration takes a time");
    await page.getByLabel("Duration").fill("10m");
    await button("Pause", dialog()).click();
    const reasons = rowOf("second").getByText(/^Group's pause \(ends in .+\), Pause \(ends in .+\)$/);
    for (const width of [360, 1_280]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await reasons.evaluate((cell) => cell.scrollWidth <= cell.clientWidth), `at ${width} px`).to.equal(true);
    }
    await shows(page.getByRole("alert").filter({ hasText: "Paused groups" }), "acme");
    await open("queues");
    for (const text of [/^Paused, ends in/, /^1 group paused$/]) await shows(rowOf("calls"), text);
    await page.goBack();
    await button("Resume group").click();
    await button("Resume", dialog()).click();
    await shows(notices(), "Resume the group acme");
    expect(await queue.group("acme")).to.include({ isPaused: false });
  });

  it("reports a text that is too long at its field, and sends no request for it", async () => {
    await open("queues?name=lengths&state=dead");
    for (const label of ["Item id", "Id starts with", "Group"]) {
      const field = page.getByLabel(label, { exact: true });
      await field.fill("x".repeat(5_000));
      await field.and(page.locator('[aria-invalid="true"]')).waitFor();
      await field.press("Enter");
    }
    await shows(page.locator("main"), "This field takes up to 256 bytes.");
    expect(await dialog().count()).to.equal(0);
  });

  it("says that nothing was changed if a lock has changed hands before its release", async () => {
    const first = await client.lock("handed");
    await open("locks?name=handed");
    await button("Release").click();
    await first.release();
    await using second = await client.lock("handed");
    await button("Release", dialog()).click();
    await shows(dialog(), "Nothing was changed");
    expect(await client.getItem(second.key)).to.include({ createRevision: second.fence });
  });

  it("shows three holders of a lock, releases the last, and says so", async () => {
    await using first = await client.lock("three", { holders: 3 });
    await using second = await client.lock("three", { holders: 3 });
    await using third = await client.lock("three", { holders: 3 });
    await client.put("balsa/lock/three/waiter", "holders=3");
    await open("locks");
    for (const text of ["3 holders", "1 waiting"]) await shows(rowOf("three"), text);
    await page.getByRole("link", { name: "three" }).click();
    await shows(rowOf("three/waiter"), "Waiter 1");
    expect([await rowOf("Holder").count(), await button("Release").count()]).to.deep.equal([3, 3]);
    await button("Release").last().click();
    await button("Release", dialog()).click();
    await shows(notices(), "Release the lock three");
    await shows(rowOf("three/waiter"), /^Holder$/);
    const items = await Promise.all([first, second, third].map(({ key }) => client.getItem(key)));
    expect(items.map((item) => item !== undefined)).to.deep.equal([true, true, false]);
  });
});
