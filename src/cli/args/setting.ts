/**
 * @module
 * A CLI setting. Its name determines the flag, the variable and the config file key. Its type determines the units.
 */

/** A `destination` is a directory, or the URL of a bucket. */
export type SettingType = "string" | "path" | "destination" | "count" | "bytes" | "duration" | "boolean" | "list";

export type SettingValue = string | number | boolean | readonly string[];

export interface Setting {
  /** Words joined by dashes, as in a config file: `log-level`. */
  readonly name: string;
  readonly type: SettingType;
  /** What the value is called in the help; absent for a boolean. */
  readonly placeholder?: string;
  /** A duration's default is in milliseconds. */
  readonly default?: SettingValue;
  /** Describes a default that has a unit, or is not a fixed value. */
  readonly defaultText?: string;
  /** The allowed values of an enumerated setting. */
  readonly choices?: readonly string[];
  /** Replaces the parser of its type. Returns undefined for invalid input. */
  readonly parse?: (input: unknown) => SettingValue | undefined;
  readonly help: string;
}

/** The flag, such as `--log-level`. */
export function flagOf({ name }: Setting): string {
  return `--${name}`;
}

/** The environment variable, such as `BALSA_LOG_LEVEL`. */
export function variableOf({ name }: Pick<Setting, "name">): string {
  return `BALSA_${name.toUpperCase().replaceAll("-", "_")}`;
}

/** The default as an operator would write it; empty when there is none. */
export function defaultTextOf({ default: value = "", defaultText }: Setting): string {
  return defaultText ?? String(value);
}
