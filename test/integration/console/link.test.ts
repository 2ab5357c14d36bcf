/**
 * @module
 * The console's link that an app prints, in a real Chromium.
 */

import { spawnSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Child } from "../../../scripts/stage/child.ts";
import { findChromium, launchChromium, recordProblems } from "../../support/browser.ts";
import { skip } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

describe("the console's link of a single app", function () {
  this.timeout(120_000);
  const children: Child[] = [];
  let cwd = "";

  beforeEach(() => {
    cwd = temporaryDirectory();
  });

  afterEach(async () => {
    for (const child of children.splice(0)) {
      child.process.kill("SIGKILL");
      await child.exited;
    }
  });

  const programOf = (options: string): string => `import { auto } from "${import.meta.resolve("balsa")}";
    await auto({ name: "shop", ${options} });`;

  async function lineOf(child: Child): Promise<string> {
    children.push(child);
    return await until(
      "it prints the link",
      () => /running alone: .*(?=\r?\n)/.exec(String(child.output("both")))?.[0],
      60_000,
    );
  }

  /** `options` is code. */
  async function linkOnTerminal(test: Mocha.Context, options = ""): Promise<URL> {
    if (process.platform !== "linux" || spawnSync("script", ["--version"]).status !== 0)
      skip(test, "it needs the program script of util-linux");
    const env = { PATH: process.env["PATH"], NODE: process.execPath, PROGRAM: programOf(options) };
    const command = 'exec "$NODE" --input-type=module -e "$PROGRAM"';
    const line = await lineOf(new Child("script", ["-qec", command, "/dev/null"], { cwd, env }));
    return new URL(line.slice(line.lastIndexOf(" ") + 1));
  }

  it("has the token only for .balsa, and only on stderr", async function () {
    const { hash } = await linkOnTerminal(this);
    expect(`${hash}\n`).to.equal(`#token=${await readFile(join(cwd, ".balsa/shop/auto/token"), "utf8")}`);
    for (const options of ["log: ({ message }) => console.error(message)", 'data: "data"'])
      expect((await linkOnTerminal(this, options)).hash, options).to.equal("");
  });

  it("names only the token's file in a pipe", async () => {
    const line = await lineOf(
      new Child(process.execPath, ["--input-type=module", "-e", programOf("")], { cwd, env: {} }),
    );
    const file = /Its token is in (.+)\. Its console is at \S+\/ui$/.exec(line)?.[1] ?? expect.fail(line);
    expect(line).to.not.include((await readFile(file, "utf8")).trim());
  });

  it("signs in until a sign-out, and leaves the address", async function () {
    const path = findChromium() ?? skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    const link = await linkOnTerminal(this);
    await using browser = await launchChromium(path);
    for (const isOpenAlready of [false, true]) {
      const page = await browser.newPage();
      const problems = recordProblems(page, [link.origin]);
      if (isOpenAlready) {
        await page.goto(`${link.origin}/ui`);
        await page.getByText("auto/token").waitFor();
      }
      const keys = page.getByRole("link", { name: "Keys", exact: true });
      await page.goto(link.href);
      await keys.waitFor();
      expect(page.url()).to.not.include("token");
      await page.reload();
      await keys.waitFor();
      await page.getByRole("banner").getByText("owner").waitFor();
      await page.getByRole("button", { name: "Sign out" }).click();
      await page.getByLabel("Token").fill("not a token");
      await page.keyboard.press("Enter");
      await page.getByText("This token is invalid").waitFor();
      await page.getByLabel("Token").fill("");
      await page.getByText("This token is invalid").waitFor({ state: "detached" });
      expect(problems).to.eql([]);
    }
  });
});
