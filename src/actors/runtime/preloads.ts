/**
 * @module
 * The modules that a process loads before its program. Each thread loads them again, unless `preloads` is false.
 */

import type { WorkerOptions } from "node:worker_threads";
import { type Flag, passableFlags, threadFlags } from "./exec-argv.ts";

type Process = Pick<NodeJS.Process, "execArgv" | "env">;
type ThreadOptions = Pick<WorkerOptions, "execArgv" | "env">;

const preloadFlags: ReadonlySet<string> = new Set(["--experimental-loader", "--import", "--loader", "--require", "-r"]);
/** Without the files of Yarn's Plug'n'Play, a thread finds no package. */
const packageResolver = /(?:^|[\\/])\.pnp\.(?:cjs|loader\.mjs)$/;

/** The flags and variables of a new thread. Threads that it starts inherit them. */
export function threadOptions(loadsPreloads: boolean, { execArgv, env }: Process = process): ThreadOptions {
  const { NODE_OPTIONS: nodeOptions = "", ...others } = env;
  const flags = passableFlags([...wordsOf(nodeOptions), ...execArgv]);
  if (loadsPreloads || !flags.some(isPreload)) return { execArgv: threadFlags(execArgv) };
  return { execArgv: flags.filter((flag) => !isPreload(flag)).flatMap(({ words }) => words), env: others };
}

/** Adds the preloads of a thread to the message of an end that its own code has not reported. */
export function withPreloads(message: string, options: ThreadOptions, parent: Process = process): string {
  const { execArgv = parent.execArgv, env = parent.env } = options;
  const nodeOptions = typeof env === "object" ? (env["NODE_OPTIONS"] ?? "") : "";
  const preloads = passableFlags([...wordsOf(nodeOptions), ...execArgv]).filter(isPreload);
  if (preloads.length === 0) return message;
  return (
    `${message}. A preload may be the cause, because the node's threads also load ` +
    `${preloads.map(({ name, value }) => `${name} ${value}`).join(", ")}. ` +
    "With preloads: false (BALSA_PRELOADS=false), they load none"
  );
}

function isPreload({ name, value = "" }: Flag): boolean {
  return preloadFlags.has(name) && !packageResolver.test(value);
}

/** Splits as Node.js does: at spaces outside double quotes. Within them, a backslash escapes the next character. */
function wordsOf(nodeOptions: string): string[] {
  const words = nodeOptions.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/g) ?? [];
  const unquote = (_: string, quoted: string): string => quoted.replace(/\\(.)/g, "$1");
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/g, unquote));
}
