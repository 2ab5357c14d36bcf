/**
 * @module
 * Detects files that belong to another user, as after a restore, so that they are not mistaken for damaged ones.
 */

import { accessSync, constants, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import { errorCode } from "../disk/files.ts";

/** The entries of a data directory that belong to the node. It ignores all others, such as `lost+found`. */
export const nodeParts: readonly string[] = [
  "identity.json",
  "begun",
  "watermark",
  "witness.json",
  "healing.json",
  "vote-hold",
  "log",
  "state",
  "snapshots",
];

/** Throws a `StartError` that names the first unreadable part of the node's data below `root`, and how to fix it. */
export function requireReadable(root: string): void {
  const path = firstOf(nodeParts, (name) => unreadableIn(join(root, name)));
  if (path === undefined) return;
  throw new StartError(
    `${path} belongs to another user, and this one may not read it: make this user the owner of all of ${root} (chown -R)`,
  );
}

/** The first path, at or below `path`, that this user may not read. */
function unreadableIn(path: string): string | undefined {
  try {
    accessSync(path, constants.R_OK);
    if (!statSync(path).isDirectory()) return undefined;
    const names = readdirSync(path).filter((name) => name !== "lost+found");
    return firstOf(names, (name) => unreadableIn(join(path, name)));
  } catch (error) {
    // Other errors are reported by the code that opens the file.
    return errorCode(error) === "EACCES" ? path : undefined;
  }
}

function firstOf(names: readonly string[], find: (name: string) => string | undefined): string | undefined {
  for (const name of names) {
    const found = find(name);
    if (found !== undefined) return found;
  }
  return undefined;
}
