/**
 * @module
 * Resolves a setting's value. Precedence: flag, environment, config file, default.
 */

import { intendedDestination } from "../../auto/backups/s3/destination.ts";
import { parseAddress } from "../../base/address/address.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { nearest } from "../../base/errors/nearest.ts";
import { parseDurationMs } from "../../base/json/duration.ts";
import { intendedPath } from "../../cluster/options/user-path.ts";
import {
  isText,
  parseBoolean,
  parseBytes,
  parseCountVariable,
  parseList,
  variableValue,
} from "../../cluster/options/variables.ts";
import { otherOptions } from "./other-names.ts";
import { flagOf, type Setting, type SettingValue, variableOf } from "./setting.ts";
import { everySetting } from "./settings.ts";

/** Invalid usage. The message is one line that says what to fix, and the exit code is 2. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** Commander's parsed options: strings, lists of strings, numbers or true. */
export type Flags = Readonly<Record<string, unknown>>;

/** A parsed config file, with its path for error messages. */
export interface ConfigFile {
  readonly path: string;
  readonly entries: Readonly<Record<string, unknown>>;
}

export interface Sources {
  readonly flags: Flags;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Undefined without a config file. */
  readonly file: ConfigFile | undefined;
}

/** The values of one command's settings, each read as the type that its setting declares. */
export class Settings {
  readonly #table: readonly Setting[];
  /** An entry for each of the command's settings, which is undefined if the setting is unset. */
  readonly #values: ReadonlyMap<string, SettingValue | undefined>;

  constructor(table: readonly Setting[], sources: Sources) {
    this.#table = table;
    this.#values = new Map(table.map((setting) => [setting.name, valueOf(setting, sources)]));
  }

  /** Whether it was given, or has a default. */
  has(name: string): boolean {
    return this.#valueOf(name) !== undefined;
  }

  /** Whether a flag, a variable or the config file gives this list, even with the values of its default. */
  isListGiven(name: string): boolean {
    return this.#valueOf(name) !== this.#table.find((setting) => setting.name === name)?.default;
  }

  text(name: string): string | undefined {
    const value = this.#valueOf(name);
    return typeof value === "string" ? value : undefined;
  }

  /** Throws a UsageError that names the flag if the setting is unset. */
  requiredText(name: string): string {
    const value = this.text(name);
    if (value !== undefined) return value;
    const help = this.#table.find((setting) => setting.name === name)?.help;
    throw new UsageError(`--${name} is required (or ${variableOf({ name })}): ${help}`);
  }

  /** Returns a count, bytes or milliseconds. Throws a UsageError if the setting is unset. */
  count(name: string): number {
    const value = this.#valueOf(name);
    if (typeof value !== "number") throw new UsageError(`--${name} is required`);
    return value;
  }

  /** False if the setting is unset. */
  switch(name: string): boolean {
    return this.#valueOf(name) === true;
  }

  list(name: string): readonly string[] {
    const value = this.#valueOf(name);
    return Array.isArray(value) ? value : [];
  }

  /** The name and value of each setting that is given or has a default. */
  entries(): readonly (readonly [name: string, value: SettingValue])[] {
    return [...this.#values].flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const]));
  }

  #valueOf(name: string): SettingValue | undefined {
    if (!this.#values.has(name)) throw new RangeError(`this command has no setting ${name}`);
    return this.#values.get(name);
  }
}

/**
 * Throws a UsageError for a value of the wrong type, and for a name in the config file that no command has. Otherwise a
 * misspelt setting would silently keep its default.
 */
export function resolveSettings(table: readonly Setting[], sources: Sources): Settings {
  if (sources.file !== undefined) requireKnown(sources.file);
  return new Settings(table, sources);
}

function requireKnown({ path, entries }: ConfigFile): void {
  const known = everySetting.map(({ name }) => name);
  for (const name of Object.keys(entries)) {
    if (known.includes(name)) continue;
    const suggestion = equivalentOf(name, known) ?? nearest(name, known);
    const advice =
      suggestion === undefined ? "balsa serve --help lists those of a node" : `did you mean "${suggestion}"?`;
    throw new UsageError(`config file ${path}: unknown setting ${JSON.stringify(name)}; ${advice}`);
  }
}

/** The setting for another tool's option that names a file. The nearest name may be a less safe setting. */
function equivalentOf(name: string, known: readonly string[]): string | undefined {
  const options = Object.hasOwn(otherOptions, name) ? otherOptions[name] : undefined;
  return known.find((setting) => options?.includes(`--${setting} <file>`));
}

function valueOf(setting: Setting, { flags, env, file }: Sources): SettingValue | undefined {
  const flag = flags[flagAttribute(setting)];
  if (flag !== undefined) return parse(setting, flag, flagOf(setting));
  const variable = variableValue(env[variableOf(setting)], setting.type);
  if (variable !== undefined) return parse(setting, variable, variableOf(setting));
  const entry = file?.entries[setting.name];
  if (file !== undefined && entry !== undefined) {
    return parse(setting, entry, `config file ${file.path}: ${setting.name}`);
  }
  return setting.default;
}

/** The path that the user meant. Throws a UsageError that begins with `where` if that is unclear. */
export function pathFrom(input: string, where: string, interpret: typeof intendedPath = intendedPath): string {
  return asUsage(() => interpret(input, where));
}

/** Runs `check`, and turns its error into a UsageError. */
export function asUsage<Result>(check: () => Result): Result {
  try {
    return check();
  } catch (cause) {
    throw new UsageError(messageOf(cause));
  }
}

/** Returns the value of the flag `--name`. Throws a UsageError unless it is `host:port` or undefined. */
export function checkAddress(name: string, text: string | undefined): string | undefined {
  if (text === undefined || parseAddress(text) !== null) return text;
  throw new UsageError(`--${name}: ${JSON.stringify(text)} is not host:port (as 127.0.0.1:8091 or [::1]:8091)`);
}

/** The key under which commander stores a flag: its name in camel case. */
export function flagAttribute({ name }: Pick<Setting, "name">): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

type Parser = (input: unknown) => SettingValue | undefined;

const parsers: Readonly<Record<Setting["type"], { readonly expected: string; readonly parse: Parser }>> = {
  string: { expected: "a text that is not empty", parse: (input) => (isText(input) ? input : undefined) },
  path: { expected: "a text that is not empty", parse: (input) => (isText(input) ? input : undefined) },
  destination: { expected: "a text that is not empty", parse: (input) => (isText(input) ? input : undefined) },
  boolean: { expected: "true or false", parse: parseBoolean },
  count: { expected: "a whole number", parse: parseCountVariable },
  bytes: { expected: "a number of bytes, as 65536, 64KiB, 500MB or 1.5GiB", parse: parseBytes },
  duration: { expected: "a time with its unit, as 500ms, 1s, 2m, 6h or 1d, or 0", parse: parseDuration },
  list: { expected: "texts separated by commas", parse: parseList },
};

function parse(setting: Setting, input: unknown, where: string): SettingValue {
  const { expected, parse } = parsers[setting.type];
  const value = (setting.parse ?? parse)(input);
  if (value === undefined) throw new UsageError(`${where}: ${JSON.stringify(input)} is not ${expected}`);
  if (setting.choices !== undefined && !(typeof value === "string" && setting.choices.includes(value))) {
    throw new UsageError(`${where}: ${JSON.stringify(input)} is none of ${setting.choices.join(", ")}`);
  }
  if (setting.type === "destination") return pathFrom(String(value), where, intendedDestination);
  return setting.type === "path" ? pathFrom(String(value), where) : value;
}

/** Requires a unit, because a bare number is ambiguous. Only 0 needs none. */
function parseDuration(input: unknown): number | undefined {
  if (input === 0 || input === "0") return 0;
  return typeof input === "string" ? parseDurationMs(input) : undefined;
}
