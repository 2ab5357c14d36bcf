/**
 * @module
 * Edits and saves across a sign-out and a token's end, in a real Chromium. The tests share the browser and one node.
 */

import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Browser, Locator, Page, Route } from "playwright-core";
import type { TokenRights } from "../../../src/client/api/tokens.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { skip } from "../../support/host/platform.ts";
import { until } from "../../support/until.ts";

let cluster: Cluster | undefined;
let browser: Browser;
let client: BalsaClient;
let origin = "";
let page: Page;
let problems: string[];

const dialog = (): Locator => page.getByRole("dialog");
const region = (name: string): Locator => page.getByRole("region", { name, exact: true });
const field = (name: string): Locator => page.getByLabel(name, { exact: true });
const button = (name: string, where: Locator | Page = page): Locator =>
  where.getByRole("button", { name, exact: true });
const shows = (where: Locator | Page, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();

/** Creates a token, and enters it into the open form. */
async function signIn(name: string, permissions: TokenRights = { admin: true }): Promise<void> {
  await field("Token").fill((await client.tokens.create(name, permissions)).token);
  await page.keyboard.press("Enter");
  await button("Sign out").waitFor();
}

/** Creates a key and a token with this name, and types "mine" into the key's editor. */
async function edit(name: string): Promise<void> {
  await client.put(name, "old");
  await page.goto(`${origin}/ui#/keys?key=${name}`);
  await button("Sign in").click();
  await signIn(name);
  await button("Edit").click();
  await field("Value").fill("mine");
}

/** Returns the request of a save, which has not reached the node. */
async function holdSave(): Promise<Route> {
  let held: Route | undefined;
  await page.route("**/txn*", (route) => void (held = route), { times: 1 });
  await button("Save").click();
  return await until("the write", async () => held);
}

describe("the end of the console's session in Chromium", function () {
  this.timeout(120_000);

  before(async function () {
    const path = findChromium() ?? skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    cluster = await startCluster({ nodes: 1, tokens: "accepted" });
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
    expect(problems.filter((problem) => !problem.includes("status of 401"))).to.deep.equal([]);
  });

  describe("a sign-out", testSignOut);
  describe("a token's end", testTokenEnd);
});

function testSignOut(): void {
  it("asks only while an edit is unsaved, and then discards it", async () => {
    await edit("asked");
    await button("Sign out").press("Enter");
    expect(await dialog().getByLabel("asked").inputValue()).to.equal("mine");
    await page.keyboard.press("Escape");
    expect(await field("Value").inputValue()).to.equal("mine");
    await page.locator("dialog").waitFor({ state: "detached" });
    await page.keyboard.press("Enter");
    await button("Sign out", dialog()).press("Enter");
    await button("Sign in").click();
    await signIn("asked-again");
    await shows(region("Content"), "old");
    expect(await region("Notices").textContent()).to.equal("");
    await button("Sign out").click();
    await button("Sign in").waitFor();
  });

  it("copies an edit as a save would store it", async () => {
    await edit("lines");
    const copied = (): Promise<string> => page.evaluate("navigator.clipboard.readText()");
    await field("Format").selectOption("crlf");
    await field("Value").fill("a\nb");
    for (const key of ["ControlOrMeta+A", "ControlOrMeta+C"]) await page.keyboard.press(key);
    expect(await copied()).to.equal("a\r\nb");
    await field("Value").fill("c\nd\n");
    await button("Sign out").click();
    await button("Copy", dialog()).click();
    expect(await copied()).to.equal("c\r\nd\r\n");
  });

  for (const [key, outcome] of [
    ["stored", "Saved stored"],
    ["raced", "Conflict at raced"],
  ] as const)
    it(`is followed by "${outcome}" if a save was in flight`, async () => {
      await edit(key);
      const request = await holdSave();
      await button("Sign out").click();
      await shows(dialog(), "cannot be cancelled");
      await button("Sign out", dialog()).click();
      await button("Edit").waitFor();
      await shows(region("Notices"), `Saving ${key}`);
      if (key === "raced") await client.put(key, "theirs");
      await request.continue();
      await shows(region("Notices"), outcome);
      await shows(region("Content"), key === "raced" ? "theirs" : "mine");
    });
}

function testTokenEnd(): void {
  it("leaves the text to copy, shows the outcome of its save, and continues with the next token", async () => {
    await edit("revoked");
    const request = await holdSave();
    await client.tokens.revoke("revoked");
    await button("Copy", region("Unsaved edits")).press("Enter");
    expect(await page.evaluate("navigator.clipboard.readText()")).to.equal("mine");
    await request.continue();
    await shows(region("Notices"), "While saving revoked");
    await signIn("successor");
    expect(await field("Value").inputValue()).to.equal("mine");
    await button("Save").click();
    await shows(region("Content"), "mine");
  });

  it("hides an edit from a token that may not read its key, and says that it is discarded", async () => {
    await edit("private");
    await page.getByRole("link", { name: "Coordination" }).click();
    await client.tokens.revoke("private");
    await region("Unsaved edits").waitFor();
    await signIn("narrow", { read: ["team/"], write: ["team/"] });
    await shows(region("Notices"), "Discarded 1 unsaved edit");
    await button("Sign out").click();
    await button("Sign in").waitFor();
  });

  it("keeps what was typed into a dialog", async () => {
    await page.goto(`${origin}/ui#/admin`);
    await button("Sign in").click();
    await signIn("typing");
    await button("Create group").click();
    await field("Name").fill("users");
    await field("Prefix").fill("users/");
    await client.tokens.revoke("typing");
    await button("Copy", region("Notices")).click();
    const typed = "Name: users\nSource: The store\nPrefix: users/";
    expect(await page.evaluate("navigator.clipboard.readText()")).to.equal(typed);
  });
}
