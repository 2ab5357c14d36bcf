/**
 * @module
 * Compiles, then bundles. Plain JavaScript without imports from packages, because it may run before any is installed.
 *
 * - `all`: the product, the scripts and the tests.
 * - `unchecked`: the same without checking types, which takes half the time.
 * - `product`: only what the package contains.
 * - `prepack`: the product, after installing the tools if they are missing.
 * - `prepare`: the product, if there are sources and tools. npm runs this when it installs from git or from a folder.
 */

import { execSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";

const manifests = ["package.json", "tsconfig.base.json", "node_modules/.package-lock.json"];
const bundleInputs = ["src", "workers", "scripts/bundle.mjs", ...manifests];
/** The compiler also writes to `dist/src`, and may overwrite a bundle there. */
const bundleOutputs = ["dist/src", "dist/threads", "dist/commonjs", "dist/console"];
const stampPath = "dist/bundle.stamp";

/** Prints to stderr, because `npm pack` prints its result to stdout. Exits if the command fails. */
function run(command) {
  try {
    execSync(command, { stdio: ["ignore", 2, 2] });
  } catch ({ status }) {
    process.exit(status ?? 1);
  }
}

/** A hash of the names, sizes and modification times of these files and folders. */
function stampOf(roots) {
  const hash = createHash("sha256");
  const visit = (path) => {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) for (const name of readdirSync(path)) visit(`${path}/${name}`);
    else if (!path.endsWith(".tsbuildinfo")) hash.update(`${path} ${stats?.size} ${stats?.mtimeMs}\n`);
  };
  for (const root of roots) visit(root);
  return hash.digest("hex");
}

async function build(project, flags = "") {
  // Before the build, so that the next one sees a change that is made meanwhile.
  const inputs = stampOf(bundleInputs);
  run(`node node_modules/typescript/bin/tsc -b ${project} ${flags}`);
  if (existsSync(stampPath) && readFileSync(stampPath, "utf8") === inputs + stampOf(bundleOutputs)) return;
  await import("./bundle.mjs");
  writeFileSync(stampPath, inputs + stampOf(bundleOutputs));
}

const hasTools = existsSync("node_modules/typescript");

switch (process.argv[2]) {
  case "all":
    await build(".");
    break;
  case "unchecked":
    await build(".", "--noCheck");
    break;
  case "product":
    await build("src");
    break;
  case "prepack":
    if (!hasTools) run("npm ci --include=dev");
    await build("src");
    break;
  case "prepare":
    // Whatever follows `npm ci` builds what it needs.
    if (process.env.npm_command !== "ci" && hasTools && existsSync("src/cli")) await build("src");
    break;
  default:
    process.stderr.write("usage: node scripts/build.mjs all | unchecked | product | prepack | prepare\n");
    process.exitCode = 2;
}
