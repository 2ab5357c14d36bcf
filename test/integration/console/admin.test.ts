/**
 * @module
 * The console's dialogs, cache groups and cluster events in a real Chromium. The tests share the browser and one node.
 */

import { hostname } from "node:os";
import { expect } from "chai";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import type { Browser, Locator, Page, Route } from "playwright-core";
import type { BalsaClient } from "../../../src/client/index.ts";
import type { ClusterReport } from "../../../src/console/views/cluster/cluster-state.ts";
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

/** No test reads from a group, so it is never contacted. */
const cacheOrigin = "http://origin.test/";
const sent = "The request was sent, and cannot be cancelled";

const dialog = (): Locator => page.getByRole("dialog");
const outcomes = (): Locator => page.getByRole("region", { name: "Notices" });
const button = (name: string, where: Locator | Page = page): Locator =>
  where.getByRole("button", { name, exact: true });
const open = (route: string): Promise<unknown> => page.goto(`${origin}/ui#${route}`);
const shows = (where: Locator | Page, text: string | RegExp): Promise<void> => where.getByText(text).first().waitFor();

/** Confirms the open dialog, and returns the first request that `isHeld` selects, which has not reached the node. */
async function confirmAndHold(action: string, isHeld: (method: string, body: string) => boolean): Promise<Route> {
  let held: Route | undefined;
  await page.route("**", async (route) => {
    const request = route.request();
    if (held === undefined && isHeld(request.method(), request.postData() ?? "")) held = route;
    else await route.fallback();
  });
  await button(action, dialog()).click();
  return await until("the request", async () => held);
}

const isWrite = (method: string): boolean => method !== "GET";

async function putGroup(name: string, prefix: string, headers: Record<string, string> = {}): Promise<number> {
  const body = JSON.stringify({ source: { store: { prefix } } });
  return (await fetch(`${origin}/cache/${name}`, { method: "PUT", body, headers })).status;
}

async function storedPrefix(name: string): Promise<string | undefined> {
  const group = (await (await fetch(`${origin}/cache/${name}`)).json()) as { source?: { store: { prefix: string } } };
  return group.source?.store.prefix;
}

async function editGroup(name: string): Promise<void> {
  await putGroup(name, "first/");
  await open("/admin");
  await button(`Edit ${name}`).click();
  await page.getByLabel("Prefix").fill("mine/");
}

describe("the console's administration in Chromium", function () {
  this.timeout(120_000);

  before(async function () {
    const path = findChromium();
    if (path === undefined) skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    cluster = await startCluster({ nodes: 1, cacheOrigins: [cacheOrigin] });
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
    await page.unrouteAll({ behavior: "ignoreErrors" });
    await page.close();
    expect(problems).to.deep.equal([]);
  });

  describe("a request that was sent", testSentRequests);
  describe("a cache group", testGroups);
  describe("the messages of a form", testMessages);
  describe("the error of a field", testFieldErrors);
  describe("events", testEvents);

  it("names the holder's host and pid before it releases a lock", async () => {
    const lock = await client.lock("report");
    await open("/coordination/locks?name=report");
    await button("Release").click();
    expect(await dialog().locator("dd").allTextContents()).to.deep.equal([hostname(), String(process.pid)]);
    await lock.release();
  });
});

function testSentRequests(): void {
  it("cannot be cancelled, and reports its success after Escape", async () => {
    await client.queue("slow").add(1);
    await open("/coordination/queues?name=slow");
    await button("Pause").click();
    const held = await confirmAndHold("Pause", (method, body) => method === "PUT" || body.includes('"put"'));
    await shows(dialog(), sent);
    expect(await button("Cancel", dialog()).count()).to.equal(0);
    await page.keyboard.press("Escape");
    await shows(outcomes(), sent);
    await held.continue();
    await shows(outcomes(), "Done.");
    await button("Resume").waitFor();
    await button("Dismiss").click();
    await outcomes().getByText("Done.").waitFor({ state: "detached" });
  });

  it("reports its failure on another view", async () => {
    await putGroup("doomed", "first/");
    await open("/admin");
    await button("Delete doomed").click();
    const held = await confirmAndHold("Delete", isWrite);
    await open("/cluster");
    await shows(outcomes(), sent);
    await held.abort();
    for (const text of ["Delete the group doomed", "may have been applied"]) await shows(outcomes(), text);
  });

  it("leaves a later dialog open", async () => {
    await editGroup("earlier");
    const held = await confirmAndHold("Save", isWrite);
    await button("Close", dialog()).click();
    await button("Create group").click();
    await page.getByLabel("Name").fill("draft");
    await held.continue();
    await shows(page.locator(".notices"), "The group earlier was changed.");
    expect(await page.getByLabel("Name").inputValue()).to.equal("draft");
  });

  for (const [route, text] of [
    ["/admin", "Copy it now"],
    ["/cluster", "You left before its secret was shown"],
  ] as const) {
    it(`shows "${text}" for a token that arrives at ${route}`, async () => {
      await open("/admin");
      await button("Create token").click();
      await page.getByLabel("Name").fill(route.slice(1));
      await page.getByLabel("Admin: everything").check();
      const held = await confirmAndHold("Create", isWrite);
      await page.keyboard.press("Escape");
      await page.locator(`nav a[href="#${route}"]`).click();
      await page.locator(`nav a[href="#${route}"][aria-current=page]`).waitFor();
      await held.continue();
      await shows(page, text);
    });
  }
}

function testGroups(): void {
  it("saves only what the form shows after a switch to the store", async () => {
    const body = JSON.stringify({ source: { origin: { url: cacheOrigin } }, ttl: "30s", passContentType: true });
    await fetch(`${origin}/cache/switched`, { method: "PUT", body });
    await open("/admin");
    await button("Edit switched").click();
    await page.getByLabel("Time to live").fill("");
    await page.getByLabel("Source").selectOption("store");
    await page.getByLabel("Prefix").fill("mine/");
    await page.keyboard.press("Enter");
    await shows(page, "The group switched was changed.");
    expect(await storedPrefix("switched")).to.equal("mine/");
    expect(await (await fetch(`${origin}/cache/switched`)).json()).not.to.have.any.keys("ttl", "passContentType");
  });

  it("keeps another writer's change and the draft, until the user overwrites it", async () => {
    await editGroup("changed");
    await putGroup("changed", "theirs/");
    await button("Save").click();
    for (const text of ["Conflict: the group has changed", "Prefixtheirs/"]) await shows(dialog(), text);
    expect(await button("Save").isDisabled()).to.equal(true);
    expect(await storedPrefix("changed")).to.equal("theirs/");
    await page.getByLabel("Overwrite the stored settings").check();
    await button("Save").click();
    await shows(page, "The group changed was changed.");
    expect(await storedPrefix("changed")).to.equal("mine/");
  });

  it("stays deleted, until the user creates it again", async () => {
    await editGroup("deleted");
    await fetch(`${origin}/cache/deleted`, { method: "DELETE" });
    await button("Save").click();
    await shows(dialog(), "Conflict: the group was deleted");
    expect(await storedPrefix("deleted")).to.equal(undefined);
    await page.getByLabel("Create the group again").check();
    await button("Save").click();
    await shows(page, "The group deleted was created.");
  });

  for (const [opener, action] of [
    ["Edit", "Save"],
    ["Invalidate", "Invalidate"],
  ] as const) {
    it(`keeps a change that overtakes the request of ${opener}`, async () => {
      const name = `raced-${action}`;
      await putGroup(name, "first/");
      await open("/admin");
      await button(`${opener} ${name}`).click();
      const held = await confirmAndHold(action, isWrite);
      await putGroup(name, "theirs/");
      await held.continue();
      await shows(dialog(), "Conflict: the group has changed");
      expect(await storedPrefix(name)).to.equal("theirs/");
    });
  }

  it("is written over HTTP only if the condition holds", async () => {
    expect(await putGroup("tagged", "a/", { "If-Match": "*" })).to.equal(412);
    expect(await putGroup("tagged", "a/", { "If-None-Match": "*" })).to.equal(201);
    expect(await putGroup("tagged", "b/", { "If-None-Match": "*" })).to.equal(412);
    const tag = (await fetch(`${origin}/cache/tagged`)).headers.get("etag") ?? "";
    const statuses: number[] = [];
    for (const each of [`W/${tag}`, `"${Number.MAX_SAFE_INTEGER}"`, '"1", "2"', "1", tag, tag])
      statuses.push(await putGroup("tagged", "c/", { "If-Match": each }));
    expect(statuses).to.deep.equal([412, 412, 400, 400, 204, 412]);
  });
}

function testMessages(): void {
  it("shows a conflict in a form that scrolls, and keeps it while the user decides", async () => {
    const put = (ttl: string): Promise<unknown> => {
      const body = JSON.stringify({ source: { origin: { url: cacheOrigin } }, ttl });
      return fetch(`${origin}/cache/long`, { method: "PUT", body });
    };
    await page.setViewportSize({ width: 1280, height: 560 });
    await put("30s");
    await open("/admin");
    await button("Edit long").click();
    await put("40s");
    await button("Save").click();
    const box = await dialog().getByRole("alert").boundingBox();
    const frame = await dialog().boundingBox();
    expect(box && frame && box.y > frame.y && box.y + box.height < frame.y + frame.height).to.equal(true);
    await page.getByLabel("Overwrite the stored settings").check();
    await shows(dialog(), "Conflict: the group has changed");
  });

  it("says that a token's secret is lost with its response", async () => {
    await open("/admin");
    await button("Create token").click();
    await page.getByLabel("Name").fill("lost");
    const held = await confirmAndHold("Create", isWrite);
    await held.fetch();
    await held.abort();
    await shows(dialog(), "its secret is lost");
    await button("Revoke lost").waitFor();
  });

  it("reports a success, and only the last one", async () => {
    await editGroup("brief");
    await button("Save").click();
    await shows(outcomes(), "The group brief was changed.");
    await button("Delete brief").click();
    await button("Delete", dialog()).click();
    await shows(outcomes(), "The group brief was deleted.");
    expect(await page.getByText("was changed").count()).to.equal(0);
  });
}

function testFieldErrors(): void {
  const cases = {
    "Create token": [{ Name: " " }, { Name: "fine", "Expires after": "soon" }, { "Read prefixes": "k".repeat(5_000) }],
    "Create group": [
      { URL: cacheOrigin, Name: "a/b" },
      { Name: "fine", URL: "nowhere" },
      { URL: cacheOrigin, "Stale while revalidate": "1s" },
      { "Load timeout": "1h" },
      { "Time to live": "soon" },
      { "Memory limit per node": "much" },
    ],
    "Add member": [
      { "HTTP address": "nowhere", "Raft address": "nowhere", Id: "a b" },
      { Id: "n9", "HTTP address": "no port" },
      {
        get "HTTP address"() {
          return new URL(origin).host;
        },
        "Raft address": "no port",
      },
    ],
  };
  for (const [opener, steps] of Object.entries(cases))
    it(`names the field that "${opener}" rejects, until a field changes`, async () => {
      await open("/admin");
      await button(opener).click();
      if (opener === "Create group") await dialog().getByLabel("Source").selectOption("origin");
      for (const step of steps) {
        for (const [label, text] of Object.entries(step)) await dialog().getByLabel(label, { exact: true }).fill(text);
        await dialog().getByRole("alert").waitFor({ state: "detached" });
        await dialog().locator("[type=submit]").click();
        expect(await dialog().getByRole("alert").locator("div").textContent()).to.match(
          new RegExp(`^"${Object.keys(step).at(-1)}" (?!of|.*ttl)`),
        );
      }
      problems = problems.filter((problem) => !problem.includes("status of 400"));
    });
}

function testEvents(): void {
  it("have a time only if the page was watching", async () => {
    const report = (await (await fetch(`${origin}/cluster/status`)).json()) as ClusterReport;
    const [self] = report.members;
    const down = { ...self, id: "n2", status: undefined, error: { kind: "stopped", detail: "stopped" } };
    const up = { ...self, id: "n2", status: { ...self?.status, id: "n2", role: "follower" } };
    let other: object = up;
    await page.route("**/cluster/status", (route) => route.fulfill({ json: { ...report, members: [self, other] } }));
    const timesOf = async (text: string): Promise<number> => {
      const event = page.getByRole("list", { name: "Recent events" }).getByRole("listitem").filter({ hasText: text });
      await event.waitFor();
      return await event.locator("time").count();
    };
    await page.clock.setFixedTime(1_000_000);
    await open("/cluster");
    expect(await timesOf("n1 leads")).to.equal(0);

    await open("/admin");
    await button("Create group").waitFor();
    other = down;
    await open("/cluster");
    expect(await timesOf("n2 is down")).to.equal(0);

    other = up;
    expect(await timesOf("n2 responds again")).to.equal(1);
  });
}
