/**
 * @module
 * The flags that Node.js takes from the file of `--config-file`. They are in neither `execArgv` nor `NODE_OPTIONS`, and
 * no API lists them.
 */

import { readFileSync } from "node:fs";
import { type Flag, parseFlags } from "./exec-argv.ts";

/** Node.js has validated the file. */
interface Config {
  readonly nodeOptions?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
  readonly configs?: readonly { readonly nodeVersion: number; readonly config: Config }[];
}

const fileFlag = /^--(?:experimental-(?:default-)?)?config-file(?:=(.+))?$/s;

/** Read at the import, because the path may be relative, and the program may change its directory. */
export const configFlags: readonly Flag[] = readConfigFlags(process.execArgv);

/** Empty if the file can no longer be read. */
export function readConfigFlags(execArgv: readonly string[]): readonly Flag[] {
  const match = execArgv.map((word) => fileFlag.exec(word)).findLast((each) => each !== null);
  if (match === undefined) return [];
  try {
    return flagsOf(JSON.parse(readFileSync(match[1] ?? "node.config.json", "utf8")) as Config);
  } catch {
    return [];
  }
}

function flagsOf(file: Config): readonly Flag[] {
  const major = Number.parseInt(process.versions.node, 10);
  const { nodeOptions = {} } = file.configs?.find(({ nodeVersion }) => nodeVersion === major)?.config ?? file;
  const words = Object.entries(nodeOptions).flatMap(([name, value]) => {
    if (typeof value === "boolean") return value ? `--${name}` : `--no-${name}`;
    return [value].flat().map((each) => `--${name}=${each}`);
  });
  return parseFlags(words);
}
