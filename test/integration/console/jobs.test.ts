/**
 * @module
 * The console's page of a queue in a real Chromium. The tests share the browser and one node.
 */

import { once } from "node:events";
import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Browser, Locator, Page } from "playwright-core";
import type { BalsaClient } from "../../../src/client/index.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { until } from "../../support/until.ts";

let cluster: Cluster | undefined;
let browser: Browser;
let client: BalsaClient;
let origin = "";
let page: Page;
let problems: string[];

const dialog = (): Locator => page.getByRole("dialog", { name: "Queue item" });
const button = (name: string, where: Locator | Page = page): Locator =>
  where.getByRole("button", { name, exact: true });
const notices = (): Locator => page.getByRole("region", { name: "Notices" });
const rows = (): Locator => page.locator("tbody tr");
const open = (query: string): Promise<unknown> => page.goto(`${origin}/ui#/coordination/queues?${query}`);
const shows = (where: Locator, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();
const rowOf = (id: string): Locator => rows().filter({ has: page.getByTitle(id, { exact: true }) });
const question = (): Locator => page.getByRole("dialog", { name: /\?$/ });
const tab = (name: string): Locator => page.getByRole("navigation", { name: "States" }).getByRole("link", { name });
const quiet = { onError: () => undefined };
const untilAborted = (_: unknown, { signal }: { signal: AbortSignal }): Promise<unknown> => once(signal, "abort");
const idsOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `job-${1_000 + at}`);

/** Adds items, and fails each once. With one attempt they are dead, and otherwise in their backoff. */
async function addFailed(name: string, ids: readonly string[], attempts: number, message = "no route"): Promise<void> {
  const queue = client.queue<string>(name);
  await queue.addMany(ids.map((id) => ({ id, value: id })));
  const worker = queue.work(() => Promise.reject(new Error(message)), {
    attempts,
    backoff: "1h",
    onError: () => undefined,
  });
  for (const id of ids) await until("a failure", async () => (await queue.get(id))?.error);
  await worker.stop();
}

/** Sends the two clicks of a double-click, and lets the page change between them. */
async function doubleClick(target: Locator, between: () => Promise<unknown>): Promise<void> {
  await target.click();
  await between();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
}

/** For each row, the capitals and digits of its id that nothing clips, or replaces by an ellipsis. */
const visibleMarks = `Array.from(document.querySelectorAll("td:first-child .clipped"), (cell) => {
  const texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT);
  let marks = "";
  for (let text; (text = texts.nextNode()); )
    for (const { 0: mark, index } of text.data.matchAll(/[A-Z\\d]/g)) {
      const range = new Range();
      range.setStart(text, index);
      range.setEnd(text, index + 1);
      const { left, right, width } = range.getBoundingClientRect();
      const shows = (box) => {
        const edges = box.getBoundingClientRect();
        return left >= edges.left - 1 && right <= edges.right + 1 - (box.scrollWidth > box.clientWidth ? width : 0);
      };
      if (shows(cell) && shows(text.parentElement.closest(".piece, .clipped"))) marks += mark;
    }
  return marks;
})`;

async function untilIds(ids: readonly string[]): Promise<void> {
  const shown = async (): Promise<string> => (await rows().locator("td:first-child").allTextContents()).join();
  await until(`the rows ${ids.join()}`, async () => (await shown()) === ids.join() || undefined);
}

/** Makes `change` after the page has decided on its next write, and before the node gets that. */
async function beforeWrite(change: () => Promise<unknown>): Promise<void> {
  let isFirst = true;
  await page.route("**/txn*", async (route) => {
    if (isFirst && route.request().postData()?.includes('"delete"')) {
      isFirst = false;
      await change();
    }
    await route.continue();
  });
}

async function lookUp(id: string): Promise<void> {
  await page.getByLabel("Item id").fill(id);
  await page.keyboard.press("Enter");
  await dialog().waitFor();
}

async function close(): Promise<void> {
  await button("Close").click();
  await dialog().waitFor({ state: "detached" });
}

describe("the console's queues in Chromium", function () {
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
    page = await browser.newPage({ reducedMotion: "reduce", permissions: ["clipboard-read"] });
    problems = recordProblems(page, [origin]);
  });

  afterEach(async () => {
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  for (const [label, attempts, notice] of [
    ["Retry", 1, "Queued again"],
    ["Run now:", 2, "Due now"],
  ] as const) {
    it(`ignores the second click on "${label}" after the rows have moved, and names the item`, async () => {
      const name = `twice-${attempts}`;
      await addFailed(name, idsOf(12), attempts);
      const queue = client.queue<string>(name);
      const ran: string[] = [];
      const worker = queue.work((id) => void ran.push(id));
      try {
        await open(`name=${name}`);
        const idAt = async (at: number): Promise<string> =>
          String(await rows().nth(at).locator("td").first().textContent());
        const [first, last] = [await idAt(2), await idAt(11)];
        await doubleClick(button(`${label} ${first}`), async () => {
          await shows(notices(), `${notice}: ${first}`);
          await button(`View ${first}`).waitFor({ state: "detached" });
          await page.locator(`button[aria-label^="${label}"]:hover:not([aria-busy])`).waitFor();
        });
        await button(`${label} ${last}`).press("Enter");
        await until("the last item", async () => ran.includes(last) || undefined);
        expect(ran).to.deep.equal([first, last]);
      } finally {
        await worker.stop();
      }
    });
  }

  it("names the item whose retry has failed, also in another view", async () => {
    await addFailed("late", ["gone"], 1);
    // The page's clock stands still, so that the call cannot time out while its request is held.
    await page.clock.pauseAt(Date.now() + 3_600_000);
    const runEffects = (): Promise<void> => page.clock.runFor(50);
    await open("name=late");
    await until("the item", async () => (await button("Retry gone").isVisible()) || (await runEffects()));
    const held = Promise.withResolvers<() => Promise<void>>();
    await page.route(/dead(\/|%2F)gone/, (route) => held.resolve(() => route.continue()), { times: 1 });
    await button("Retry gone").click();
    const release = await held.promise;
    await page.getByRole("link", { name: "Keys" }).click();
    await button("Retry gone").waitFor({ state: "detached" });
    await runEffects();
    await client.queue("late").remove("gone");
    await release();
    await shows(notices(), "no dead item");
    await shows(notices(), "Retry gone");
  });

  it("turns two pages for a double-click on Next", async () => {
    await client.queue("paged").addMany(idsOf(80).map((id) => ({ id, value: 1 })));
    await open("name=paged");
    await doubleClick(button("Next"), async () => {
      await button("View job-1025").waitFor();
      await button("Next").hover();
    });
    await button("View job-1050").waitFor();
  });

  it("finds one of 3000 waiting items by its id, keeps it in the URL, and runs it now", async () => {
    const queue = client.queue<string>("many");
    const id = "a&b=c #?/../<img src=x>%20+";
    await queue.addMany(idsOf(3_000).map((each) => ({ id: each, value: each, delay: "1h" })));
    await queue.add("wanted", { id, delay: "2h" });
    await open("name=many");
    await lookUp("job-");
    await shows(dialog(), "The queue has no item with this id");
    await close();
    await lookUp(id);
    await page.reload();
    for (const text of [id, /^Waiting$/, '"wanted"']) await shows(dialog(), text);
    const ran: string[] = [];
    const worker = queue.work((value) => void ran.push(value));
    try {
      await button(`Run now: ${id}`, dialog()).click();
      await shows(notices(), `Due now: ${id}`);
      expect(await until("a run", async () => ran[0])).to.equal("wanted");
    } finally {
      await worker.stop();
    }
    await dialog().waitFor({ state: "detached" });
    expect(new URL(page.url()).hash).to.equal("#/coordination/queues?name=many&state=waiting");
  });

  it("retries, cancels and removes an item that it has found", async () => {
    await addFailed("found", ["..", "other"], 1);
    const queue = client.queue<string>("found");
    await open("name=found&state=done");
    const worker = queue.work((_, { signal }) => once(signal, "abort"), { onError: () => undefined });
    try {
      await lookUp("..");
      await button("Retry ..", dialog()).click();
      await until("a run", async () => (await queue.counts()).running || undefined);
      await dialog().waitFor({ state: "detached" });
      for (const [id, opener, action] of [
        ["..", "Cancel item", "Cancel item"],
        ["other", "Remove item", "Remove"],
      ] as const) {
        await lookUp(id);
        await button(opener).click();
        await button(action, page.getByRole("dialog", { name: /this item\?/ })).click();
        await shows(dialog(), "The queue has no item with this id");
        expect(await queue.get(id)).to.equal(undefined);
        await close();
      }
    } finally {
      await worker.stop();
    }
  });

  it("keeps the filter and its tab in the URL", async () => {
    await addFailed("filtered", ["a/1", "a/2", "b/1"], 1);
    await open("name=filtered");
    const filter = page.getByLabel("Id starts with");
    await filter.pressSequentially("a/2");
    await button("View a/2").click();
    await client.queue("filtered").add("The page would start with the waiting items.");
    await page.reload();
    await shows(dialog(), "no route");
    await close();
    await button("View a/2").waitFor();
    expect([await filter.inputValue(), await rows().count()]).to.deep.equal(["a/2", 1]);
    await open("name=filtered&state=dead&filter=b");
    await button("View b/1").waitFor();
    expect([await filter.inputValue(), await rows().count()]).to.deep.equal(["b", 1]);
  });

  it("shows the last error of the items in their backoff, as text", async () => {
    await addFailed("failing", idsOf(3), 2, `<img src=x>\u202e ${"long ".repeat(100)}`);
    await open("name=failing");
    await shows(page.locator("thead"), "Last error");
    for (const at of [0, 1, 2]) await shows(rows().nth(at), "<img src=x>\\u{202e} long");
    expect(await page.locator("main img").count()).to.equal(0);
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 720 });
      expect((await rows().first().boundingBox())?.width).to.be.below(width);
      expect(await page.evaluate("document.documentElement.scrollWidth")).to.be.at.most(width);
    }
  });

  it("shows an item in a wide dialog, with the error first, and JSON indented but unchanged", async () => {
    await addFailed("wide", ["big"], 1);
    const long = "x".repeat(5_000);
    await client.put("balsa/queue/wide/item/big", `{"id":12345678901234567890,"2":[1.0,"\\u00e9"],"1":"${long}"}`);
    await open("name=wide");
    await button("View big").click();
    await shows(dialog(), /at .*jobs\.test/);
    expect(await dialog().locator("h3").allTextContents()).to.deep.equal(["Error", "Stack", "Value, 4.93 KiB"]);
    expect(await dialog().locator("pre").last().textContent()).to.equal(
      `{\n  "id": 12345678901234567890,\n  "2": [\n    1.0,\n    "\\u00e9"\n  ],\n  "1": "${long}"\n}`,
    );
    expect((await dialog().boundingBox())?.width).to.be.above(1_000);
    expect(await dialog().evaluate((element) => element.scrollTop)).to.equal(0);
  });

  it("copies an item's value as it is stored, without indentation or escapes", async () => {
    const value = { text: "❤️\u200b", list: [1] };
    await client.queue("copied").add(value, { id: "one" });
    await open("name=copied&id=one");
    await button("Copy", dialog()).click();
    await shows(dialog(), /^Copied$/);
    expect(await page.evaluate("navigator.clipboard.readText()")).to.equal(JSON.stringify(value));
  });

  it("finds a group's items behind thousands of others, keeps the group in the URL, and pages through them", async () => {
    const queue = client.queue<string>("tenants");
    const group = { id: "<b>a&b?\u202e", concurrency: 1 };
    const own = idsOf(30).map((id) => `own-${id}`);
    await queue.add("", { id: "own-first", group });
    await queue.addMany(idsOf(2_100).map((id) => ({ id, value: id })));
    await queue.addMany(own.map((id) => ({ id, value: id, group })));
    await queue.add("", { id: "own-later", group, delay: "1h" });
    await queue.add("", { id: "other", group: { id: "<b>a", concurrency: 1 } });
    await open("name=tenants");
    await page.getByLabel("Group", { exact: true }).pressSequentially(group.id);
    await untilIds(["own-first", ...own.slice(0, 24)]);
    await page.reload();
    await shows(rowOf("own-first"), /^No worker$/);
    await shows(rowOf("own-job-1000"), "Group's places (1 of 1 taken), No worker");
    expect(await page.getByLabel("Group", { exact: true }).inputValue()).to.equal(group.id);
    expect(await page.locator("main b").count()).to.equal(0);
    await button("Next").click();
    await untilIds([...own.slice(24), "own-later"]);
    await shows(rowOf("own-later"), /^Delay$/);
    await tab("Dead").click();
    await shows(page.locator("main"), "No dead items match");
  });

  it("says what holds an item back, and for how long an item has run", async () => {
    const queue = client.queue<string>("held");
    const rated = { id: "rated", concurrency: 5, rate: { max: 1, per: "1h" } } as const;
    await queue.addMany(["r1", "r2", "r3"].map((id) => ({ id, value: id, group: rated })));
    await queue.addMany(["p1", "p2"].map((id) => ({ id, value: id, group: { id: "narrow", concurrency: 1 } })));
    const worker = queue.work(untilAborted, { ...quiet, concurrency: 9, rate: { max: 3, per: "1h" } });
    try {
      await until("two runs", async () => (await queue.counts()).running === 2 || undefined);
      await open("name=held&state=waiting");
      for (const id of ["r2", "r3"]) await shows(rowOf(id), /^Group's rate \(1 per 1 h, next in .+\)$/);
      expect(await button("Run now: r2").count()).to.equal(0);
      await shows(rowOf("p2"), /^Group's places \(1 of 1 taken\)$/);
      await queue.addMany(["q1", "q2"].map((id) => ({ id, value: id })));
      await shows(rowOf("q2"), /^Queue's rate \(3 per 1 h\)$/);
      const changed = queue.work(untilAborted, { ...quiet, rate: { max: 3, per: "2h" } });
      await shows(rowOf("q2"), /^Busy workers, or the queue's rate$/).finally(() => changed.stop());
      await queue.pause();
      await button("View q2").click();
      await shows(dialog(), /^Pause$/);
      await close();
      await rowOf("p2").getByRole("link", { name: "narrow" }).press("Enter");
      await untilIds(["p2"]);
      await tab("Running").click();
      await untilIds(["p1"]);
      // It has run since before the first poll above, which a clock that started with the tab would miss.
      expect(await rowOf("p1").locator('[data-header="Running for"]').textContent()).to.match(/^(?!1 s)\d+ (s|min)/);
    } finally {
      await worker.stop();
    }
  });

  it("leads from a batch to its dead items, retries only those, and cancels the batch", async () => {
    await addFailed("runs", idsOf(65), 1);
    const queue = client.queue<string>("runs");
    const items = (count: number) => Array.from({ length: count }, () => ({ value: "" }));
    await queue.addBatch("run/1", items(3));
    await queue.addBatch("run/2", items(1));
    const worker = queue.work(() => Promise.reject(new Error("no route")), { ...quiet, attempts: 1 });
    await until("69 dead items", async () => (await queue.counts()).dead === 69 || undefined);
    await worker.stop();
    await open("name=runs&state=batches");
    expect(await rowOf("run/1").getByText("Finished").getAttribute("class")).to.equal("badge bad");
    await page.getByRole("link", { name: "3 dead" }).click();
    await button("Retry all that match").waitFor();
    expect(await rows().count()).to.equal(3);
    await button("Retry all that match").click();
    await button("Retry", question()).click();
    await shows(page.locator("main"), "3 items queued again");
    expect(await queue.counts()).to.deep.equal({ waiting: 3, running: 0, dead: 66 });
    await queue.add("", { id: "apart" });
    await tab("Batches").click();
    await button("Cancel the batch run/1").click();
    await button("Cancel batch").click();
    await shows(notices(), "3 items cancelled");
    expect(await queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 66 });
  });

  it("retries only the dead items of the chosen group", async () => {
    const queue = client.queue<string>("mixed");
    await queue.addMany(["a", "b"].map((id) => ({ id, value: id, group: { id, concurrency: 1 } })));
    await addFailed("mixed", ["plain"], 1);
    await open("name=mixed&state=dead&group=b");
    await untilIds(["b"]);
    await button("Retry all that match").click();
    await button("Retry", question()).click();
    await shows(page.locator("main"), "1 item queued again");
    expect([(await queue.get("a"))?.state, (await queue.get("b"))?.state]).to.deep.equal(["dead", "waiting"]);
  });

  it("marks a blocked and an overdue repeat, and links to the item", async () => {
    const queue = client.queue<string>("ticks");
    await queue.repeat("stuck", "* * * * * *", "");
    await queue.repeat("yearly", "0 0 1 1 *", "");
    const worker = queue.work(() => Promise.reject(new Error("no route")), { ...quiet, backoff: "1h" });
    try {
      await open("name=ticks&state=repeats");
      await shows(rowOf("stuck"), /^Blocked$/);
      await shows(rowOf("yearly"), /^Idle$/);
      await page.getByRole("link", { name: "Item of stuck" }).click();
      for (const text of [/^repeat:stuck:/, "no route", /^Backoff$/]) await shows(dialog(), text);
      await close();
    } finally {
      await worker.stop();
    }
    await page.clock.setFixedTime(Date.now() + 60_000);
    await shows(rowOf("stuck"), /^Overdue$/);
    await page.getByRole("link", { name: "Item of stuck" }).waitFor();
  });

  it("has every column at a phone's width", async () => {
    const queue = client.queue<string>("phone");
    await queue.addBatch("run", [{ value: "", group: { id: "tenant", concurrency: 1 } }]);
    await queue.repeat("yearly", "0 0 1 1 *", "");
    await page.setViewportSize({ width: 390, height: 720 });
    for (const [state, header, text] of [
      ["waiting", "Group", "tenant"],
      ["batches", "Total", "1"],
      ["repeats", "Last tick", "never"],
    ] as const) {
      await open(`name=phone&state=${state}`);
      await rows().locator(`[data-header="${header}"]`).waitFor({ state: "attached" });
      await button("All columns").press("Enter");
      await shows(rows().locator(`[data-header="${header}"]`), text);
      for (const cell of await rows().locator("td:not(:empty)").all()) {
        const box = await cell.boundingBox();
        expect(box && box.x + box.width).to.be.below(390);
      }
    }
  });

  it("keeps the record of an item that runs while its removal is on its way", async () => {
    const queue = client.queue<string>("raced");
    await queue.add("", { id: "one" });
    await open("name=raced");
    await button("Remove one").click();
    await beforeWrite(async () => {
      const worker = queue.work(() => "paid", { keep: "1h" });
      await queue.finished("one");
      await worker.stop();
    });
    await button("Remove", question()).click();
    await shows(question(), "The item is done now. Nothing was changed.");
    expect(await queue.get("one")).to.include({ state: "done", result: "paid" });
  });

  it("changes no item or repeat that was replaced after the user saw it", async () => {
    const queue = client.queue<string>("replaced");
    await queue.add("old", { id: "one", delay: "1h" });
    await queue.repeat("yearly", "0 0 1 1 *", "old");
    await open("name=replaced");
    await beforeWrite(() => queue.add("new", { id: "one", delay: "1h", replace: true }));
    await button("Run now: one").click();
    await shows(notices(), "The item has a new value. Nothing was changed.");
    expect(await queue.count("delayed")).to.equal(1);
    await tab("Repeats").click();
    await button("Remove the repeat yearly").click();
    await beforeWrite(() => queue.repeat("yearly", "0 0 1 1 *", "new"));
    await button("Remove", question()).click();
    await shows(question(), /replaced or removed meanwhile\. Nothing was changed/);
    expect(await queue.unrepeat("yearly")).to.equal(true);
  });

  it("does not cancel a later batch of the same id", async () => {
    const queue = client.queue<string>("again");
    await queue.addBatch("run", [{ value: "old" }]);
    await open("name=again&state=batches");
    await button("Cancel the batch run").click();
    await beforeWrite(async () => {
      await queue.removeBatch("run");
      await queue.addBatch("run", [{ value: "new" }]);
    });
    await button("Cancel batch").click();
    await shows(question(), "Another batch has this id now. Nothing was changed.");
    expect(await queue.batch("run")).to.include({ removed: 0, finished: false });
  });

  it("follows an item in its dialogs, and no longer offers to cancel an attempt that has ended", async () => {
    const queue = client.queue<string>("followed");
    await queue.add("", { id: "one" });
    await open("name=followed&id=one");
    await shows(dialog(), /^Waiting$/);
    const result = Promise.withResolvers<string>();
    const worker = queue.work(() => result.promise, { keep: "1h" });
    try {
      await button("Cancel item", dialog()).click();
      result.resolve("paid");
      await shows(question(), "The item is done now.");
      expect(await button("Cancel item", question()).isDisabled()).to.equal(true);
      await button("Close", question()).click();
      for (const text of [/^Done$/, '"paid"']) await shows(dialog(), text);
    } finally {
      result.resolve("paid");
      await worker.stop();
    }
  });

  it("shows where long ids differ, at their start, in their middle, or at their end", async () => {
    const same = "/the-same-long-text-in-each-id".repeat(2);
    const ids = ["A", "B"].flatMap((mark) => [mark + same + same, `${same}${mark}${same}1`, `${same}${mark}${same}2`]);
    await client.queue("alike").addMany(ids.map((id) => ({ id, value: 1 })));
    await open("name=alike");
    await untilIds(ids);
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 900 });
      expect(await page.evaluate(visibleMarks)).to.deep.equal(["A", "A1", "A2", "B", "B1", "B2"]);
    }
  });
});
