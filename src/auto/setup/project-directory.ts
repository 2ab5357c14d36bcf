/**
 * @module
 * `.balsa/<name>`: the data of an instance that runs alone. File watchers skip it because of the dot.
 *
 *     .balsa/<name>/        the data of development
 *     .balsa/.test/<name>/  the data of tests
 */

import { createHash } from "node:crypto";
import { readdir, writeFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { type Variables, variableValue } from "../../cluster/options/variables.ts";
import { makeDataDirectory } from "../../storage/directory/data-directory.ts";
import { unwritableError } from "../../storage/directory/unwritable.ts";
import { errorCode } from "../../storage/disk/files.ts";

const testFolder = ".test";

/** Creates `.balsa` with a `.gitignore` that covers itself, and returns the path for this name. Throws a StartError. */
export async function makeProjectDirectory(cwd: string, name: string, env: Variables): Promise<string> {
  const folder = resolve(cwd, ".balsa");
  await makeDataDirectory(folder);
  await hideFromGit(folder);
  return join(projectFolder(cwd, env), folderNameOf(name));
}

/** The directories in `.balsa` that `makeProjectDirectory` returns in this environment, for any name. */
export async function listProjectDirectories(cwd: string, env: Variables): Promise<readonly string[]> {
  const folder = projectFolder(cwd, env);
  const names = await readdir(folder).catch(() => []);
  return names.filter((name) => !name.startsWith(".")).map((name) => join(folder, name));
}

/** Whether `makeProjectDirectory` could have returned this path. */
export function isProjectDirectory(directory: string, cwd: string, env: Variables): boolean {
  return dirname(resolve(cwd, directory)) === projectFolder(cwd, env);
}

/** For a result of `makeProjectDirectory`. */
export function isTestDirectory(directory: string): boolean {
  return basename(dirname(directory)) === testFolder;
}

function projectFolder(cwd: string, env: Variables): string {
  return resolve(cwd, ".balsa", isTest(env) ? testFolder : ".");
}

/** `node --test` sets no NODE_ENV. It runs a file in a child with NODE_TEST_CONTEXT, or without isolation in itself. */
function isTest(env: Variables): boolean {
  if (variableValue(env["NODE_ENV"], "string")?.toLowerCase() === "test") return true;
  return variableValue(env["NODE_TEST_CONTEXT"], "string") !== undefined || process.execArgv.includes("--test");
}

/** Adds a `.gitignore` that also covers itself. Leaves an existing one as it is. Throws a StartError. */
export async function hideFromGit(directory: string): Promise<void> {
  const file = join(directory, ".gitignore");
  await writeFile(file, "*\n", { flag: "wx" }).catch((cause: unknown) => {
    if (errorCode(cause) !== "EEXIST") throw unwritableError(`${file} cannot be written: ${errorCode(cause)}`, cause);
  });
}

/** A name that is no portable file name gets a hash, so that different names keep different folders. */
function folderNameOf(name: string): string {
  if (/^\w(?:[\w.-]*\w)?$/.test(name)) return name;
  const hash = createHash("sha256").update(name).digest("hex").slice(0, 8);
  return `${name.replaceAll(/[^\w-]/g, "_")}-${hash}`;
}
