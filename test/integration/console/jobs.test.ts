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
    await open("name=late");
    const held = new Promise<() => Promise<void>>((resolve) => {
      void page.route(/dead(\/|%2F)gone/, (route) => resolve(() => route.continue()), { times: 1 });
    });
    await button("Retry gone").click();
    const release = await held;
    await page.getByRole("link", { name: "Keys" }).click();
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
});
