/**
 * @module
 * Runs a command of a package manager, as a user would type it.
 */

import { run } from "../stage/child.ts";

export interface CommandOptions {
  readonly cwd: string;
  readonly msMax: number;
}

/** Resolves with stdout. Rejects when the exit code is not 0, or after `msMax`. */
export async function runCommand(
  [program = "", ...args]: readonly string[],
  { cwd, msMax }: CommandOptions,
): Promise<string> {
  const options = { cwd, env: ownEnvironment(), timeoutMs: msMax, shell: process.platform === "win32" };
  return (await run(program, args, options)).stdout;
}

/** `npm run` passes its settings to child processes, where another npm would mistake them for the user's. */
function ownEnvironment(): NodeJS.ProcessEnv {
  const allowed = new Set(["npm_config_registry", "npm_config_cache", "npm_config_offline"]);
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith("npm_") || allowed.has(name)),
  );
}
