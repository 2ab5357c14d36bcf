/**
 * @module
 * What a directory keeps of its healing, in `healing.json`, so that a crash at any step is gone on from.
 */

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { isError } from "../../base/errors/caught.ts";
import { errorCode, writeFileDurably } from "../../storage/disk/files.ts";

export interface HealingRecord {
  /** What is lost, in words, until a new member has taken the place; null: nothing. */
  readonly loss: string | null;
  /** The incarnation that the cluster was asked to give up, and whether it was to stay a learner; null: none yet. */
  readonly givenUp: { readonly incarnation: string; readonly learner: boolean } | null;
  /** Why no node may start on this directory again: its log contradicts the cluster's. Absent otherwise. */
  readonly divergence?: string;
  /** Milliseconds since 1970, of each time that it was healed lately. */
  readonly healedAt: readonly number[];
}

export const emptyRecord: HealingRecord = { loss: null, givenUp: null, healedAt: [] };

/** Without one, and when it is damaged, the directory was never healed: what is lost is found again. */
export async function readRecord(directory: string): Promise<HealingRecord> {
  try {
    const record: unknown = JSON.parse(await readFile(pathIn(directory), "utf8"));
    return isRecord(record) ? record : emptyRecord;
  } catch (cause) {
    if (errorCode(cause) === "ENOENT" || (isError(cause) && cause.name === "SyntaxError")) return emptyRecord;
    throw cause;
  }
}

export async function writeRecord(directory: string, record: HealingRecord): Promise<void> {
  await writeFileDurably(pathIn(directory), Buffer.from(`${JSON.stringify(record, null, 2)}\n`));
}

/** For the next start: what a node that runs has found to be lost. */
export async function noteLoss(directory: string, loss: string): Promise<void> {
  await writeRecord(directory, { ...(await readRecord(directory)), loss });
}

/** For all later starts. */
export async function noteDivergence(directory: string, divergence: string): Promise<void> {
  await writeRecord(directory, { ...(await readRecord(directory)), divergence });
}

function pathIn(directory: string): string {
  return join(directory, "healing.json");
}

function isRecord(value: unknown): value is HealingRecord {
  if (typeof value !== "object" || value === null) return false;
  const { loss, givenUp, divergence, healedAt } = value as Readonly<Record<string, unknown>>;
  if (loss !== null && typeof loss !== "string") return false;
  if (divergence !== undefined && typeof divergence !== "string") return false;
  if (givenUp !== null && !isGivenUp(givenUp)) return false;
  return Array.isArray(healedAt) && healedAt.every((time) => typeof time === "number");
}

function isGivenUp(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const { incarnation, learner } = value as Readonly<Record<string, unknown>>;
  return typeof incarnation === "string" && typeof learner === "boolean";
}
