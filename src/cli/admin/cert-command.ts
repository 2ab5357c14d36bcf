/**
 * @module
 * `balsa cert init|node|client`: writes certificates and keys to files. `balsa cert ca`: prints the CA of a secret.
 */

import { X509Certificate } from "node:crypto";
import { isNodeId } from "../../base/address/node-id.ts";
import { isError } from "../../base/errors/caught.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { createCa, issueClient, issueNode, type KeyPair } from "../../base/tls/certificate-authority.ts";
import { secretCaPem } from "../../base/tls/secret-credentials.ts";
import { readSettings } from "../args/config-file.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { secretOf } from "../args/secret-flags.ts";
import { secretSetting } from "../args/settings.ts";
import { printFields } from "../backup/backup-print.ts";
import { confirm, terminalOf } from "../io/confirm.ts";
import { listFlag, outputOf, printNotice, textFlag } from "../io/open-client.ts";
import { writeOut } from "../io/stdout.ts";
import {
  firstExisting,
  hostsIn,
  type PairFiles,
  pairFilesOf,
  readCertificateAuthority,
  writePair,
} from "./cert-files.ts";

export type CertCommandName = "init" | "node" | "client";

/** The names under which a node is reached from its own machine. */
const loopbackHosts = ["localhost", "127.0.0.1", "::1"];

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
    printNotice(cause.message);
    return 1;
  }
}

export async function printSecretCa(flags: Flags): Promise<void> {
  const secret = secretOf(flags, readSettings([secretSetting], flags));
  if (secret === undefined)
    throw new UsageError("--secret-file is required (or BALSA_SECRET); balsa cert init creates a CA without a secret");
  writeOut(await secretCaPem(secret));
}

async function init(dir: string, flags: Flags): Promise<number> {
  const files = pairFilesOf(dir, "ca");
  const existingPath = await firstExisting(files);
  if (existingPath !== undefined) {
    printNotice(
      `${existingPath} exists, and is kept: certificates that it signed would be worth nothing. --dir names another place`,
    );
    return 1;
  }
  await write(files, await createCa(daysOf(flags)), flags);
  const where = dir === "./certs" ? "" : ` --dir ${shellWord(dir)}`;
  printNotice(`next, for each node: balsa cert node n1 --host <name or address at which it is reached>${where}`);
  return 0;
}

async function node(dir: string, id: string, flags: Flags): Promise<number> {
  if (!isNodeId(id)) throw new UsageError(`${JSON.stringify(id)} is not a node's id: 1 to 64 of A-Z a-z 0-9 . _ -`);
  const files = pairFilesOf(dir, `node-${id}`);
  const hostFlags = listFlag(flags, "host").flatMap((text) => text.split(","));
  const certificateAuthority = await readCertificateAuthority(dir);
  const hosts = hostFlags.length > 0 ? hostFlags : await hostsIn(files.cert);
  const pair = await issueNode(certificateAuthority, { id, hosts: [...loopbackHosts, ...hosts], ...daysOf(flags) });
  if (!(await mayWrite(files, flags))) return 1;
  await write(files, pair, flags);
  const isLocal = (await hostsIn(files.cert)).length === loopbackHosts.length;
  if (isLocal) printNotice("it is valid on this machine alone: --host names the node for others");
  const [cert, key, ca] = [files.cert, files.key, pairFilesOf(dir, "ca").cert].map(shellWord);
  const own = ["tls", "peer-tls"].map((port) => `--${port}-cert ${cert} --${port}-key ${key}`);
  printNotice(`next: balsa serve --id ${id} ${own.join(" ")} --peer-tls-ca ${ca} …`);
  return 0;
}

async function client(dir: string, name: string, flags: Flags): Promise<number> {
  // The name becomes part of a file name.
  if (!/^[\w.@-]{1,64}$/.test(name))
    throw new UsageError(`${JSON.stringify(name)} is not a client's name: 1 to 64 of A-Z a-z 0-9 . _ @ -`);
  const files = pairFilesOf(dir, `client-${name}`);
  const certificateAuthority = await readCertificateAuthority(dir);
  const pair = await issueClient(certificateAuthority, { name, ...daysOf(flags) });
  if (!(await mayWrite(files, flags))) return 1;
  await write(files, pair, flags);
  const [cert, key, ca] = [files.cert, files.key, pairFilesOf(dir, "ca").cert].map(shellWord);
  printNotice(`next: balsa status --endpoints https://… --tls-ca ${ca} --tls-cert ${cert} --tls-key ${key}`);
  return 0;
}

/** Overwriting requires confirmation on the terminal, or --yes. */
async function mayWrite(files: PairFiles, flags: Flags): Promise<boolean> {
  const existingPath = await firstExisting(files);
  if (existingPath === undefined || flags["yes"] === true) return true;
  const terminal = terminalOf(flags);
  if (terminal !== undefined && (await confirm(terminal, `${existingPath} exists. Replace it?`))) return true;
  printNotice(`${existingPath} exists, and is kept; --yes replaces it`);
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
