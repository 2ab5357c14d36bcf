/**
 * @module
 * `balsa cert init|node|client`: writes certificates and keys to files.
 */

import { X509Certificate } from "node:crypto";
import { isNodeId } from "../../../base/address/node-id.ts";
import { isError } from "../../../base/errors/caught.ts";
import { createAuthority, issueClient, issueNode, type KeyPair } from "../../../base/tls/authority.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { printFields } from "../backup/backup-print.ts";
import { confirm, terminalOf } from "../io/confirm.ts";
import { outputOf, tell, textFlag } from "../io/open-client.ts";
import { shellWord } from "../io/print.ts";
import { existing, filesOf, hostsIn, type PairFiles, readAuthority, writePair } from "./cert-files.ts";

export type CertCommandName = "init" | "node" | "client";

/** The names under which a node is reached from its own machine. */
const ownHosts = ["localhost", "127.0.0.1", "::1"];

/**
 * Returns the exit code: 0, or 1 on failure. Throws a UsageError for invalid usage, and a StartError if the CA is
 * missing.
 */
export async function runCertCommand(name: CertCommandName, subject: string, flags: Flags): Promise<number> {
  const dir = textFlag(flags, "dir") ?? "";
  if (dir === "") throw new UsageError("--dir is empty");
  try {
    switch (name) {
      case "init":
        return await init(dir, flags);
      case "node":
        return await node(dir, subject, flags);
      case "client":
        return await client(dir, subject, flags);
    }
  } catch (cause) {
    // A RangeError from issuing a certificate is caused by an argument.
    if (cause instanceof RangeError) throw new UsageError(cause.message);
    if (!isError(cause) || !("syscall" in cause)) throw cause;
    tell(cause.message);
    return 1;
  }
}

async function init(dir: string, flags: Flags): Promise<number> {
  const files = filesOf(dir, "ca");
  const present = await existing(files);
  if (present !== undefined) {
    tell(
      `${present} exists, and is kept: certificates that it signed would be worth nothing. --dir names another place`,
    );
    return 1;
  }
  await write(files, await createAuthority(daysOf(flags)), flags);
  const where = dirFlagOf(dir);
  tell(`next, for each node: balsa cert node n1 --host <name or address at which it is reached>${where}`);
  return 0;
}

async function node(dir: string, id: string, flags: Flags): Promise<number> {
  if (!isNodeId(id)) throw new UsageError(`${JSON.stringify(id)} is not a node's id: 1 to 64 of A-Z a-z 0-9 . _ -`);
  const files = filesOf(dir, `node-${id}`);
  const typed = Array.isArray(flags["host"]) ? flags["host"].flatMap((text) => String(text).split(",")) : [];
  const authority = await readAuthority(dir);
  const hosts = typed.length > 0 ? typed : await hostsIn(files.cert);
  const pair = await issueNode(authority, { id, hosts: [...ownHosts, ...hosts], ...daysOf(flags) });
  if (!(await mayWrite(files, flags))) return 1;
  await write(files, pair, flags);
  const isLocal = (await hostsIn(files.cert)).length === ownHosts.length;
  if (isLocal) tell("it is valid on this machine alone: --host names the node for others");
  const [cert, key, ca] = [files.cert, files.key, filesOf(dir, "ca").cert].map(shellWord);
  const own = ["tls", "peer-tls"].map((port) => `--${port}-cert ${cert} --${port}-key ${key}`);
  tell(`next: balsa serve --id ${id} ${own.join(" ")} --peer-tls-ca ${ca} …`);
  return 0;
}

async function client(dir: string, name: string, flags: Flags): Promise<number> {
  // The name becomes part of a file name.
  if (!/^[\w.@-]{1,64}$/.test(name))
    throw new UsageError(`${JSON.stringify(name)} is not a client's name: 1 to 64 of A-Z a-z 0-9 . _ @ -`);
  const files = filesOf(dir, `client-${name}`);
  const authority = await readAuthority(dir);
  const pair = await issueClient(authority, { name, ...daysOf(flags) });
  if (!(await mayWrite(files, flags))) return 1;
  await write(files, pair, flags);
  const [cert, key, ca] = [files.cert, files.key, filesOf(dir, "ca").cert].map(shellWord);
  tell(`next: balsa status --endpoints https://… --tls-ca ${ca} --tls-cert ${cert} --tls-key ${key}`);
  return 0;
}

/** Overwriting requires confirmation on the terminal, or --yes. */
async function mayWrite(files: PairFiles, flags: Flags): Promise<boolean> {
  const present = await existing(files);
  if (present === undefined || flags["yes"] === true) return true;
  const terminal = terminalOf(flags);
  if (terminal !== undefined && (await confirm(terminal, `${present} exists. Replace it?`))) return true;
  tell(`${present} exists, and is kept; --yes replaces it`);
  return false;
}

async function write(files: PairFiles, pair: KeyPair, flags: Flags): Promise<void> {
  await writePair(files, pair);
  const until = new Date(new X509Certificate(pair.certificate).validTo).toISOString().slice(0, 10);
  printFields(outputOf(flags), { certificate: files.cert, key: files.key, until });
}

function daysOf(flags: Flags): { readonly days?: number } {
  const days = textFlag(flags, "days");
  if (days === undefined) return {};
  if (/^\d{1,9}$/.test(days)) return { days: Number(days) };
  throw new UsageError(`--days: ${JSON.stringify(days)} is not a whole number`);
}

function dirFlagOf(dir: string): string {
  return dir === "./certs" ? "" : ` --dir ${shellWord(dir)}`;
}
