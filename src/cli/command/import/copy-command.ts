/**
 * @module
 * `balsa export` and `balsa import`: keys and values as text files.
 */

import { createReadStream } from "node:fs";
import { isError } from "../../../base/errors/caught.ts";
import { claimStdin, isStdin } from "../args/file-name.ts";
import type { Flags } from "../args/resolve.ts";
import { printFields } from "../backup/backup-print.ts";
import { makePrivate } from "../backup/backup-stream.ts";
import { adviceOnPattern } from "../io/advice.ts";
import { outputOf, tell, withClient } from "../io/open-client.ts";
import { ItemPrinter } from "../io/print-items.ts";
import { readImport } from "./import-input.ts";
import { ImportError } from "./import-line.ts";
import { KeyLoader } from "./key-loader.ts";

/** Returns the exit code. */
export async function runExport(prefix: string, flags: Flags): Promise<number> {
  return await withClient(flags, false, async (client, progress) => {
    makePrivate(process.stdout.fd, "the export's file");
    const printer = new ItemPrinter("json", true);
    let count = 0;
    for await (const item of client.list({ prefix })) {
      if (!(await printer.print(item))) return 0;
      count += 1;
      progress.text = `${count} keys so far`;
    }
    if (count === 0) tell(noKeysMessage(prefix));
    return 0;
  });
}

function noKeysMessage(prefix: string): string {
  if (prefix === "") return "the cluster has no keys";
  const advice = adviceOnPattern(prefix) ?? "the argument is a prefix, and the keys go to stdout: balsa export > FILE";
  return `no key has the prefix ${JSON.stringify(prefix)}; ${advice}`;
}

/** Returns the exit code. Lines of JSON are stored up to the first invalid one. Other formats are validated first. */
export async function runImport(file: string | undefined, flags: Flags): Promise<number> {
  const path = file === undefined || isStdin(file) ? undefined : file;
  return await withClient(flags, true, async (client, progress) => {
    if (path === undefined) {
      claimStdin("the keys");
      if (process.stdin.isTTY) tell("reading lines of JSON from stdin until its end (Ctrl-D)");
      progress.text = "";
    }
    const loader = new KeyLoader(client, { onlyAbsent: false });
    const position = { line: 0 };
    let leftOut = 0;
    try {
      for await (const item of readImport(
        path === undefined ? process.stdin : createReadStream(path),
        position,
        tell,
      )) {
        if (item.hadLease) leftOut += 1;
        else await loader.add(item);
        if (path !== undefined) progress.text = `${loader.loaded} keys so far`;
      }
      await loader.flush();
    } catch (cause) {
      if (cause instanceof ImportError) await loader.flush();
      const why = whyOf(cause);
      if (position.line > 0) tell(`stopped at line ${position.line}; keys stored before it: ${loader.loaded}`);
      else if (why === undefined) tell(`stopped; keys stored so far: ${loader.loaded}`);
      if (why === undefined) throw cause;
      tell(`${path ?? "stdin"}: ${why}${position.line === 0 ? "; nothing was stored" : ""}`);
      return 1;
    }
    if (leftOut > 0) tell(`keys left out because they had a lease, which nothing would renew: ${leftOut}`);
    else if (loader.loaded === 0) tell(`${path ?? "stdin"} has no keys`);
    printFields(outputOf(flags), { keys: loader.loaded });
    return 0;
  });
}

function whyOf(cause: unknown): string | undefined {
  if (cause instanceof ImportError) return cause.message;
  return isError(cause) && "syscall" in cause ? cause.message : undefined;
}
