/**
 * @module
 * Reorders the arguments for commander: command names, then options, then values. Rejects unknown names, with a
 * suggestion.
 */

import type { Command, Option } from "commander";
import { nearest } from "../../base/errors/nearest.ts";
import { otherCommands, otherOptions } from "./other-names.ts";
import { UsageError } from "./resolve.ts";

export interface Arranged {
  readonly args: readonly string[];
  /** The command to run that `lock`, `watch`, `exec` and `follow` are given after `--`; empty when there is none. */
  readonly command: readonly string[];
}

/** Throws a UsageError for a command or an option that does not exist. */
export function arrange(program: Command, argv: readonly string[]): Arranged {
  const [first = "", ...others] = argv;
  if (first === "-v" || first === "version") return { args: ["--version", ...others], command: [] };
  // `help lease grant` and `--help lease grant` are `lease grant --help`.
  if ((first === "help" || isHelp(first)) && others.length > 0) return arrange(program, [...others, "--help"]);
  const { leaf, names, early, rest } = findCommand(program, argv);
  if (leaf.commands.length > 0) return { args: [...names, ...early, ...rest], command: [] };
  const commandArgs = [...early, ...rest];
  const { operands, dashesAt } = readOptions(leaf, commandArgs);
  const args = [...names, ...commandArgs];
  if (!runsCommand.has(names.join(" "))) {
    requireNoExtraArguments(
      leaf,
      dashesAt === undefined ? operands : [...operands, ...commandArgs.slice(dashesAt + 1)],
    );
    return { args, command: [] };
  }
  const isVariadic = leaf.registeredArguments.some(({ variadic }) => variadic);
  if (operands.length > 1 && !isVariadic) {
    const [name = "", ...command] = operands;
    throw new UsageError(`the command to run goes after --: balsa ${names[0]} ${name} -- ${command.join(" ")}`);
  }
  if (dashesAt === undefined) return { args, command: [] };
  // A range needs no key, and a key may itself begin with a dash: `balsa watch -- -key -- command`.
  const named = operands.length > 0 || commandArgs.slice(0, dashesAt).some((word) => /^--(start|end)(=|$)/.test(word));
  const from = named ? dashesAt : commandArgs.indexOf("--", dashesAt + 1);
  if (from === -1) return { args, command: [] };
  return { args: [...names, ...commandArgs.slice(0, from)], command: commandArgs.slice(from + 1) };
}

/** These take one value, although a user may expect several to add up. Other options plainly override. */
const singleOptionPattern = /^--(config|.*-ca|secret-file|prefix|state|origin|into|backup-dir|http|raft|etcd)$/;

/** A repetition is no error, because a script may override its own defaults. */
export function warnOfHiddenValues(program: Command, warn: (line: string) => void): void {
  for (const command of leavesOf(program)) {
    for (const option of command.options.filter(({ long = "" }) => singleOptionPattern.test(long))) {
      const values = new Set<unknown>();
      command.on(`option:${option.name()}`, (value: unknown) => {
        if (!values.has(value) && values.add(value).size === 2)
          warn(`${option.long} takes one value: only the last one counts`);
      });
    }
  }
}

/** The commands that run another one, which follows `--`. */
const runsCommand: ReadonlySet<string> = new Set(["lock", "watch", "exec", "follow"]);

function requireNoExtraArguments(leaf: Command, values: readonly string[]): void {
  if (leaf.registeredArguments.some(({ variadic }) => variadic)) return;
  const max = leaf.registeredArguments.length;
  const [extra] = values.slice(max);
  if (extra === undefined) return;
  const path = pathOf(leaf);
  const usage = `usage: ${path} ${leaf.usage()}`;
  const advice = max === 0 ? "it takes options alone" : "a value with spaces goes into quotes";
  throw new UsageError(`too many arguments for ${path}: ${JSON.stringify(extra)} is one more; ${advice} (${usage})`);
}

interface FoundCommand {
  readonly leaf: Command;
  readonly names: readonly string[];
  /** Options that precede the command's name, or come between its words. */
  readonly early: readonly string[];
  readonly rest: readonly string[];
}

function findCommand(program: Command, argv: readonly string[]): FoundCommand {
  const names: string[] = [];
  const early: string[] = [];
  let leaf = program;
  let at = 0;
  while (at < argv.length && leaf.commands.length > 0) {
    const word = argv[at] ?? "";
    if (word === "--" || word === "help" || isHelp(word) || optionOf(program, word) !== undefined) break;
    at += 1;
    if (word.startsWith("-")) {
      const options = leavesOf(program).flatMap((command) => optionOf(command, word) ?? []);
      if (options.length === 0) {
        const meant = leaf === program ? undefined : leaf.commands.find((command) => argv.includes(command.name(), at));
        throw unknownOption(meant ?? program, word);
      }
      early.push(word);
      if (!word.includes("=") && consumesNextWord(options[0], word) && at < argv.length) early.push(argv[at++] ?? "");
      continue;
    }
    const next = leaf.commands.find((command) => command.name() === word);
    if (next === undefined) throw unknownCommand(leaf, word);
    names.push(word);
    leaf = next;
  }
  return { leaf, names, early, rest: argv.slice(at) };
}

interface ParsedOperands {
  /** The values before `--`. */
  readonly operands: readonly string[];
  /** The index of `--`. */
  readonly dashesAt: number | undefined;
}

function readOptions(command: Command, commandArgs: readonly string[]): ParsedOperands {
  const operands: string[] = [];
  for (let at = 0; at < commandArgs.length; at++) {
    const word = commandArgs[at] ?? "";
    if (word === "--") return { operands, dashesAt: at };
    if (!/^-./.test(word) || isNumber(word)) {
      operands.push(word);
      continue;
    }
    // Global options such as --version are accepted anywhere.
    if (isHelp(word) || (command.parent !== null && optionOf(rootOf(command), word) !== undefined)) continue;
    const option = optionOf(command, word);
    if (option === undefined) throw unknownOption(command, word);
    if (consumesNextWord(option, word)) at += 1;
    if (option.variadic && consumesNextWord(option, word)) while (/^[^-]/.test(commandArgs[at + 1] ?? "")) at += 1;
  }
  return { operands, dashesAt: undefined };
}

/** Matches `--name`, `--name=value`, `-n` and `-nvalue`. */
function optionOf(command: Command, word: string): Option | undefined {
  if (word.startsWith("--")) {
    const [name] = word.split("=", 1);
    return command.options.find(({ long }) => long === name);
  }
  return command.options.find(({ short }) => short !== undefined && short !== null && word.startsWith(short));
}

function consumesNextWord(option: Option | undefined, word: string): boolean {
  return option?.required === true && (word === option.long || word === option.short);
}

function isHelp(word: string): boolean {
  return word === "-h" || word === "--help";
}

/** A negative number is a value. Commander agrees as long as no option is named by a digit. */
function isNumber(word: string): boolean {
  return /^-(\d+|\d*\.\d+)(e[+-]?\d+)?$/.test(word);
}

function leavesOf(command: Command): readonly Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
}

function rootOf(command: Command): Command {
  return command.parent === null ? command : rootOf(command.parent);
}

function unknownCommand(parent: Command, word: string): UsageError {
  const path = pathOf(parent);
  const known = parent.commands.map((command) => command.name());
  const suggestion = nearest(word, known);
  // `otherCommands` is keyed without the leading `balsa `.
  const full = `${path} ${word.toLowerCase()}`.slice(rootOf(parent).name().length + 1);
  const other = Object.hasOwn(otherCommands, full) ? otherCommands[full] : undefined;
  let advice = `${path} --help lists the commands`;
  if (other !== undefined) advice = `here that is balsa ${other}`;
  else if (suggestion !== undefined) advice = `did you mean ${path} ${suggestion}?`;
  return new UsageError(`unknown command '${word}'; ${advice}`);
}

function unknownOption(command: Command, word: string): UsageError {
  const [name = word] = word.split("=", 1);
  const letters = name.replace(/^-+/, "");
  const path = pathOf(command);
  const takesValues = command.registeredArguments.length > 0;
  const known = command.options.flatMap(({ long }) => (typeof long === "string" ? [long] : []));
  const suggestion = name.startsWith("--") ? nearest(name, known) : undefined;
  const other = otherOptionOf(command, letters);
  let advice = `${path} --help lists the options`;
  if (other !== undefined) advice = `here that is ${other}`;
  else if (suggestion !== undefined) advice = `did you mean ${suggestion}?`;
  else if (takesValues) advice += `; a value that begins with a dash goes after --, as in ${path} … -- ${word}`;
  return new UsageError(`unknown option '${name}'; ${advice}`);
}

/** Returns this command's equivalent of another tool's option, or undefined. */
function otherOptionOf(command: Command, letters: string): string | undefined {
  if (!Object.hasOwn(otherOptions, letters)) return undefined;
  return otherOptions[letters]?.find((text) => {
    const [option = ""] = text.split(" ");
    return !option.startsWith("-") || optionOf(command, option) !== undefined || command.parent === null;
  });
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}
