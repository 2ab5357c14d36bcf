/**
 * @module
 * The console's saves, drafts, names and copies in a real Chromium. The tests share the browser and one node.
 */

import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Browser, Locator, Page, Route } from "playwright-core";
import { type BalsaClient, textOf } from "../../../src/client/index.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { until } from "../../support/until.ts";

let cluster: Cluster | undefined;
let browser: Browser;
let client: BalsaClient;
let origin = "";
let page: Page;
let problems: string[];

/** No secure context. A route serves it, so the name is never resolved. */
const plainOrigin = "http://console.test";

const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
const link = (name: string): Locator => page.getByRole("link", { name, exact: true }).first();
const region = (name: string): Locator => page.getByRole("region", { name, exact: true });
const field = (name: string): Locator => page.getByLabel(name, { exact: true });
const open = (query: string): Promise<unknown> => page.goto(`${origin}/ui#/keys?${query}`);
const shows = (where: Locator | Page, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();
const stored = (key: string): Promise<string | undefined> =>
  client.getItem(key).then((item) => item && textOf(item.value));

/** Creates the key, and types "mine" into its editor. */
async function edit(key: string): Promise<void> {
  await client.put(key, "old");
  await open(`key=${key}`);
  await shows(region("Details").getByRole("heading"), key);
  await button("Edit").click();
  await field("Value").fill("mine");
}

/** Clicks the button, and returns its request, which has not reached the node. */
async function hold(name: string): Promise<Route> {
  let held: Route | undefined;
  await page.route("**/txn*", (route) => void (held = route), { times: 1 });
  await button(name).click();
  return await until("the write", async () => held);
}

describe("the console's edits of keys in Chromium", function () {
  this.timeout(120_000);

  before(async function () {
    const path = findChromium();
    if (path === undefined) {
      process.stdout.write("    skipped: no Chromium is on the PATH, and CHROMIUM names none\n");
      this.skip();
    }
    cluster = await startCluster({ nodes: 1 });
    client = cluster.node("n1").client;
    origin = String(cluster.node("n1").httpUrl);
    browser = await launchChromium(path);
  });

  after(() => Promise.all([browser?.close(), cluster?.close()]));

  beforeEach(async () => {
    page = await browser.newPage({ reducedMotion: "reduce", permissions: ["clipboard-read"] });
    problems = recordProblems(page, [origin, plainOrigin]);
  });

  afterEach(async () => {
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  describe("the outcome of a save", testOutcomes);
  describe("drafts", testDrafts);
  describe("an edit that is left", testLeftEdits);
  describe("messages", testMessages);
  describe("names and values", testTexts);
});

function testOutcomes(): void {
  it("shows a conflict at another key, and leads back to the text", async () => {
    await edit("conflict/a");
    await client.put("conflict/a", "theirs");
    await client.put("conflict/b", "other");
    const request = await hold("Save");
    await link("b").click();
    await shows(region("Notices"), "Saving conflict/a");
    await request.continue();
    for (const text of ["Conflict at conflict/a", "Nothing was saved"]) await shows(region("Notices"), text);
    await link("Back to your edit").click();
    await shows(region("Stored content"), "theirs");
    expect(await field("Value").inputValue()).to.equal("mine");
    expect(await region("Notices").textContent()).to.equal("");
    await button("Save anyway").click();
    await shows(region("Notices"), "Saved conflict/a");
    expect(await stored("conflict/a")).to.equal("mine");
  });

  it("shows a failure in another view, until it is dismissed", async () => {
    await edit("failed");
    const request = await hold("Save");
    await link("Coordination").click();
    await shows(region("Notices"), "cannot be cancelled");
    const json = { code: "BAD_REQUEST", status: 409, outcome: "not-applied", detail: "a made-up reason" };
    await request.fulfill({ status: 409, contentType: "application/problem+json", json });
    for (const text of ["While saving failed", "a made-up reason"]) await shows(region("Notices"), text);
    await button("Dismiss").click();
    await link("Back to your edit").waitFor({ state: "detached" });
    await open("key=failed");
    await shows(region("Details"), "a made-up reason");
  });

  it("reports a new key, and leaves the user at another draft", async () => {
    await open("new=true");
    await field("Key").fill("created");
    const request = await hold("Create");
    await edit("elsewhere");
    await request.continue();
    await shows(region("Notices"), "Saved created");
    expect(page.url()).to.include("key=elsewhere");
    expect(await field("Value").inputValue()).to.equal("mine");
  });
}

function testLeftEdits(): void {
  it("marks it as unsaved, and as outdated once the key has changed", async () => {
    await client.put("left/b", "other");
    await edit("left/a");
    await link("b").click();
    await shows(region("Notices"), "Unsaved edit of left/a");
    await shows(region("Browse"), "unsaved edit");
    await client.put("left/a", "theirs");
    await shows(region("Browse"), "outdated edit");
    await link("Back to your edit").click();
    await shows(region("Details"), "Your edit is outdated");
    expect([await field("Value").inputValue(), await region("Notices").textContent()]).to.deep.equal(["mine", ""]);
    await button("Cancel").click();
    await region("Browse").getByText("outdated edit").waitFor({ state: "detached" });
  });

  it("ends if nothing was changed", async () => {
    await edit("untouched");
    await field("Value").fill("old");
    await link("Coordination").click();
    await region("Details").waitFor({ state: "detached" });
    await client.put("untouched", "theirs");
    await page.goBack();
    await shows(region("Content"), "theirs");
  });
}

function testMessages(): void {
  it("drops an error once the text has changed", async () => {
    await edit("fixed");
    const request = await hold("Save");
    const json = { code: "BAD_REQUEST", status: 409, outcome: "not-applied", detail: "a made-up reason" };
    await request.fulfill({ status: 409, contentType: "application/problem+json", json });
    await shows(region("Details"), "a made-up reason");
    await field("Format").selectOption("hex");
    await page.getByRole("alert").waitFor({ state: "detached" });
    await field("Value").fill("0");
    await button("Save").click();
    await shows(page.getByRole("alert"), "Value: Hex takes two digits");
    await field("Value").fill("00");
    await page.getByRole("alert").waitFor({ state: "detached" });
  });

  it("says that a key was deleted", async () => {
    await client.put("doomed", "");
    await open("key=doomed");
    await button("Delete").click();
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await shows(region("Notices"), "The key was deleted.");
  });
}

function testDrafts(): void {
  it("offers neither Cancel nor a new draft while a save is in flight, also after a return", async () => {
    await edit("slow");
    const request = await hold("Save");
    await shows(region("Details"), "The request was sent, and cannot be cancelled");
    await link("Coordination").click();
    await shows(region("Notices"), "Saving slow");
    await page.goBack();
    await shows(region("Details"), "cannot be cancelled");
    expect([await button("Cancel").isEnabled(), await field("Value").isEditable()]).to.deep.equal([false, false]);
    await request.continue();
    await shows(region("Content"), "mine");
  });

  it("asks before a reload only while an edit is unsaved, in any view", async () => {
    await edit("reloaded");
    await link("Coordination").click();
    await page.evaluate("setTimeout(() => location.reload())");
    await until("the question", async () => problems[0]);
    expect(problems.splice(0)).to.deep.equal(["dialog: "]);
    await open("key=reloaded");
    expect(await field("Value").inputValue()).to.equal("mine");
    await field("Value").fill("old");
    await page.reload();
    await shows(region("Content"), "old");
  });

  it("moves from a new key's name to its value on Enter", async () => {
    await open("new=true");
    await field("Key").fill("entered");
    await page.keyboard.press("Enter");
    await page.keyboard.type("typed");
    await button("Create").click();
    await shows(region("Content"), "typed");
    expect([await stored("entered"), (await client.getItem("entered"))?.version]).to.deep.equal(["typed", 1]);
  });
}

function testTexts(): void {
  it("leads from the name of a deleted key to its history", async () => {
    for (const key of ["gone/alone", "gone/db", "gone/db2", "gone/sought"]) await client.put(key, `was ${key}`);
    const cases = [
      ["Prefix", "gone/alone", "gone/alone"],
      ["Prefix", "gone/db", "gone/db"],
      ["Search", "sought", "gone/sought"],
    ] as const;
    for (const [label, typed, key] of cases) {
      await client.delete(key);
      await open("prefix=gone/");
      await region("Details").waitFor({ state: "detached" });
      await field(label).fill(typed);
      await shows(region("Browse"), `The key ${key} was deleted`);
      await link("Show its history").click();
      await shows(region("History"), `was ${key}`);
    }
  });

  for (const isSecure of [true, false])
    it(`shows emoji whole, and copies the stored text ${isSecure ? "in" : "without"} a secure context`, async () => {
      const value = `❤️ 👩‍💻\r\n${isSecure}\u200b ${"long ".repeat(4_000)}`;
      await client.put("copied", value);
      await page.route(`${plainOrigin}/**`, async (route) => {
        const url = route.request().url().replace(plainOrigin, origin);
        if (url.includes("watch")) return await route.abort();
        await route.fulfill({ response: await page.request.get(url) });
      });
      await page.goto(`${isSecure ? origin : plainOrigin}/ui#/keys?key=copied`);
      expect(await page.evaluate("isSecureContext")).to.equal(isSecure);
      await button("Copy").click();
      await shows(region("Details"), /^Copied$/);
      expect(await region("Content").locator(".escape").allTextContents()).to.deep.equal(["\\r", "\\u{200b}"]);
      await open("");
      await page.unrouteAll({ behavior: "ignoreErrors" });
      expect(await page.evaluate("navigator.clipboard.readText()")).to.equal(value);
    });

  it("shows spaces at the ends of names", async () => {
    for (const name of [" a", "a", "a ", "a b"]) await client.put(`spaces/${name}`, "");
    await open("prefix=spaces/");
    await link("a\\x20").click();
    await shows(region("Details").getByRole("heading"), "spaces/a\\x20");
    const names = await page.getByRole("table", { name: "Keys" }).getByRole("link").allTextContents();
    expect(names).to.deep.equal(["\\x20a", "a", "a\\x20", "a b"]);
  });

  it("shows and updates the remaining time of a key's lease", async () => {
    const { id } = await client.leases.grant("1h");
    await client.put("leased", "", { lease: id });
    await open("key=leased");
    await shows(region("Details"), /(?:min|\d s|1 h) of 1 h$/);
    await page.route(`**/lease/${id}*`, async (route) =>
      route.fulfill({ json: { ...(await (await route.fetch()).json()), remainingMs: 90_000 } }),
    );
    await shows(region("Details"), "1 min 30 s of 1 h");
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await link(id).click();
    await shows(page.getByRole("table", { name: "Keys of the lease" }), "leased");
  });
}
