/**
 * @module
 * `.balsa/<name>`: the data of an instance that runs alone. File watchers skip it because of the dot.
 *
 *     .balsa/<name>/             the data of development
 *     .balsa/<name>/development  an empty file. 0.4 wrote none, and kept the data of tests in this directory too
 *     .balsa/.test/<name>/       the data of tests
 */

import { createHash } from "node:crypto";
import { readdir, writeFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { isError } from "../../base/errors/caught.ts";
import { warnOnce } from "../../client/support/warn.ts";
import { type Variables, variableValue } from "../../cluster/options/variables.ts";
import { makeDataDirectory } from "../../storage/directory/data-directory.ts";
import { unwritableError } from "../../storage/directory/unwritable.ts";
import { errorCode, isAccessible, syncDirectory } from "../../storage/disk/files.ts";

const testFolder = ".test";
const developmentFile = "development";

/** Creates `.balsa` with a `.gitignore` that covers itself, and returns the path for this name. Throws a StartError. */
export async function makeProjectDirectory(cwd: string, name: string, env: Variables): Promise<string> {
  const folder = resolve(cwd, ".balsa");
  await makeDataDirectory(folder);
  await createFile(join(folder, ".gitignore"), "*\n");
  const directory = join(folder, folderNameOf(name));
  if (await isSharedWithTests(directory)) {
    if (isTest(env))
      warnOnce(
        `auto: tests share ${directory} with development, because Balsa 0.4 created it. To give tests their own ` +
          `data, create the empty file ${join(directory, developmentFile)}, or delete the directory`,
      );
    return directory;
  }
  if (isTest(env)) return join(folder, testFolder, folderNameOf(name));
  await makeDataDirectory(directory);
  await createFile(join(directory, developmentFile), "");
  await syncDirectory(directory).catch((error: unknown) => {
    throw isError(error) ? unwritableError(error.message, error.cause) : error;
  });
  return directory;
}

/** The directories in `.balsa` that `makeProjectDirectory` returns in this environment, for any name. */
export async function listProjectDirectories(cwd: string, env: Variables): Promise<readonly string[]> {
  const folder = resolve(cwd, ".balsa");
  const directories = await directoriesIn(folder);
  if (!isTest(env)) return directories;
  const ofTests = await directoriesIn(join(folder, testFolder));
  for (const directory of directories) if (await isSharedWithTests(directory)) ofTests.push(directory);
  return ofTests;
}

/** For a result of `makeProjectDirectory`. */
export function isTestDirectory(directory: string): boolean {
  return basename(dirname(directory)) === testFolder;
}

function isTest(env: Variables): boolean {
  return variableValue(env["NODE_ENV"], "string")?.toLowerCase() === "test";
}

/** Checks in this order, because another process may create both meanwhile: first the file, then `auto`. */
async function isSharedWithTests(directory: string): Promise<boolean> {
  return (await isAccessible(join(directory, "auto"))) && !(await isAccessible(join(directory, developmentFile)));
}

async function directoriesIn(folder: string): Promise<string[]> {
  const names = await readdir(folder).catch(() => []);
  return names.filter((name) => !name.startsWith(".")).map((name) => join(folder, name));
}

/** Leaves an existing file as it is. */
async function createFile(file: string, content: string): Promise<void> {
  await writeFile(file, content, { flag: "wx" }).catch((cause: unknown) => {
    if (errorCode(cause) !== "EEXIST") throw unwritableError(`${file} cannot be written: ${errorCode(cause)}`, cause);
  });
}

/** A name that is no portable file name gets a hash, so that different names keep different folders. */
function folderNameOf(name: string): string {
  if (/^\w(?:[\w.-]*\w)?$/.test(name)) return name;
  const hash = createHash("sha256").update(name).digest("hex").slice(0, 8);
  return `${name.replaceAll(/[^\w-]/g, "_")}-${hash}`;
}
