/**
 * @module
 * `balsa export` and `balsa import`: keys and values as lines of JSON.
 */

import { createReadStream, fchmodSync, fstatSync } from "node:fs";
import { openModeWarning } from "../../backup/open-mode.ts";
import { isError } from "../../errors/caught.ts";
import { printFields } from "./backup-print.ts";
import { itemOfLine, LineError, linesIn } from "./import-line.ts";
import { KeyLoader } from "./key-loader.ts";
import { outputOf, tell, withClient } from "./open-client.ts";
import { ItemPrinter } from "./print-items.ts";
import type { Flags } from "./resolve.ts";

/** Gives the exit code. */
export async function runExport(prefix: string, flags: Flags): Promise<number> {
  return await withClient(flags, false, async (client, progress) => {
    protectStdout();
    const printer = new ItemPrinter("json", true);
    let count = 0;
    for await (const item of client.list({ prefix })) {
      if (!(await printer.print(item))) return 1;
      count += 1;
      progress.text = `${count} keys so far`;
    }
    return 0;
  });
}

/**
 * With `balsa export > file`, the shell creates the file, usually readable by all. An empty file is made private before any
 * data is written. One that has content keeps its mode, and gets a warning.
 */
function protectStdout(): void {
  const { fd } = process.stdout;
  const stats = fstatSync(fd);
  if (stats.isFile() && stats.size === 0) {
    try {
      fchmodSync(fd, stats.mode & 0o700);
    } catch {
      // The file belongs to another user, or its file system has no modes: the warning below reports that.
    }
  }
  tell(openModeWarning("the export's file", fstatSync(fd)) ?? undefined);
}

/** Gives the exit code. Ends at the first line that cannot be read or put; what stands before it is put. */
export async function runImport(file: string | undefined, flags: Flags): Promise<number> {
  return await withClient(flags, true, async (client, progress) => {
    if (file === undefined && process.stdin.isTTY) tell("reading lines of JSON from stdin until its end (Ctrl-D)");
    if (file === undefined) progress.text = "";
    const loader = new KeyLoader(client, { onlyAbsent: false });
    let [line, leftOut] = [0, 0];
    try {
      const source: AsyncIterable<Uint8Array> = file === undefined ? process.stdin : createReadStream(file);
      for await (const text of linesIn(source)) {
        line += 1;
        const item = itemOfLine(text);
        if (item?.hadLease === true) leftOut += 1;
        else if (item !== undefined) await loader.add(item);
        if (file !== undefined) progress.text = `${loader.loaded} keys so far`;
      }
      await loader.flush();
    } catch (cause) {
      if (cause instanceof LineError) await loader.flush();
      if (line > 0) tell(`stopped at line ${line}; keys stored before it: ${loader.loaded}`);
      const why = whyOf(cause);
      if (why === undefined) throw cause;
      tell(`${file ?? "stdin"}: ${why}`);
      return 1;
    }
    if (leftOut > 0) tell(`keys left out because they had a lease, which nothing would renew: ${leftOut}`);
    printFields(outputOf(flags), { keys: loader.loaded });
    return 0;
  });
}

function whyOf(cause: unknown): string | undefined {
  if (cause instanceof LineError) return cause.message;
  return isError(cause) && "syscall" in cause ? cause.message : undefined;
}
