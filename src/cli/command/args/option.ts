/**
 * @module
 * Options that several commands have, and how their values are written.
 */

import { type Command, InvalidArgumentError, Option } from "commander";
import { defaultTextOf, flagOf, type Setting, variableOf } from "./setting.ts";

export function outputOption(): Option {
  const formats = new Option("-o, --output <format>", "output format").choices(["simple", "table", "json"]);
  return formats.default("simple");
}

export function levelOption(): Option {
  const levels = new Option("--level <level>", "read level").choices(["linearizable", "lease", "stale"]);
  return levels.default("linearizable");
}

/** Of commands that can destroy much at once. */
export function yesOption(help = "do not ask before much is deleted"): Option {
  return new Option("-y, --yes", help);
}

export function addSettings(command: Command, settings: readonly Setting[]): Command {
  for (const setting of settings) command.addOption(optionOf(setting));
  return command
    .option("--config <file.json>", "read settings from a JSON object (BALSA_CONFIG)")
    .exitOverride()
    .allowExcessArguments(false);
}

/** Text only: types, environment and defaults are `resolve.ts`'s business. */
function optionOf(setting: Setting): Option {
  const byDefault = defaultTextOf(setting);
  const choices = setting.choices === undefined ? "" : `: ${setting.choices.join(", ")}`;
  const help = `${setting.help}${choices} (${variableOf(setting)}${byDefault === "" ? "" : `; default ${byDefault}`})`;
  if (setting.type === "boolean") {
    const option = new Option(flagOf(setting), help);
    option.negate = false; // Else commander files --no-heal under heal, as false.
    return option;
  }
  const option = new Option(`${flagOf(setting)} <${setting.placeholder ?? "value"}>`, help);
  if (setting.type !== "list") return option;
  return option.argParser((text: string, before: readonly string[] | undefined) => [...(before ?? []), text]);
}

const durationUnitsMs: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Milliseconds. For commander, which explains what is thrown. */
export function durationOf(text: string): number {
  const [, digits, unit = ""] = /^(\d{1,12})(ms|s|m|h|d)$/.exec(text) ?? [];
  const ms = Number(digits) * (durationUnitsMs[unit] ?? Number.NaN);
  if (Number.isSafeInteger(ms)) return ms;
  throw new InvalidArgumentError("A time needs a unit, such as 500ms, 30s, 5m, 2h or 7d.");
}

/** As `durationOf`, and 0 without a unit. */
export function durationOrZeroOf(text: string): number {
  return text === "0" ? 0 : durationOf(text);
}

/** A revision, or the `id` of a change in the middle of a command, as 42.3. For commander. */
export function sinceOf(text: string): number | string {
  return /^\d{1,15}\.\d{1,9}$/.test(text) ? text : revisionOf(text);
}

/** For commander, which explains what is thrown. */
export function revisionOf(text: string): number {
  const revision = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(revision)) return revision;
  throw new InvalidArgumentError("A revision is a whole number.");
}

/** For commander, which explains what is thrown. */
export function limitOf(text: string): number {
  const limit = /^\d{1,15}$/.test(text) ? Number(text) : 0;
  if (limit >= 1) return limit;
  throw new InvalidArgumentError("A limit is a whole number, 1 or more.");
}
