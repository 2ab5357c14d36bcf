/**
 * @module
 * Provides another build of Balsa to compare with: a git revision, built in its own directory, or an existing build.
 */

import { existsSync, readFileSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import { runInGroup } from "./child.ts";

export interface Build {
  /** The build's name in the report. */
  readonly name: string;
  /** The compiled command line. */
  readonly binary: string;
}

export interface BuildPaths {
  /** The repository under test. Its `node_modules` is reused if the other build has the same lock file. */
  readonly root: string;
  /** Where to build. It must not exist yet, and the caller removes it. */
  readonly directory: string;
}

/** `against` is a git revision, or else a directory whose build is used as it is. Throws if it is neither. */
export async function buildOf(against: string, paths: BuildPaths): Promise<Build> {
  const { root } = paths;
  const commit = await commitOf(root, against);
  if (commit !== undefined) return await buildRevision(commit, paths);
  if (!existsSync(join(against, "package.json")))
    throw new Error(`${against} is no revision of the repository in ${root}, and no directory that holds a build`);
  const binary = binaryIn(resolve(against));
  if (!existsSync(binary)) throw new Error(`${against} is not built: run \`npm ci && npm run build\` there`);
  return { name: `the build in ${against}`, binary };
}

/** Imports an entry point, such as `balsa/client`, from the package in `directory`. */
export async function importFrom<Module>(directory: string, entry: string): Promise<Module> {
  return (await import(entryUrl(directory, entry))) as Module;
}

export function entryUrl(directory: string, entry: string): string {
  return pathToFileURL(createRequire(join(directory, "package.json")).resolve(entry)).href;
}

/**
 * Bundles an app whose memory is measured, and returns the bundle's path. Node.js would need 20 MiB more to strip its
 * types. The folder has the depth that `src/cluster/package-files.ts` expects.
 */
export function bundleApp(source: URL): string {
  const path = fileURLToPath(source);
  const name = `${basename(dirname(path))}-${basename(path, ".ts")}.js`;
  const outfile = join(import.meta.dirname, "../../dist/scripts/apps", name);
  buildSync({ entryPoints: [path], outfile, bundle: true, packages: "external", platform: "node", format: "esm" });
  return outfile;
}

/** The full commit hash; undefined if the revision does not exist. */
export async function commitOf(root: string, revision: string): Promise<string | undefined> {
  const args = ["-C", root, "rev-parse", "--quiet", "--verify", "--end-of-options", `${revision}^{commit}`];
  const output = await runInGroup("git", args).catch(() => "");
  return output === "" ? undefined : output.trim();
}

async function buildRevision(commit: string, { root, directory }: BuildPaths): Promise<Build> {
  // Unlike a worktree, a clone leaves no trace in the repository if it is not cleaned up.
  await runInGroup("git", ["clone", "--quiet", "--shared", "--no-checkout", root, directory]);
  await runInGroup("git", ["-C", directory, "checkout", "--quiet", "--detach", commit]);
  if (haveSamePackages(root, directory)) symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
  else await runInGroup("npm", ["ci", "--prefer-offline", "--no-audit", "--no-fund"], directory);
  // `prepack` builds only the product, without the tests. Release 0.1 lacks it.
  const script = manifestIn(directory).scripts?.prepack === undefined ? "build" : "prepack";
  await runInGroup("npm", ["run", script], directory);
  const name = await runInGroup("git", ["-C", directory, "log", "-1", "--format=%h %s"]);
  return { name: name.trim(), binary: binaryIn(directory) };
}

function haveSamePackages(root: string, directory: string): boolean {
  const lock = "package-lock.json";
  return (
    existsSync(join(root, "node_modules")) && readFileSync(join(root, lock)).equals(readFileSync(join(directory, lock)))
  );
}

interface Manifest {
  readonly bin?: { readonly balsa?: string };
  readonly scripts?: { readonly prepack?: string };
}

function manifestIn(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as Manifest;
}

function binaryIn(directory: string): string {
  const { bin } = manifestIn(directory);
  if (bin?.balsa === undefined) throw new Error(`the package in ${directory} has no command \`balsa\``);
  return join(directory, bin.balsa);
}
