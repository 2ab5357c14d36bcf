/**
 * @module
 * What follows when a row differs from its mirror. A start does not read all rows, so the file `DAMAGED` tells it.
 */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DamageError } from "../../../base/errors/balsa-error.ts";
import { privateFileMode } from "../../disk/files.ts";

export const mismatch = "a row differs from its mirror";

export class MismatchError extends DamageError {}

/** Marks the generation as damaged, and returns the error that stops the node. */
export function recordMismatch(generationPath: string): MismatchError {
  try {
    writeFileSync(markerPath(generationPath), "", { mode: privateFileMode });
  } catch {
    // The node still stops. If its next start misses the damage, a read finds it again.
  }
  return new MismatchError(`the state is damaged, and the next start rebuilds it: ${mismatch}`);
}

export function hasMismatch(generationPath: string): boolean {
  return existsSync(markerPath(generationPath));
}

function markerPath(generationPath: string): string {
  return join(generationPath, "DAMAGED");
}
