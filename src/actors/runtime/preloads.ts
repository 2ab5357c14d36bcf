/**
 * @module
 * The modules that a process loads before its program. Each thread loads them again, unless `preloads` is false.
 */

import type { WorkerOptions } from "node:worker_threads";
import { configFlags } from "./config-file.ts";
import { type Flag, formatNodeOptions, isThreadFlag, parseFlags, parseNodeOptions } from "./exec-argv.ts";

type Process = Pick<NodeJS.Process, "execArgv" | "env">;
type ThreadOptions = Pick<WorkerOptions, "execArgv" | "env">;

const preloadFlags: ReadonlySet<string> = new Set(["--experimental-loader", "--import", "--loader", "--require", "-r"]);
/** Without the files of Yarn's Plug'n'Play, a thread finds no package. */
const packageResolver = /(?:^|[\\/])\.pnp\.(?:cjs|loader\.mjs)$/;
/** The modules that `tsx` and `node --import tsx` preload. */
const tsxModule = /^tsx(?:\/(?:cjs|esm))?$|[\\/]node_modules[\\/]tsx[\\/]dist[\\/]/;

/**
 * The flags and variables of a new thread. Threads that it starts inherit them.
 *
 * A thread inherits all flags, or none. So to leave one out, this lists all others that a thread accepts, such as
 * `--use-system-ca`. The rest apply to the whole process anyway. Those of a config file go to the start of
 * `NODE_OPTIONS`, so that all others still override them.
 */
export function threadOptions(
  loadsPreloads: boolean,
  { execArgv, env }: Process = process,
  configured: readonly Flag[] = configFlags,
): ThreadOptions {
  const given = parseFlags(execArgv);
  const inherited = [...configured, ...parseNodeOptions(env["NODE_OPTIONS"])];
  const unwanted = new Set([
    ...(loadsPreloads ? tsxIfAlone([...configured, ...given]) : [...given, ...inherited].filter(isPreload)),
    // It is for code from `--eval` or stdin, and with it Node.js starts no thread from a file.
    ...[...given, ...inherited].filter(({ name }) => name === "--input-type"),
  ]);
  if (unwanted.size === 0) return { execArgv: undefined };
  const flags = given.filter((flag) => !unwanted.has(flag) && isThreadFlag(flag, "execArgv"));
  const options = inherited.filter((flag) => !unwanted.has(flag) && isThreadFlag(flag, "NODE_OPTIONS"));
  const changesOptions = configured.length > 0 || options.length < inherited.length;
  return {
    execArgv: flags.flatMap(({ words }) => words),
    ...(changesOptions && { env: { ...env, NODE_OPTIONS: formatNodeOptions(options) } }),
  };
}

/** Adds the preloads of a thread to the message of an end that its own code has not reported. */
export function withPreloads(
  message: string,
  options: ThreadOptions,
  parent: Process = process,
  configured: readonly Flag[] = configFlags,
): string {
  const { execArgv = parent.execArgv, env = parent.env } = options;
  const nodeOptions = typeof env === "object" ? env["NODE_OPTIONS"] : undefined;
  const inherited = options.execArgv === undefined ? configured : [];
  const preloads = [...inherited, ...parseNodeOptions(nodeOptions), ...parseFlags(execArgv)].filter(isPreload);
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

/**
 * The threads run compiled code. In each of them, tsx would start a loader, which triples the cost of a node's start.
 * It stays beside another preload, which may be in TypeScript.
 */
function tsxIfAlone(flags: readonly Flag[]): readonly Flag[] {
  const preloads = flags.filter(({ name }) => preloadFlags.has(name));
  return preloads.every(({ value = "" }) => tsxModule.test(value)) ? preloads : [];
}
