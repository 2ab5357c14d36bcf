/**
 * @module
 * The progress of a resync, stored in `healing.json` so that it can resume after a crash at any step.
 */

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { isError } from "../../base/errors/caught.ts";
import { isObject } from "../../base/json/object.ts";
import { errorCode, writeFileDurably } from "../../storage/disk/files.ts";

export interface HealingRecord {
  /** Describes the lost data, until the resync has prepared the directory. Null if nothing is lost. */
  readonly loss: string | null;
  /** The incarnation whose removal was requested, and whether it was a permanent learner. Null before that request. */
  readonly givenUp: { readonly incarnation: string; readonly learner: boolean } | null;
  /** Why no node may start on this directory again: its log contradicts the cluster's. Absent otherwise. */
  readonly divergence?: string;
  /** The times of recent resyncs, in Unix milliseconds. */
  readonly healedAt: readonly number[];
}

export const emptyHealingRecord: HealingRecord = { loss: null, givenUp: null, healedAt: [] };

/** A missing or damaged file counts as an empty record. Any loss is then detected again. */
export async function readHealingRecord(directory: string): Promise<HealingRecord> {
  try {
    const record: unknown = JSON.parse(await readFile(pathIn(directory), "utf8"));
    return isRecord(record) ? record : emptyHealingRecord;
  } catch (cause) {
    if (errorCode(cause) === "ENOENT" || (isError(cause) && cause.name === "SyntaxError")) return emptyHealingRecord;
    throw cause;
  }
}

export async function writeHealingRecord(directory: string, record: HealingRecord): Promise<void> {
  await writeFileDurably(pathIn(directory), Buffer.from(`${JSON.stringify(record, null, 2)}\n`));
}

/** Records a loss for the node's next start, or a divergence, which blocks all later starts. */
export async function updateHealingRecord(directory: string, change: Partial<HealingRecord>): Promise<void> {
  await writeHealingRecord(directory, { ...(await readHealingRecord(directory)), ...change });
}

function pathIn(directory: string): string {
  return join(directory, "healing.json");
}

function isRecord(value: unknown): value is HealingRecord {
  if (!isObject(value)) return false;
  const { loss, givenUp, divergence, healedAt } = value;
  if (loss !== null && typeof loss !== "string") return false;
  if (divergence !== undefined && typeof divergence !== "string") return false;
  if (givenUp !== null && !isGivenUp(givenUp)) return false;
  return Array.isArray(healedAt) && healedAt.every((time) => typeof time === "number");
}

function isGivenUp(value: unknown): boolean {
  return isObject(value) && typeof value["incarnation"] === "string" && typeof value["learner"] === "boolean";
}
