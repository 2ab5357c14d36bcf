/**
 * @module
 * Carries the revoked node ids into a recovered cluster, so that the certificate of a removed node stays worthless.
 *
 * A backup has no members. So the ids are saved beside it in `recovery/`, where an interrupted recovery finds them again.
 */

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { StorageError } from "../../base/errors/balsa-error.ts";
import type { Configuration } from "../../raft/types.ts";
import { recoveryIn } from "../../storage/directory/data-directory.ts";
import { errorCode, writeFileDurably } from "../../storage/disk/files.ts";

/** The ids, with a cluster level that has them. Empty if no id is revoked. */
export type Revocations = Pick<Configuration, "level" | "revoked">;

export async function saveRevocations(root: string, { level, revoked }: Revocations): Promise<void> {
  await writeFileDurably(pathIn(root), Buffer.from(JSON.stringify(revoked === undefined ? {} : { level, revoked })));
}

/** Empty if an earlier release started the recovery. Throws a StorageError if the file is damaged. */
export async function readRevocations(root: string): Promise<Revocations> {
  try {
    const { level, revoked }: Readonly<Record<string, unknown>> = JSON.parse(await readFile(pathIn(root), "utf8"));
    if (revoked === undefined) return {};
    if (typeof level === "number" && Array.isArray(revoked)) return { level, revoked: revoked.map(String) };
    throw new Error("it holds no list of ids");
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return {};
    throw new StorageError(`cannot read ${pathIn(root)}: ${errorCode(cause)}`, { cause });
  }
}

function pathIn(root: string): string {
  return join(recoveryIn(root), "revoked.json");
}
