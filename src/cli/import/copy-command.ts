/**
 * @module
 * `balsa export` and `balsa import`: keys and values as text files.
 */

import { isError } from "../../base/errors/caught.ts";
import { typeWithExpiries } from "../../base/http/listing-end.ts";
import { type Item, parseItem } from "../../client/api/item.ts";
import { Listings } from "../../client/api/listing.ts";
import { transactionWidth } from "../../client/api/transaction.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { internalsOf } from "../../client/internals.ts";
import { claimStdin, isStdin } from "../args/file-name.ts";
import type { Flags } from "../args/resolve.ts";
import { printFields } from "../backup/backup-print.ts";
import { makePrivate } from "../backup/backup-stream.ts";
import { parseFolderArgument } from "../folder/folder-error.ts";
import { adviceOnPattern } from "../io/advice.ts";
import { outputOf, printNotice, withClient } from "../io/open-client.ts";
import { printJsonLines } from "../io/print-items.ts";
import { openImport } from "./import-file.ts";
import { readImport } from "./import-input.ts";
import { ImportError } from "./import-line.ts";
import { KeyLoader } from "./key-loader.ts";
import { QueueOrder } from "./queue-order.ts";
import { ValueCheck } from "./queue-values.ts";

/** Returns the exit code. */
export async function runExport(prefix: string, flags: Flags): Promise<number> {
  return await withClient(flags, false, async (client, progress) => {
    makePrivate(process.stdout.fd, "the export's file");
    let count = 0;
    await printJsonLines(exportedItems(client, prefix), () => {
      count += 1;
      progress.text = `${count} keys so far`;
    });
    if (count === 0) printNotice(noKeysMessage(prefix));
    return 0;
  });
}

/** Like `list`, but a key's own `ttl` is an expiry, since an import cannot use a lease. */
export function exportedItems(client: BalsaClient, prefix: string): AsyncIterable<Item> {
  const shape = { call: "list", values: true, parse: parseItem, accept: typeWithExpiries } as const;
  return new Listings(internalsOf(client).link).stream({ prefix }, {}, shape);
}

function noKeysMessage(prefix: string): string {
  if (prefix === "") return "the cluster has no keys";
  const advice = adviceOnPattern(prefix) ?? "the argument is a prefix, and the keys go to stdout: balsa export > FILE";
  return `no key has the prefix ${JSON.stringify(prefix)}; ${advice}`;
}

/** Returns the exit code. Lines of JSON from a pipe are stored up to the first invalid one. Other input is validated first. */
export async function runImport(file: string | undefined, folder: string | undefined, flags: Flags): Promise<number> {
  const prefix = folder === undefined ? Buffer.alloc(0) : parseFolderArgument(folder);
  const path = file === undefined || isStdin(file) ? undefined : file;
  return await withClient(flags, true, async (client, progress) => {
    if (path === undefined) {
      claimStdin("the keys");
      if (process.stdin.isTTY) printNotice("reading lines of JSON from stdin until its end (Ctrl-D)");
      progress.text = "";
    }
    const loader = new KeyLoader(client, undefined, transactionWidth);
    const order = new QueueOrder(client, loader, new ValueCheck());
    const position = { line: 0 };
    let skipped = 0;
    try {
      if (path !== undefined) progress.text = "validating the file";
      for await (const item of readImport(await openImport(path, { client, prefix }), position, printNotice)) {
        if (item.hadLease) skipped += 1;
        else await order.add(prefix.length === 0 ? item : { ...item, key: Buffer.concat([prefix, item.key]) });
        if (path !== undefined) progress.text = `${loader.loaded} keys so far`;
      }
      await order.finish();
    } catch (cause) {
      const reason = inputErrorMessage(cause);
      try {
        if (cause instanceof ImportError) await order.finish();
      } finally {
        printStop(path ?? "stdin", reason, { line: position.line, loaded: loader.loaded });
      }
      if (reason === undefined) throw cause;
      return 1;
    }
    for (const notice of order.notices) printNotice(notice);
    if (skipped > 0) printNotice(`keys left out because they had a lease, which nothing would renew: ${skipped}`);
    else if (loader.loaded === 0) printNotice(`${path ?? "stdin"} has no keys`);
    printFields(outputOf(flags), { keys: loader.loaded });
    return 0;
  });
}

/** `reason` is undefined unless the input is at fault. */
function printStop(
  input: string,
  reason: string | undefined,
  { line, loaded }: { line: number; loaded: number },
): void {
  if (line > 0) printNotice(`stopped at line ${line}; keys stored before it: ${loaded}`);
  else if (reason === undefined) printNotice(`stopped; keys stored so far: ${loaded}`);
  if (reason === undefined) return;
  const report = `${reason}${line === 0 ? "; nothing was stored" : ""}`;
  for (const text of report.split("\n")) printNotice(`${input}: ${text}`);
}

function inputErrorMessage(cause: unknown): string | undefined {
  if (cause instanceof ImportError) return cause.message;
  return isError(cause) && "syscall" in cause ? cause.message : undefined;
}
