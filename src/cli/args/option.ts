/**
 * @module
 * Options that several commands share, and the parsers of their values.
 */

import { type Argument, type Command, InvalidArgumentError, Option } from "commander";
import { type Duration, parseDurationMs } from "../../base/json/duration.ts";
import { timeHint, timeMsMax } from "../../base/json/time.ts";
import { defaultTextOf, flagOf, type Setting, variableOf } from "./setting.ts";
import { parseInstantMs } from "./time.ts";

export function outputOption(): Option {
  const help = "output format; by default simple, or table for a listing on a terminal";
  return new Option("-o, --output <format>", help).choices(["simple", "table", "json"]);
}

export function jsonOption(): Option {
  return new Option("--json", "like -o json").implies({ output: "json" });
}

export function levelOption(): Option {
  const levels = new Option("--level <level>", "read level").choices(["linearizable", "lease", "stale"]);
  return levels.default("linearizable");
}

/** For destructive commands. */
export function yesOption(help = "do not ask before much is deleted"): Option {
  return new Option("-y, --yes", help);
}

export function addSettings(command: Command, settings: readonly Setting[]): Command {
  for (const setting of settings) command.addOption(optionOf(setting));
  return command.option("--config <file.json>", "read settings from a JSON object (BALSA_CONFIG)");
}

/** The option stays text. `resolve.ts` applies types, variables and defaults. */
function optionOf(setting: Setting): Option {
  const byDefault = defaultTextOf(setting);
  const choices = setting.choices === undefined ? "" : `: ${setting.choices.join(", ")}`;
  const help = `${setting.help}${choices} (${variableOf(setting)}${byDefault === "" ? "" : `; default ${byDefault}`})`;
  if (setting.type === "boolean") {
    const mayBeOn = byDefault !== "";
    const option = new Option(flagOf(setting), mayBeOn ? `${help}; ${flagOf(setting)}=false turns it off` : help);
    option.optional = mayBeOn;
    option.negate = false; // Otherwise commander stores --no-heal as `heal: false`.
    return option;
  }
  const flags = `${flagOf(setting)} <${setting.placeholder ?? "value"}>`;
  return setting.type === "list" ? listOption(flags, help) : new Option(flags, help);
}

export function isPathArgument(argument: Argument): boolean {
  return argument.name() === "file" || argument.name() === "directory";
}

/** An option that may be repeated. */
export function listOption(flags: string, help: string): Option {
  return new Option(flags, help).argParser((text: string, before?: readonly string[]) => [...(before ?? []), text]);
}

export const unitAdvice = "A time needs a unit, such as 500ms, 30s, 5m, 2h or 7d.";

/** Parses a duration into milliseconds. Throws an InvalidArgumentError, which commander prints. */
export function parseDurationFlag(text: string): number {
  const ms = parseDurationMs(text);
  if (ms !== undefined) return ms;
  throw new InvalidArgumentError(unitAdvice);
}

/** Parses a time, or a duration from now, into the client's option `expires`. */
export function parseTimeArgument(text: string): Date | Duration {
  const durationMs = parseDurationMs(text);
  const ms = durationMs === undefined ? parseInstantMs(text) : Date.now() + durationMs;
  if (ms !== undefined && ms <= timeMsMax) return durationMs === undefined ? new Date(ms) : `${durationMs}ms`;
  throw new InvalidArgumentError(`It takes ${timeHint}, or a duration, such as 2h, up to the year 9999.`);
}

/** Like `parseDurationFlag`, but also accepts 0 without a unit. */
export function parseDurationOrZero(text: string): number {
  return text === "0" ? 0 : parseDurationFlag(text);
}

/** Parses a revision, or the `id` of a change within a revision, such as 42.3. */
export function parseSinceFlag(text: string): number | string {
  return /^\d{1,15}\.\d{1,9}$/.test(text) ? text : parseRevisionFlag(text);
}

/** Throws an InvalidArgumentError, which commander prints. */
export function parseRevisionFlag(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("A revision is a whole number.");
}

/** Throws an InvalidArgumentError, which commander prints. */
export function parseLimitFlag(text: string): number {
  const limit = /^\d{1,15}$/.test(text) ? Number(text) : 0;
  if (limit >= 1) return limit;
  throw new InvalidArgumentError("A limit is a whole number, 1 or more.");
}
