/**
 * @module
 * What the console reports after a voter has died, was cut off or was removed, in a real Chromium.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { Locator } from "playwright-core";
import { startCluster } from "../../../src/index.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { skip } from "../../support/host/platform.ts";

describe("the console after the leader has died", function () {
  this.timeout(120_000);

  it("has no figures for that node, and says what the cluster survives now", async function () {
    const path = findChromium() ?? skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    await using cluster = await startCluster();
    await using browser = await launchChromium(path);
    const dead = await cluster.leader();
    const alive = cluster.nodes.find((node) => node !== dead) ?? dead;
    const origin = String(alive.httpUrl);
    const page = await browser.newPage({ reducedMotion: "reduce" });
    const problems = recordProblems(page, [origin]);
    const shows = (text: string): Promise<void> => page.getByText(text).first().waitFor();
    const rowOf = (table: string): Locator =>
      page.getByRole("table", { name: table }).getByRole("row").filter({ hasText: dead.id });
    await page.goto(`${origin}/ui#/cluster`);
    await rowOf("Nodes").getByText("Leader").waitFor();
    await page.getByRole("link", { name: "Administration" }).click();
    await shows("3 voters and survives the loss of 1");

    await dead.crash();
    await cluster.client.put("later", "");
    await shows(`While ${dead.id} is unhealthy, it survives no further loss`);
    await rowOf("Members").getByText("unknown", { exact: true }).waitFor();
    for (const [id, text] of [
      [dead.id, "2 voters and survives no loss of a voter"],
      [alive.id, `2 voters. While ${dead.id} is unhealthy, it has no healthy majority`],
    ] as const) {
      await page.getByRole("button", { name: `Remove ${id}` }).press("Enter");
      await shows(text);
      await page.keyboard.press("Escape");
      await page.locator("dialog").waitFor({ state: "detached" });
    }

    // First with the status that this page saw before, and then with the new leader's view alone.
    for (const open of [() => page.getByRole("link", { name: "Cluster" }).click(), () => page.reload()]) {
      await open();
      await rowOf("Nodes").getByText("No link").waitFor();
      await shows("so one more failure stops the cluster");
      const figures = (await rowOf("Nodes").getByRole("cell").allTextContents()).slice(4);
      expect(figures).to.deep.equal(["–", "–", "–", "–", "–", "unknown", "–"]);
      expect(await page.locator(".node.absent .lag").textContent()).to.equal("lag unknown");
      expect(await page.locator(".node.absent .cell").count()).to.equal(0);
    }
    expect(problems).to.deep.equal([]);
  });
});

describe("the console while a voter is cut off", function () {
  this.timeout(120_000);

  it("does not count it as up, and says at its own console that it was removed, also after a restart", async function () {
    const path = findChromium() ?? skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    await using cluster = await startCluster();
    await using browser = await launchChromium(path);
    const leader = await cluster.leader();
    const cut = cluster.nodes.find((node) => node !== leader) ?? leader;
    const origins = [leader, cut].map(({ httpUrl }) => String(httpUrl));
    const page = await browser.newPage({ reducedMotion: "reduce" });
    const problems = recordProblems(page, origins);
    const shows = (text: string): Promise<void> => page.getByText(text).first().waitFor();
    await page.goto(`${origins[0]}/ui#/cluster`);
    await shows("3 of 3");
    await cluster.partition([cut.id]);
    for (const text of [`${cut.id} is unreachable`, "2 of 3", "one more failure stops the cluster"]) await shows(text);

    await leader.client.members.remove(cut.id);
    await cluster.heal();
    await page.goto(`${origins[1]}/ui#/cluster`);
    for (const text of ["This node was removed", `${cut.id} is not a member`, "2 of 2"]) await shows(text);
    expect(await page.getByText("No quorum").count()).to.equal(0);
    await cluster.restart(cut.id);
    await page.goto(`${origins[1]}/ui#/keys`);
    await page.reload();
    for (const text of ["This node was removed", "No keys yet"]) await shows(text);
    expect(problems).to.deep.equal([]);
  });
});
