/**
 * @module
 * The console's link that an app prints, in a real Chromium.
 */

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

  /** `options` is code. */
  async function linkOf(options = ""): Promise<URL> {
    const program = `import { auto } from "${import.meta.resolve("balsa")}";
      await auto({ name: "shop", ${options} });`;
    const child = new Child(process.execPath, ["--input-type=module", "-e", program], { cwd, env: {} });
    children.push(child);
    const printed = (): string | undefined => /console is at (\S+)\n/.exec(String(child.output("stderr")))?.[1];
    return new URL(await until("it prints the link", printed, 60_000));
  }

  it("has the token only for .balsa, and only on stderr", async () => {
    const { hash } = await linkOf();
    expect(`${hash}\n`).to.equal(`#token=${await readFile(join(cwd, ".balsa/shop/auto/token"), "utf8")}`);
    for (const options of ["log: ({ message }) => console.error(message)", 'data: "data"'])
      expect((await linkOf(options)).hash, options).to.equal("");
  });

  it("signs in, and leaves the address", async function () {
    const path = findChromium() ?? skip(this, "no Chromium is on the PATH, and CHROMIUM names none");
    const link = await linkOf();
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
      expect(problems).to.eql([]);
    }
  });
});
