/**
 * @module
 * The console's history, search and editor in a real Chromium. The tests share the browser and one node.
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

const markup = "<img src=x onerror=alert(1)>";

const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
const region = (name: string): Locator => page.getByRole("region", { name, exact: true });
const field = (name: string): Locator => page.getByLabel(name, { exact: true });
const table = (name: string): Locator => page.getByRole("table", { name, exact: true });
const rows = (name: string): Locator => table(name).locator("tbody tr");
const names = (): Promise<string[]> => table("Keys").getByRole("link").allTextContents();
const open = (query: string): Promise<unknown> => page.goto(`${origin}/ui#/keys?${query}`);
const shows = (where: Locator | Page, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();

/** Returns the revision of the put. */
async function put(key: string, value: string, options: Parameters<BalsaClient["put"]>[2] = {}): Promise<number> {
  return (await client.put(key, value, options)).revision;
}

async function stored(key: string): Promise<string | undefined> {
  const item = await client.getItem(key);
  return item && textOf(item.value);
}

/** The removed lines and the added lines. */
async function marks(where: Locator): Promise<string[][]> {
  await where.locator("del, ins").first().waitFor();
  return [await where.locator("del").allTextContents(), await where.locator("ins").allTextContents()];
}

async function expectPlainAndNarrow(): Promise<void> {
  expect(await page.locator("main img").count()).to.equal(0);
  const overflows = "[...document.querySelectorAll('html, .table, dialog')].some((e) => e.scrollWidth > e.clientWidth)";
  expect(await page.evaluate(overflows)).to.equal(false);
}

describe("the console's keys in Chromium, at a phone's width", function () {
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
    page = await browser.newPage({ reducedMotion: "reduce", viewport: { width: 375, height: 720 } });
    problems = recordProblems(page, [origin]);
  });

  afterEach(async () => {
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  describe("history", testHistory);
  describe("restoring", testRestoring);
  describe("editor", testEditor);
  describe("lists", testLists);
  describe("search", testSearch);
  describe("a search's result", testOwnWrites);
});

function testHistory(): void {
  it("marks the changed lines, across a deletion", async () => {
    await put("lines", "old");
    await client.delete("lines");
    await put("lines", "a\nb\nc");
    const revision = await put("lines", `a\n${markup}\u202e\nc`);
    await open("key=lines");
    const changed = [["b"], [`${markup}\\u{202e}`]];
    expect(await marks(rows("History").first())).to.deep.equal(changed);
    const kinds = await table("History").locator(".badge").allTextContents();
    expect(kinds).to.deep.equal(["changed", "created", "deleted", "created"]);
    await button(`View revision ${revision}`).press("Enter");
    expect(await marks(region("Changed lines"))).to.deep.equal(changed);
    await expectPlainAndNarrow();
  });

  it("shows ages from a minute on", async () => {
    for (const value of ["1", "2"]) await put("aged", value);
    await page.route("**/history?*", async (route) => {
      const json = await (await route.fetch()).json();
      [json.changes[0].ageMs, json.changes[1].ageMs] = [59_000, 750_000];
      await route.fulfill({ json });
    });
    await open("key=aged");
    await shows(rows("History").last(), "at least 12 minutes ago");
    expect(await rows("History").first().textContent()).not.to.include("ago");
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });

  it("loads older changes on demand, and follows new ones", async () => {
    for (let at = 1; at <= 13; at++) await put("long", `v${at}`);
    await open("key=long");
    await button("Show older").waitFor();
    expect(await rows("History").count()).to.equal(10);
    await button("Show older").click();
    await shows(region("History"), "These are all changes");
    await put("long", "v14");
    await shows(table("History"), "v14");
    expect(await rows("History").count()).to.equal(14);
  });

  it("shows the value although the history fails", async () => {
    await put("older", "readable");
    const json = { code: "ROUTE_NOT_FOUND", status: 404, outcome: "not-applied", detail: "no such route" };
    await page.route("**/history?*", (route) =>
      route.fulfill({ status: 404, contentType: "application/problem+json", json }),
    );
    await open("key=older");
    await shows(region("History"), "no such route");
    await shows(region("Content"), "readable");
  });
}

function testRestoring(): void {
  it("restores a deleted key by keyboard, without its expiry", async () => {
    await put("gone", "db1.example", { expires: new Date(Date.now() + 3_600_000) });
    await client.delete("gone");
    await open("key=gone");
    await shows(region("Details"), "This key was deleted");
    await page.getByRole("button", { name: "Restore the value deleted" }).press("Enter");
    await shows(region("Details"), "expiry is not restored");
    for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await shows(region("Content"), "db1.example");
    expect(await client.getItem("gone")).not.to.have.property("expires");
  });

  it("restores the version before the oldest change, and keeps the key's expiry", async () => {
    const expires = new Date(Date.now() + 3_600_000);
    const revision = await put("compacted", "good");
    await client.compact(await put("compacted-other", ""));
    await put("compacted", "bad", { expires });
    await open("key=compacted");
    await shows(region("History"), "Older ones are compacted");
    await button(`Restore revision ${revision}`).click();
    await shows(region("Details"), "The key keeps its expiry");
    expect(await marks(region("What saving changes"))).to.deep.equal([["bad"], ["good"]]);
    await button("Save").click();
    await shows(region("Content"), "good");
    expect((await client.getItem("compacted"))?.expires).to.deep.equal(expires);
  });

  it("does not overwrite an edit that arrived behind the dialog", async () => {
    const revision = await put("raced", "first");
    await put("raced", "second");
    await open("key=raced");
    await shows(region("Content"), "second");
    await button(`View revision ${revision}`).click();
    await put("raced", "unseen");
    await shows(page.locator(".key-panel"), "unseen");
    await button("Restore in the editor").click();
    await button("Save").click();
    await shows(page.getByRole("alert"), "Conflict");
    expect(await stored("raced")).to.equal("unseen");
  });
}

function testEditor(): void {
  it("marks the lines in which a conflict differs", async () => {
    await put("shared", "a\nb\nc");
    await open("key=shared");
    await button("Edit").click();
    await field("Value").fill("mine\nb\nc");
    await put("shared", `a\nb\n${markup}`);
    await button("Save").click();
    expect(await marks(region("What saving changes"))).to.deep.equal([
      ["a", markup],
      ["mine", "c"],
    ]);
    await shows(rows("History").first(), markup);
    await expectPlainAndNarrow();
  });

  it("warns of a draft that is no longer JSON, and saves it anyway", async () => {
    await put("flag", "true");
    await open("key=flag");
    await button("Edit").click();
    for (const typo of ["{enabled: false}", "", "ture"]) {
      await field("Value").fill("false");
      await button("Save").waitFor();
      expect(await page.getByRole("alert").count()).to.equal(0);
      await field("Value").fill(typo);
      await shows(page.getByRole("alert"), "not valid JSON");
    }
    await button("Save anyway").click();
    await shows(region("Content"), "ture");
    await button("Edit").click();
    await field("Value").fill("plain text");
    await button("Save").click();
    await shows(region("Content"), "plain text");
  });
}

function testLists(): void {
  it("omits the open folder from names, and shows values only on request", async () => {
    for (const name of ["", "db/host", "name"]) await put(`app/${name}`, `${markup} ${"long ".repeat(100)}end`);
    await open("prefix=app/");
    await shows(table("Keys"), "name");
    expect(await names()).to.deep.equal(["app/", "db/", "name"]);
    expect(await table("Keys").textContent()).not.to.include("long");
    await field("Show values").press("Space");
    await shows(rows("Keys").last(), markup);
    expect(await table("Keys").textContent()).not.to.include("end");
    await expectPlainAndNarrow();
    await put("app/name", "new");
    await shows(rows("Keys").last(), "new");
    await table("Live changes").getByRole("link", { name: "name", exact: true }).waitFor();
  });
}

function testSearch(): void {
  it("searches names and values below the prefix", async () => {
    const pairs = { "s/a/NEEDLE": "", "s/b": "a Needle", "s/c": "hay", "t/needle": "" };
    for (const [key, value] of Object.entries(pairs)) await put(key, value);
    await open("prefix=s/");
    await field("Search").fill("needle");
    await shows(page, "Done: 2 matches in 3 keys");
    expect(await names()).to.deep.equal(["a/NEEDLE", "b"]);
    await field("Search").fill("");
    await shows(table("Keys"), /^c$/);
  });

  it("shows the match in a value, and the value's start if only the name matches", async () => {
    const hay = "hay ".repeat(100);
    const pairs = {
      "m/binary": `${"\0".repeat(100)}needle\0`,
      "m/early": "a needle",
      "m/late": `${hay}host=Needle${markup}`,
      "m/needle": "start",
      "m/wide": `${"€".repeat(100)} needle`,
    };
    for (const [key, value] of Object.entries(pairs)) await put(key, value);
    await open("prefix=m/");
    await field("Search").fill("needle");
    await shows(page, "Done: 5 matches");
    const values = table("Keys").locator(".value-start");
    expect(await values.count()).to.equal(0);
    await field("Show values").press("Space");
    await shows(table("Keys"), "start");
    const [binary, ...texts] = await values.allTextContents();
    expect(binary).to.match(/^…needle/);
    expect(texts).to.deep.equal(["a needle", `…ay hay host=Needle${markup}`, "start", "…€€€ needle"]);
    await expectPlainAndNarrow();
  });

  it("pauses a search after 10 000 keys, stops it, and continues after a compaction", async () => {
    for (let part = 100; part < 111; part++) {
      const pairs = Array.from({ length: 1_000 }, (_, at) => [`many/${part}/${at}`, at === 7 ? "needle" : "hay"]);
      await fetch(`${origin}/key`, { method: "POST", body: JSON.stringify(Object.fromEntries(pairs)) });
    }
    await open("prefix=many/");
    await field("Search").fill("needle");
    await shows(page, "Paused: 10 matches in 10,000 keys");
    let held: Route | undefined;
    await page.route("**/keys?*values=true*", (route) => void (held = route), { times: 1 });
    await button("Continue").press("Enter");
    await until("a request", async () => held);
    await shows(page, "Searching: 10 matches");
    await page.keyboard.press("Enter");
    await shows(page, "Stopped: 10 matches in 10,000 keys");
    await client.compact(await put("many-other", ""));
    await page.keyboard.press("Enter");
    await shows(page, "Done: 11 matches in 11,000 keys");
    await expectPlainAndNarrow();
  });
}

function testOwnWrites(): void {
  it("follows the user's own restore, edit, new key and deletion", async () => {
    for (const key of ["own/sought", "own/z"]) await put(key, "sought");
    await client.delete("own/sought");
    await page.setViewportSize({ width: 1280, height: 720 });
    await open("prefix=own/");
    const finds = async (summary: string, expected: string[]): Promise<void> => {
      await shows(page, `Done: ${summary}`);
      expect(await names()).to.deep.equal(expected);
    };
    const deleted = region("Browse").getByText("was deleted");
    await field("Search").fill("sought");
    await deleted.getByRole("link").press("Enter");
    await page.getByRole("button", { name: /^Restore the value deleted/ }).press("Enter");
    await button("Save").press("Enter");
    await finds("2 matches in 2 keys", ["sought", "z"]);
    await deleted.waitFor({ state: "detached" });

    await button("Delete").click();
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await finds("1 match in 1 key", ["z"]);
    await deleted.waitFor();

    await button("New key").click();
    await field("Key").fill("own/a");
    await field("Value").fill("sought");
    await button("Create").click();
    await finds("2 matches in 2 keys", ["a", "z"]);

    await button("Edit").click();
    await field("Value").fill("hay");
    await button("Save").click();
    await finds("1 match in 2 keys", ["z"]);
  });
}
