/**
 * @module
 * Derives shell completions from the same definitions as the help.
 */

import type { Command, Option } from "commander";
import { isPathArgument } from "../args/option.ts";
import { flagOf } from "../args/setting.ts";
import { everySetting } from "../args/settings.ts";
import { bashScript } from "./bash.ts";
import type { CompletedCommand, CompletedOption } from "./command-tree.ts";
import { fishScript } from "./fish.ts";
import { zshScript } from "./zsh.ts";

export type Shell = "bash" | "zsh" | "fish";

const scripts: Readonly<Record<Shell, (commands: readonly CompletedCommand[]) => string>> = {
  bash: bashScript,
  zsh: zshScript,
  fish: fishScript,
};

export function completionScript(program: Command, shell: Shell): string {
  return scripts[shell](completedCommands(program, ""));
}

function completedCommands(command: Command, path: string): readonly CompletedCommand[] {
  const named = command.commands.map((subcommand) => ({
    name: subcommand.name(),
    description: subcommand.description(),
  }));
  const choices = command.registeredArguments.flatMap(({ argChoices }) => argChoices ?? []);
  const values = choices.map((name) => ({ name, description: "" }));
  const own: CompletedCommand = {
    path,
    options: [...command.options.flatMap(completedOption), help],
    commands: path === "" ? [...named, { name: "help", description: "explain a command" }] : [...named, ...values],
    takesPath: command.registeredArguments.some(isPathArgument),
    runs: command.usage().includes("-- command…"),
  };
  return [
    own,
    ...command.commands.flatMap((subcommand) => completedCommands(subcommand, `${path} ${subcommand.name()}`.trim())),
  ];
}

const help: CompletedOption = {
  long: "--help",
  short: "-h",
  description: "explain the command",
  takesValue: false,
  choices: [],
  isPath: false,
};

function completedOption(option: Option): readonly CompletedOption[] {
  const { long, short, required, flags, argChoices } = option;
  if (typeof long !== "string") return [];
  const setting = everySetting.find((candidate) => flagOf(candidate) === long);
  const completed: CompletedOption = {
    long,
    short: typeof short === "string" ? short : undefined,
    // Omits the variable and the default, which belong only in the help.
    description: option.description.replace(/ \(BALSA_.*$/, ""),
    takesValue: required,
    choices: argChoices ?? setting?.choices ?? [],
    isPath: /<(directory|file)/.test(flags),
  };
  return [completed];
}
