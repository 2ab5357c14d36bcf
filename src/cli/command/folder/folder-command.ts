/**
 * @module
 * `balsa diff`, `copy`, `move` and `apply`: give a folder the keys of another folder, or of a directory.
 */

import { type Flags, UsageError } from "../args/resolve.ts";
import { escapeLine } from "../io/terminal.ts";
import { FolderError, folderOf, notify } from "./folder-error.ts";
import type { Plan } from "./plan.ts";
import { readDirectory } from "./read-directory.ts";
import { currentPosition, keysAt, pairsOf } from "./read-keys.ts";
import { runPlan } from "./run-plan.ts";

/** Returns the exit code. Throws a UsageError. */
export async function runCopy(name: "diff" | "copy" | "move", from: string, to: string, given: Flags): Promise<number> {
  const [source, target] = [folderOf(from), folderOf(to)];
  if (from.startsWith(to) || to.startsWith(from))
    throw new UsageError(escapeLine(`the folders ${JSON.stringify(from)} and ${JSON.stringify(to)} overlap`));
  const flags = name === "diff" ? { ...given, delete: true, dryRun: true } : given;
  return await runPlan({
    flags,
    rules: { deletes: flags["delete"] === true, moves: name === "move" },
    async read(connection) {
      const position = await currentPosition(connection, target);
      const targetKeyOf = (key: Uint8Array): Uint8Array => Buffer.concat([target, key.subarray(source.length)]);
      const [sources, targets] = [keysAt(connection, position, source), keysAt(connection, position, target)];
      return { position, pairs: pairsOf(sources, targets, targetKeyOf) };
    },
    check: (plan) => checkSource(plan, `${JSON.stringify(from)} has no keys`, flags),
  });
}

/** Returns the exit code. Throws a UsageError. */
export async function runApply(directory: string, prefix: string, flags: Flags): Promise<number> {
  if (directory === "") throw new UsageError("the directory's name is empty");
  const folder = folderOf(prefix);
  return await runPlan({
    flags,
    rules: { deletes: flags["delete"] === true, folderOfFiles: folder },
    async read(connection, progress) {
      const files = await readDirectory(directory, {
        folder,
        isRaw: flags["raw"] === true,
        signal: connection.signal,
        onFile: (count) => (progress.text = `reading: ${count} files so far`),
        onSkip: (path) => notify(`skipped ${JSON.stringify(path)}: its name begins with a dot`),
      });
      const position = await currentPosition(connection, folder);
      return { position, pairs: pairsOf(files, keysAt(connection, position, folder)) };
    },
    check: (plan) => checkSource(plan, `${JSON.stringify(directory)} has no files`, flags),
  });
}

/** A mistyped source, or a failed checkout, must not empty the target. */
function checkSource({ sources }: Plan, lack: string, flags: Flags): void {
  if (sources > 0) return;
  const problem = `${lack}, or only skipped ones`;
  if (flags["delete"] !== true || flags["dryRun"] === true) return notify(problem);
  throw new FolderError(`${problem}, so --delete is rejected; balsa del --prefix empties a folder`);
}
