/**
 * @module
 * Installs this build into a test's project.
 */

import { join } from "node:path";
import type { Context } from "mocha";
import { install, Skipped } from "../../../scripts/install/project.ts";
import { packBuild } from "../../../scripts/install/source.ts";

/** Also installs `packages`. Skips the test if the registry is unreachable. */
export async function installPacked(test: Context, cwd: string, packages: readonly string[]): Promise<void> {
  await packBuild(join(cwd, "balsa.tgz"));
  try {
    const npm = ["npm", "install", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
    await install([...npm, "./balsa.tgz", ...packages], cwd);
  } catch (cause) {
    if (!(cause instanceof Skipped)) throw cause;
    process.stdout.write(`skipped: ${cause.message}\n`);
    test.skip();
  }
}
