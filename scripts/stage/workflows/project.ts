/**
 * @module
 * Installs this build beside the Workflow SDK from the registry, and builds the app of the folder `app` with Nitro.
 */

import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../../install/command.ts";
import type { Stage } from "../stage.ts";

export const sdkVersion = "5.13.2";
/** Without its bundler, Nitro would install that during a build. */
const packages = [`workflow@${sdkVersion}`, "nitro@3.0.26123000", "rolldown@1.6.0"];
const msMax = 600_000;

/** Returns the project's directory. `more` names further packages. */
export async function installProject(stage: Stage, more: readonly string[] = []): Promise<string> {
  stage.log("installing the Workflow SDK");
  const cwd = join(stage.directory, "project");
  mkdirSync(cwd);
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ name: "app", private: true, type: "module" }));
  const root = join(import.meta.dirname, "../../..");
  const tarball = (await runCommand(["npm", "pack", "--ignore-scripts", "--silent", root], { cwd, msMax })).trim();
  const install = ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"];
  await runCommand([...install, `./${tarball}`, ...packages, ...more], { cwd, msMax });
  return cwd;
}

/** Returns the release's directory. The first release lacks the code of `workflows/added.js`. */
export async function buildRelease(stage: Stage, project: string, release: "first" | "second"): Promise<string> {
  stage.log(`building the app's ${release} release`);
  const cwd = join(project, release);
  cpSync(join(import.meta.dirname, "app"), cwd, { recursive: true });
  if (release === "first") writeFileSync(join(cwd, "workflows/added.js"), "export {};\n");
  await runCommand([join(project, "node_modules/.bin/nitro"), "build"], { cwd, msMax });
  return cwd;
}
