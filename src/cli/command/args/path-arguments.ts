/**
 * @module
 * Applies the rules for paths to a command's options and arguments, including those that are not settings.
 */

import type { Command } from "commander";
import { pathFrom } from "./resolve.ts";

/** Replaces each `<file>` and `<directory>` of a parsed command by the path that the user meant. Throws a UsageError. */
export function resolvePathArguments(command: Command): void {
  for (const option of command.options) {
    const name = option.attributeName();
    const value: unknown = command.getOptionValue(name);
    if (!/<(file|directory)\b/.test(option.flags) || typeof value !== "string" || value === "") continue;
    const path = pathFrom(value, option.long ?? name);
    if (path !== value) command.setOptionValueWithSource(name, path, "cli");
  }
  for (const [index, argument] of command.registeredArguments.entries()) {
    const value = command.args[index];
    if (argument.name() !== "file" || value === undefined || value === "") continue;
    const path = pathFrom(value, "file");
    command.args[index] = path;
    command.processedArgs[index] = path;
  }
}
