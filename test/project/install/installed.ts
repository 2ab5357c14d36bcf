/**
 * @module
 * The package in an empty project, installed by npm. `.ci/run` runs this; `npm test` does not, since it needs the registry.
 * `npm run install-check` tries the other package managers.
 */

import { join } from "node:path";
import { before, type Context, describe, it } from "mocha";
import { withoutScripts } from "../../../scripts/install/methods.ts";
import { checkTypes, Skipped, tryInstall } from "../../../scripts/install/project.ts";
import { packBuild, type Source } from "../../../scripts/install/source.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { followTutorial } from "./tutorial.ts";

async function unlessSkipped(test: Context, work: Promise<void>): Promise<void> {
  try {
    await work;
  } catch (cause) {
    if (!(cause instanceof Skipped)) throw cause;
    process.stdout.write(`skipped: ${cause.message}\n`);
    test.skip();
  }
}

describe("the installed package", function () {
  this.timeout(300_000);
  let source: Source;

  before(async () => {
    const directory = temporaryDirectory();
    source = { directory, tarball: join(directory, "balsa.tgz"), gitUrl: "" };
    await packBuild(source.tarball);
  });

  it("runs a node without install scripts", async function () {
    await unlessSkipped(this, tryInstall(withoutScripts, source));
  });

  it("takes a reader through the tutorial", async function () {
    await unlessSkipped(this, followTutorial(source));
  });

  it("has types that TypeScript finds", async function () {
    await unlessSkipped(this, checkTypes(source, [7]));
  });
});
