/**
 * @module
 * `balsa export PREFIX --dir DIR`: a file for each key, which `apply` reads back the same.
 */

import { type Flags, UsageError } from "../args/resolve.ts";
import { untilInterrupted, withClient } from "../io/open-client.ts";
import { filesOf } from "./file-format.ts";
import { notify, parseFolderArgument, reportFailure } from "./folder-error.ts";
import { checkSize } from "./plan.ts";
import { dotSkipOf, type FolderEntry, folderSkipOf, skipOf, skipText } from "./skip.ts";
import { requireEmpty, writeDirectory } from "./write-directory.ts";

/** Returns the exit code. Throws a UsageError. */
export async function runExportToDirectory(prefix: string, directory: string, flags: Flags): Promise<number> {
  if (directory === "") throw new UsageError("--dir is empty");
  const folder = parseFolderArgument(prefix);
  return await withClient(flags, false, async (client, progress) => {
    const signal = untilInterrupted();
    try {
      await requireEmpty(directory);
      const entries: FolderEntry[] = [];
      let bytes = 0;
      for await (const item of client.list({ prefix }, { signal })) {
        const skip = dotSkipOf(item.key, folder) ?? folderSkipOf(item) ?? skipOf(item);
        if (skip !== undefined) {
          notify(skipText(skip));
          continue;
        }
        entries.push(item);
        bytes += item.key.length + item.value.length;
        checkSize(JSON.stringify(prefix), entries.length, bytes);
        progress.text = `reading: ${entries.length} keys so far`;
      }
      const files = filesOf(entries, { folder, isRaw: flags["raw"] === true });
      const onFile = (count: number): void => {
        progress.text = `writing: ${count} of ${files.length} files`;
      };
      await writeDirectory(directory, files, { signal, onFile });
      if (files.length === 0) notify(`${JSON.stringify(prefix)} has no keys, or only skipped ones`);
      else notify(`wrote ${files.length} ${files.length === 1 ? "file" : "files"} to ${JSON.stringify(directory)}`);
      return 0;
    } catch (cause) {
      return reportFailure(cause, signal);
    }
  });
}
