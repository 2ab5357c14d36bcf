/**
 * @module
 * `balsa token create|list|revoke|whoami`.
 */

import { quoted } from "../../base/errors/secret.ts";
import type { Identity, TokenInfo, TokenRights } from "../../client/api/tokens.ts";
import { readLocalEndpoint } from "../../cluster/host/local-access.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { confirmEveryKey } from "../io/confirm.ts";
import { listFlag, listingOutputOf, outputOf, printNotice, textFlag, withClient } from "../io/open-client.ts";
import { type OutputFormat, printDone, printJson, printRows } from "../io/print.ts";
import { writeOut } from "../io/stdout.ts";
import { printRecord } from "../io/table.ts";

export type TokenCommandName = "create" | "list" | "revoke" | "whoami";

/** Returns the exit code. Throws a UsageError for invalid usage. */
export async function runTokenCommand(name: TokenCommandName, token: string, flags: Flags): Promise<number> {
  const permissions = name === "create" ? permissionsOf(flags) : {};
  const isUnlimited = flags["admin"] !== true && [...listFlag(flags, "read"), ...listFlag(flags, "write")].includes("");
  if (isUnlimited && !(await confirmEveryKey("the empty prefix gives the token every key", flags))) return 1;
  const data = textFlag(flags, "data");
  return await withClient(
    flags,
    name === "create" || name === "revoke",
    async ({ tokens }) => {
      const output = outputOf(flags);
      switch (name) {
        case "create": {
          const created = await tokens.create(token, permissions);
          writeOut(output === "json" ? `${JSON.stringify(created)}\n` : `${created.token}\n`);
          return 0;
        }
        case "list":
          printRows(listingOutputOf(flags), await tokens.list(), cellsOf);
          return 0;
        case "revoke":
          await tokens.revoke(token);
          printDone(output, { name: token });
          return 0;
        case "whoami":
          return printIdentity(listingOutputOf(flags), await tokens.whoami());
      }
    },
    data === undefined ? undefined : readLocalEndpoint(data),
  );
}

/** Returns the exit code: 1 if the caller lacks a required token. */
function printIdentity(output: OutputFormat, identity: Identity): number {
  const { kind, name, tokens, admin } = identity;
  const cells = { ...cellsOf({ ...identity, name: name ?? kind }), kind, tokens };
  if (output === "json") printJson(identity);
  else if (output === "table" && process.stdout.isTTY) printRecord({ ...cells, ...wholeStoreCells(identity) });
  else printRows(output, [cells], (row) => row);
  if (tokens === "off") printNotice("tokens are off at this node: it ignores them, and everyone may do everything");
  if (kind !== "anonymous" || admin) return 0;
  printNotice("this cluster requires a token: --token-file names a file with one, and BALSA_TOKEN can hold one");
  return 1;
}

/** The empty prefix is easy to mistake for no permission. */
function wholeStoreCells(identity: Identity): Readonly<Record<string, string>> {
  const unlimited = (["read", "write"] as const).filter((permission) => identity[permission].includes(""));
  return Object.fromEntries(unlimited.map((permission) => [permission, "every key"]));
}

function permissionsOf(flags: Flags): TokenRights {
  const read = listFlag(flags, "read");
  const write = listFlag(flags, "write");
  const observe = flags["observe"] === true;
  const admin = flags["admin"] === true;
  const ttl = flags["ttl"];
  if (read.length + write.length === 0 && !observe && !admin)
    throw new UsageError("say what the token may do: --read, --write, --observe or --admin");
  for (const prefix of read) printNotice(prefixWarning("--read", prefix));
  for (const prefix of write) printNotice(prefixWarning("--write", prefix));
  return { read, write, observe, admin, ...(typeof ttl === "string" ? { ttl } : {}) };
}

function cellsOf({ name, read, write, observe, admin, expiresAt }: TokenInfo): Readonly<Record<string, string>> {
  const formatPrefixes = (prefixes: TokenInfo["read"]): string =>
    prefixes.map((each) => JSON.stringify(each)).join(",") || "-";
  return {
    name,
    read: formatPrefixes(read),
    write: formatPrefixes(write),
    observe: String(observe),
    admin: String(admin),
    expiresAt: expiresAt ?? "-",
  };
}

// A prefix that looks like a pattern or a list gets a warning. It is valid, so the token is still created.

const charsMax = 100;

/** Undefined for an ordinary prefix. */
export function prefixWarning(flag: "--read" | "--write", prefix: string): string | undefined {
  const literal = `${flag} ${quoted(prefix, charsMax)} is taken literally`;
  const patternAt = prefix.search(/\.?\*|\?|\{.*,.*\}/);
  if (patternAt >= 0) {
    const start = prefix.slice(0, patternAt);
    const keys = start === "" ? "every key" : "every key that starts with it";
    return `${literal}, not as a pattern; ${flag} ${quoted(start, charsMax)} covers ${keys}`;
  }
  return prefix.includes(",") ? `${literal}, as one prefix and not as a list; repeat ${flag} for each` : undefined;
}
