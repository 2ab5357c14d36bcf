/**
 * @module
 * Which of Node's own flags the threads of a node are started with.
 */

/** How modules are found and loaded, and what is said of warnings. They take a value, behind `=` or as the next word. */
const withValue: ReadonlySet<string> = new Set([
  "--conditions",
  "--disable-warning",
  "--dns-result-order",
  "--experimental-loader",
  "--import",
  "--loader",
  "--require",
  "--unhandled-rejections",
  "-C",
  "-r",
]);

const withoutValue: ReadonlySet<string> = new Set([
  "--enable-source-maps",
  "--no-deprecation",
  "--no-warnings",
  "--preserve-symlinks",
  "--preserve-symlinks-main",
  "--trace-deprecation",
  "--trace-warnings",
]);

/**
 * What a thread takes for `execArgv`; undefined: all that the process has.
 *
 * `--input-type` is for code given with `--eval` or on stdin, and Node starts no thread from a file with it. A thread
 * cannot take all flags from a list either (those of V8, for example), so only these are handed on then.
 */
export function threadFlags(processFlags: readonly string[]): string[] | undefined {
  if (!processFlags.some((flag) => nameOf(flag) === "--input-type")) return undefined;
  const kept: string[] = [];
  for (const [at, flag] of processFlags.entries()) {
    const value = processFlags[at + 1];
    if (withoutValue.has(flag) || (flag.includes("=") && withValue.has(nameOf(flag)))) kept.push(flag);
    else if (withValue.has(flag) && value !== undefined) kept.push(flag, value);
  }
  return kept;
}

function nameOf(flag: string): string {
  return flag.split("=", 1)[0] ?? flag;
}
