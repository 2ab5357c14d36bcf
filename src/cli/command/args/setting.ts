/**
 * @module
 * A CLI setting. Its name determines the flag, the variable and the config file key. Its type determines the units.
 */

import { byteUnits, type Unit } from "../../../cluster/options/variables.ts";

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
  /** Describes a default that is not a fixed value. */
  readonly defaultText?: string;
  /** The allowed values of an enumerated setting. */
  readonly choices?: readonly string[];
  /** The commas at which a list is split; all by default. */
  readonly separator?: RegExp;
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
export function defaultTextOf(setting: Setting): string {
  const { type, default: value, defaultText } = setting;
  if (defaultText !== undefined) return defaultText;
  if (value === undefined) return "";
  if (typeof value !== "number") return Array.isArray(value) ? value.join(",") : String(value);
  if (type === "bytes") return inUnits(value, byteUnits);
  return type === "duration" ? inUnits(value, durationUnits) : String(value);
}

/** Largest first, in milliseconds. */
const durationUnits: readonly Unit[] = [
  { name: "d", size: 86_400_000 },
  { name: "h", size: 3_600_000 },
  { name: "m", size: 60_000 },
  { name: "s", size: 1_000 },
  { name: "ms", size: 1 },
];

/** Formats the value in the largest unit that divides it. */
function inUnits(value: number, units: readonly Unit[]): string {
  const unit = units.find(({ size }) => value % size === 0);
  return value === 0 || unit === undefined ? String(value) : `${value / unit.size}${unit.name}`;
}
