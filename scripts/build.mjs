/**
 * @module
 * Builds `dist`. Plain JavaScript without imports from packages, because it may run before any is installed.
 *
 * - `bundles`: the code that the package contains. That is enough to run nodes, tests and scripts.
 * - `product`: also the package's declarations, which takes the compiler.
 * - `all`: also checks the types of the scripts and the tests.
 * - `prepack`: the product, after installing the tools if they are missing.
 * - `prepare`: the product, if there are sources and tools. npm runs this when it installs from git or from a folder.
 */

import { execSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { posix } from "node:path";

const manifests = ["package.json", "tsconfig.base.json", "node_modules/.package-lock.json"];
const bundleInputs = ["src", "workers", "scripts/bundle.mjs", ...manifests];
/** The compiler writes these too, so the bundler runs after it. */
const singleModules = ["dist/src/cli/main.js", "dist/src/cluster/traced-files.js"];
const bundleOutputs = ["dist/src/bundle", "dist/threads", "dist/commonjs", "dist/console", ...singleModules];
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
    else hash.update(`${path} ${stats?.size} ${stats?.mtimeMs}\n`);
  };
  for (const root of roots) visit(root);
  return hash.digest("hex");
}

/** Does nothing if the bundles are up to date. */
async function bundle() {
  // Before bundling, so that the next run sees a change that is made meanwhile.
  const inputs = stampOf(bundleInputs);
  if (existsSync(stampPath) && readFileSync(stampPath, "utf8") === inputs + stampOf(bundleOutputs)) return;
  await import("./bundle.mjs");
  writeFileSync(stampPath, inputs + stampOf(bundleOutputs));
}

/**
 * Keeps the declaration files that no public type reaches out of the package. Each folder gets its own rules, because
 * npm matches a file against every rule above it.
 */
function omitInternalTypes() {
  const { exports } = JSON.parse(readFileSync("package.json", "utf8"));
  const reached = new Set(Object.values(exports).flatMap(({ types }) => types ?? []));
  // The set grows while it is walked.
  for (const file of reached) {
    for (const [, path] of readFileSync(file, "utf8").matchAll(/\b(?:from |import[ (])"(\.[^"]+)\.[jt]s"/g))
      reached.add(`./${posix.join(file, "..", path)}.d.ts`);
  }
  const visit = (folder) => {
    const entries = readdirSync(folder, { withFileTypes: true });
    const internal = entries.filter(({ name }) => name.endsWith(".d.ts") && !reached.has(`${folder}/${name}`));
    if (internal.length === 0) rmSync(`${folder}/.npmignore`, { force: true });
    else writeFileSync(`${folder}/.npmignore`, internal.map(({ name }) => `/${name}\n`).join(""));
    for (const entry of entries) if (entry.isDirectory()) visit(`${folder}/${entry.name}`);
  };
  visit("./dist/src");
}

async function build(project) {
  run(`node node_modules/typescript/bin/tsc -b ${project}`);
  omitInternalTypes();
  await bundle();
}

const hasTools = existsSync("node_modules/typescript");

switch (process.argv[2]) {
  case "all":
    await build(".");
    break;
  case "bundles":
    await bundle();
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
    process.stderr.write("usage: node scripts/build.mjs bundles | product | all | prepack | prepare\n");
    process.exitCode = 2;
}
