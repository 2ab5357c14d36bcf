/**
 * @module
 * Checks the tables of a state before LevelDB opens them, because it may then merge a damaged table into others.
 *
 * A process that is killed during a flush or a merge leaves a table without a footer. That is no damage, and LevelDB
 * deletes the file when it opens. So such a table counts as damaged only if it is still there afterwards.
 */

import { statSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { DamageError } from "../../../base/errors/balsa-error.ts";
import { inlineJobs, type SnapshotJobs } from "../../snapshot/jobs.ts";
import { lacksFooter } from "./table-file.ts";

const tablePattern = /\.(ldb|sst)$/;
/** A state within both limits is verified in milliseconds. A pool thread takes longer to start, and 10 MiB of memory. */
const smallState = { tablesMax: 32, bytesMax: 4 * 1024 * 1024 };

export interface InspectedTables {
  /** Why LevelDB must not open the directory; null if it may. */
  readonly damage: string | null;
  /** Throws `DamageError` if LevelDB has kept a table without a footer. */
  checkAfterOpen(): void;
}

export async function inspectTables(path: string, pool: SnapshotJobs): Promise<InspectedTables> {
  const names = await readdir(path);
  const tables = names.filter((name) => tablePattern.test(name));
  // LevelDB would create a new database there, delete the tables, and keep only its journal.
  if (tables.length > 0 && !names.includes("CURRENT"))
    return { damage: "it has tables, and LevelDB's file CURRENT is missing", checkAfterOpen: () => undefined };
  const jobs = (await isSmallState(path, tables)) ? inlineJobs : pool;
  const results = await Promise.all(
    tables.map(async (name) => ({ name, reason: await jobs.inspectTable(join(path, name)) })),
  );
  const damaged = results.find(({ reason }) => reason !== null && reason !== lacksFooter);
  const unfinished = results
    .filter(({ reason }) => reason === lacksFooter)
    .map(({ name }) => ({ name, version: versionOf(join(path, name)) }));
  return {
    damage: damaged === undefined ? null : `${damaged.name} is damaged, ${damaged.reason}`,
    checkAfterOpen() {
      const kept = unfinished.find(({ name, version }) => versionOf(join(path, name)) === version);
      if (kept !== undefined) throw new DamageError(`${kept.name} is damaged, ${lacksFooter}`);
    },
  };
}

/** LevelDB may give a new table the name of one that it has deleted. */
function versionOf(path: string): string | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats && `${stats.size} ${stats.mtimeMs}`;
}

async function isSmallState(path: string, tables: readonly string[]): Promise<boolean> {
  if (tables.length > smallState.tablesMax) return false;
  const files = await Promise.all(tables.map((name) => stat(join(path, name))));
  return files.reduce((bytes, { size }) => bytes + size, 0) <= smallState.bytesMax;
}
