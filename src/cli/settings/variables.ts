/**
 * @module
 * Turns the keys of folders into variables, without I/O. No message has a value, which may be a secret.
 */

import { isUtf8 } from "node:buffer";
import type { FolderEntry } from "../folder/skip.ts";
import { quoteKey } from "../import/key-loader.ts";

export const variableNamePattern: RegExp = /^[A-Za-z_]\w*$/;

/**
 * These decide which code a program runs, which servers it trusts, or which cluster `balsa` in it uses. They match in
 * any case, as on Windows. No such list is complete.
 */
const protectedNames: ReadonlySet<string> = new Set([
  ...["PATH", "PATHEXT", "COMSPEC", "HOME", "SHELL", "BASH_ENV", "LD_PRELOAD", "LD_AUDIT", "LD_LIBRARY_PATH"],
  ...["NODE_OPTIONS", "NODE_PATH", "PYTHONPATH", "PYTHONHOME", "PERL5OPT", "PERL5LIB", "RUBYOPT", "RUBYLIB"],
  ...["CLASSPATH", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", "NODE_TLS_REJECT_UNAUTHORIZED"],
]);
const protectedPrefix = /^(?:DYLD|BALSA)_/;

/** Linux takes at most 128 KiB for one variable. */
const variableBytesMax = 128_000;

export interface FolderEntries {
  readonly folder: Buffer;
  /** Their keys are UTF-8. */
  readonly entries: readonly FolderEntry[];
}

export interface VariableRules {
  /** The protected names that keys may set, in upper case. */
  readonly allowed: readonly string[];
  /** Otherwise names are in upper case. */
  readonly keepsCase: boolean;
  /** Called for each skipped or rejected key, and for each empty folder. */
  readonly notify: (line: string) => void;
}

/** A later folder wins. Undefined if a key is rejected, or a folder is empty. */
export function variablesOf(
  contents: readonly FolderEntries[],
  { allowed, keepsCase, notify }: VariableRules,
): Map<string, string> | undefined {
  const variables = new Map<string, string>();
  const problems: string[] = [];
  for (const { folder, entries } of contents) {
    const keys = new Map<string, Uint8Array>();
    for (const { key, value } of entries) {
      const name = nameOf(key.subarray(folder.length), keepsCase);
      const reason = reasonToSkip(name, allowed);
      if (reason !== undefined) {
        notify(`skipped ${quoteKey(key)}: ${reason}`);
        continue;
      }
      const other = keys.get(name);
      const problem = other === undefined ? problemOfValue(name, value) : `${quoteKey(other)} gives that name too`;
      if (problem !== undefined) problems.push(`the key ${quoteKey(key)} cannot be the variable ${name}: ${problem}`);
      keys.set(name, key);
      variables.set(name, Buffer.from(value).toString());
    }
    // A mistyped folder, or an empty cluster, must not start a program with its defaults.
    if (keys.size === 0)
      problems.push(`${JSON.stringify(String(folder))} is empty: it has no keys, or only skipped ones`);
  }
  for (const problem of problems) notify(problem);
  return problems.length === 0 ? variables : undefined;
}

/** Only ASCII letters change, since `toUpperCase` would turn `ſ` into `S`. */
function nameOf(path: Uint8Array, keepsCase: boolean): string {
  const name = Buffer.from(path).toString().replace(/[/.-]/g, "_");
  return keepsCase ? name : name.replace(/[a-z]+/g, (letters) => letters.toUpperCase());
}

function reasonToSkip(name: string, allowed: readonly string[]): string | undefined {
  if (!variableNamePattern.test(name))
    return "a variable's name takes ASCII letters, digits, _, /, - and ., and does not begin with a digit";
  const upperCase = name.toUpperCase();
  const isProtected = protectedNames.has(upperCase) || protectedPrefix.test(upperCase);
  return isProtected && !allowed.includes(upperCase) ? `${name} is protected; --allow ${name} sets it` : undefined;
}

function problemOfValue(name: string, value: Uint8Array): string | undefined {
  if (name.length + value.length > variableBytesMax) return "its name and value have more than 128 000 bytes";
  if (value.includes(0)) return "its value has a NUL";
  return isUtf8(value) ? undefined : "its value is not UTF-8";
}
