/**
 * @module
 * Checks file uploads and downloads with curl's common options.
 */

import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../stage/child.ts";
import type { Check } from "../experiment.ts";

export async function hasCurl(): Promise<boolean> {
  return (await run("curl", ["--version"]).catch(() => null)) !== null;
}

/** `urls` are nodes of one cluster; `bytes` is put at the first and read at the last. */
export async function curlChecks(urls: readonly string[], bytes: Buffer, directory: string): Promise<readonly Check[]> {
  const [to = "", from = ""] = [urls[0], urls.at(-1)];
  const [sent, received, key] = [join(directory, "sent"), join(directory, "received"), "/key/clients/curl"];
  const isIntact = (): boolean => readFileSync(received).equals(bytes);
  const read = async (...args: readonly string[]): Promise<Reply> => await curl("-o", received, ...args, from + key);
  writeFileSync(sent, bytes);
  const checks: Check[] = [];
  const addCheck = (what: string, wanted: string, { status, downloaded }: Reply, ok: boolean): void => {
    const measured = `${status}, ${downloaded} bytes, ${ok ? "as they were" : "and the file is wrong"}`;
    checks.push({ what: `curl ${what}`, wanted, measured, holds: ok && measured.startsWith(wanted) });
  };

  const put = await curl("-T", sent, to + key);
  addCheck("-T file", "204", put, true);
  addCheck("-o file", `200, ${bytes.length} bytes`, await read(), isIntact());
  addCheck("--compressed", `200, ${bytes.length} bytes`, await read("--compressed"), isIntact());
  addCheck("-x, the node as its own proxy", `200, ${bytes.length} bytes`, await read("-x", from), isIntact());
  const half = bytes.length >> 1;
  truncateSync(received, half);
  addCheck("-C -, half of the file is there", `206, ${bytes.length - half} bytes`, await read("-C", "-"), isIntact());
  const tail = await curl("-C", "5", "-T", sent, to + key);
  await read();
  addCheck("-C 5 -T file: rejected, and the value stays", "400", tail, isIntact());
  return checks;
}

interface Reply {
  readonly status: string;
  /** Body bytes received. */
  readonly downloaded: string;
}

async function curl(...args: readonly string[]): Promise<Reply> {
  const report = ["-sS", "-w", "%{stderr}%{http_code} %{size_download}"];
  const { stderr } = await run("curl", [...report, ...args]);
  const [status = "", downloaded = ""] = stderr.split(" ");
  return { status, downloaded };
}
