/**
 * @module
 * `balsa diff`, `copy`, `move` and `apply`: give a folder the keys of another folder, or of a directory.
 */

import { type Flags, UsageError } from "../args/resolve.ts";
import { quoteKey } from "../import/key-loader.ts";
import { escapeLine } from "../io/terminal.ts";
import { checkJson } from "./check-json.ts";
import { FolderError, notify, parseFolderArgument } from "./folder-error.ts";
import type { FolderPlan } from "./plan.ts";
import { readDirectory } from "./read-directory.ts";
import { currentPosition, keysAt, pairByKey } from "./read-keys.ts";
import { runPlan } from "./run-plan.ts";
import { omissionsIn } from "./sparse-checkout.ts";

interface EmptyDirectory {
  readonly path: string;
  /** The prefix of the keys below it. */
  readonly prefix: Buffer;
}

/** Returns the exit code. Throws a UsageError. */
export async function runCopy(name: "diff" | "copy" | "move", from: string, to: string, given: Flags): Promise<number> {
  const [source, target] = [parseFolderArgument(from), parseFolderArgument(to)];
  if (from.startsWith(to) || to.startsWith(from))
    throw new UsageError(escapeLine(`the folders ${JSON.stringify(from)} and ${JSON.stringify(to)} overlap`));
  const flags = name === "diff" ? { ...given, delete: true, dryRun: true, checkJson: false } : given;
  return await runPlan({
    flags,
    rules: { deletes: flags["delete"] === true, moves: name === "move", onlyCompares: name === "diff" },
    async read(connection) {
      const position = await currentPosition(connection, target);
      const targetKeyOf = (key: Uint8Array): Uint8Array => Buffer.concat([target, key.subarray(source.length)]);
      const [sources, targets] = [keysAt(connection, position, source), keysAt(connection, position, target)];
      return { position, pairs: pairByKey(sources, targets, targetKeyOf) };
    },
    check: (plan) => checkSource(plan, `${JSON.stringify(from)} has no keys`, flags),
    ...(name !== "move" && { review: (plan: FolderPlan) => checkJson(plan, flags) }),
  });
}

/** Returns the exit code. Throws a UsageError. */
export async function runApply(directory: string, prefix: string, flags: Flags): Promise<number> {
  if (directory === "") throw new UsageError("the directory's name is empty");
  const folder = parseFolderArgument(prefix);
  const emptyDirectories: EmptyDirectory[] = [];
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
        onEmpty: (path, below) => emptyDirectories.push({ path, prefix: below }),
      });
      const position = await currentPosition(connection, folder);
      return { position, pairs: pairByKey(files, keysAt(connection, position, folder)) };
    },
    check: (plan) => checkSource(plan, `${JSON.stringify(directory)} has no files`, flags),
    review(plan) {
      checkSparseCheckout(plan, directory, folder, flags);
      checkEmptyDirectories(plan, emptyDirectories, flags);
      checkJson(plan, flags);
    },
  });
}

/** An omitted path is a file, or a submodule with the keys below it. */
function checkSparseCheckout({ changes }: FolderPlan, directory: string, folder: Uint8Array, flags: Flags): void {
  const deletions = changes.filter(({ action }) => action === "delete");
  if (deletions.length === 0) return;
  const omissions = omissionsIn(directory);
  if (omissions.kind === "unknown")
    return rejectUnlessPreview(
      `--delete is rejected, because this may be a sparse checkout, and git cannot list what it omits (${omissions.why}): ` +
        `make git ls-files work in ${JSON.stringify(directory)}, or use a full clone`,
      flags,
    );
  const affected = deletions.find(({ key }) => {
    const parts = Buffer.from(key).toString("utf8", folder.length).split("/");
    return parts.some((_, at) => omissions.paths.has(parts.slice(0, at + 1).join("/")));
  });
  if (affected === undefined) return;
  const problem =
    `--delete is rejected, because this sparse checkout omits the file of ${quoteKey(affected.key)}: ` +
    `check out all of ${JSON.stringify(directory)}`;
  rejectUnlessPreview(problem, flags);
}

/** Git leaves an empty directory for a submodule that is not checked out. Its keys must not count as removed. */
function checkEmptyDirectories({ changes }: FolderPlan, directories: readonly EmptyDirectory[], flags: Flags): void {
  const affected = directories.filter(({ prefix }) =>
    changes.some(({ action, key }) => action === "delete" && prefix.equals(key.subarray(0, prefix.length))),
  );
  if (affected.length === 0) return;
  for (const { path } of affected)
    notify(`${JSON.stringify(path)} is empty, like a submodule that is not checked out, and the plan deletes its keys`);
  const problem =
    "--delete is rejected below an empty directory: check out its files, or remove it if you mean to delete its keys";
  rejectUnlessPreview(problem, flags);
}

function rejectUnlessPreview(problem: string, flags: Flags): void {
  if (flags["dryRun"] !== true) throw new FolderError(problem);
  notify(`without --dry-run, ${problem}`);
}

/** A mistyped source, or a failed checkout, must not empty the target. */
function checkSource({ sources }: FolderPlan, lack: string, flags: Flags): void {
  if (sources > 0) return;
  const problem = `${lack}, or only skipped ones`;
  if (flags["delete"] !== true || flags["dryRun"] === true) return notify(problem);
  throw new FolderError(`${problem}, so --delete is rejected; balsa del --prefix empties a folder`);
}
