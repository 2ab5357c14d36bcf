/**
 * @module
 * Selects the Node.js flags that a node's threads start with.
 */

/** Flags for module loading and warnings that take a value, after `=` or as the next argument. */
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

/** The modules that `tsx` and `node --import tsx` preload. */
const tsxModule = /^tsx(?:\/(?:cjs|esm))?$|[\\/]node_modules[\\/]tsx[\\/]dist[\\/]/;
/** Usual flags in development that a thread does not need for itself. */
const processWide = /^--(?:env-file(?:-if-exists)?=|max-old-space-size=|watch(?:-preserve-output)?$)/;

/**
 * The `execArgv` for a thread; undefined to inherit all of the process's flags.
 *
 * `--input-type` is for code from `--eval` or stdin, and with it Node starts no thread from a file. An explicit list
 * cannot hold every flag either (V8's, for example), so in that case only the flags above are passed on.
 */
export function threadFlags(processFlags: readonly string[]): string[] | undefined {
  if (loadsOnlyTsx(processFlags)) return processFlags.filter((flag) => withoutValue.has(flag));
  if (!processFlags.some((flag) => nameOf(flag) === "--input-type")) return undefined;
  return passableFlags(processFlags).flatMap(({ words }) => words);
}

export interface Flag {
  readonly name: string;
  readonly value?: string;
  /** As it was given. */
  readonly words: readonly string[];
}

/** The flags that a thread accepts in an explicit list. */
export function passableFlags(words: readonly string[]): Flag[] {
  return words.flatMap((word, at): Flag[] => {
    const [name, next] = [nameOf(word), words[at + 1]];
    if (withoutValue.has(word)) return [{ name, words: [word] }];
    if (!withValue.has(name)) return [];
    if (name !== word) return [{ name, value: word.slice(name.length + 1), words: [word] }];
    return next === undefined ? [] : [{ name, value: next, words: [word, next] }];
  });
}

/**
 * The threads run compiled code. In each of them, tsx would start a loader, which triples the cost of a node's start.
 * It stays beside any unknown flag, because another preloaded module may be in TypeScript.
 */
function loadsOnlyTsx(processFlags: readonly string[]): boolean {
  const words = processFlags
    .filter((flag) => !withoutValue.has(flag) && !processWide.test(flag))
    .map((flag) => flag.replace(/^(?:--import|--require|-r)(?:=|$)/, ""))
    .filter((word) => word !== "");
  return words.length > 0 && words.every((word) => tsxModule.test(word));
}

function nameOf(flag: string): string {
  return flag.split("=", 1)[0] ?? flag;
}
