/**
 * @module
 * Whether a node did not start because its files belong to another user, as after a restore: they are not damaged.
 */

import { accessSync, constants, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import { errorCode } from "../disk/files.ts";

/** Of a node. Whatever else lies there, as `lost+found`, is none of its business. */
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

/** Throws a `StartError` that names the first part of a node's data below `root` which may not be read, and says what to do. */
export function requireReadable(root: string): void {
  const path = firstOf(nodeParts, (name) => unreadableIn(join(root, name)));
  if (path === undefined) return;
  throw new StartError(
    `${path} belongs to another user, and this one may not read it: make this user the owner of all of ${root} (chown -R)`,
  );
}

/** The path itself, or one below it. */
function unreadableIn(path: string): string | undefined {
  try {
    accessSync(path, constants.R_OK);
    if (!statSync(path).isDirectory()) return undefined;
    const names = readdirSync(path).filter((name) => name !== "lost+found");
    return firstOf(names, (name) => unreadableIn(join(path, name)));
  } catch (error) {
    // Whatever else is wrong with it is found by who needs it.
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
