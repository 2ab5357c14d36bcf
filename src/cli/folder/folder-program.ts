/**
 * @module
 * Defines `balsa history`, `revert`, `diff`, `copy`, `move` and `apply`: their arguments, options and examples.
 */

import { type Command, Option } from "commander";
import {
  addSettings,
  levelOption,
  outputOption,
  parseLimitFlag,
  parseRevisionFlag,
  yesOption,
} from "../args/option.ts";
import { clientSettings } from "../args/settings.ts";
import type { CommandTable, Invocation } from "../data/run-program.ts";

const outputHelp = `The plan goes to stdout, sorted by key, with control characters escaped. Nothing is written
unless all of it was printed, but the reader of diff or --dry-run may close the pipe, as head
does. Equal values are left out, and so are the first and last lines that an update keeps. An
empty CI counts as unset. -o json prints a line for each change, with action (create, update or
delete) and key, and the whole values as before and after. Each of these names ends in Base64 if
its bytes are not UTF-8.`;

const planHelp = `
It prints a plan, and asks. Up to 128 changes that fit one request are written in one revision, and only if none of
their keys has changed, in the cluster that was read. A key that is absent again counts as unchanged, and other keys
that are created meanwhile stay. --no-atomic writes such transactions in turn, with the deletions last. A plan has at
most 10 000 keys, where a moved key counts once, and 64 MiB each of old and of new data. Folders may be larger if few
of their keys differ. The read is linearizable. A failed read is an error, and never counts as an absent key.

It skips balsa/, the ticks under cron/, and names with a lease or an expiry. It rejects a plan that would give a key
with a lease or an expiry another value. It exits 1 after a conflict, a rejection, no confirmation or Ctrl-C.
A skipped name does not change the exit code.

${outputHelp}`;

const jsonHelp = `
It rejects a changed value that gains the three markers of a merge conflict, and one that is not JSON but replaces a
JSON object or array, or is for a *.json in any letter case (exit 1, also with --dry-run). A new key's value that
begins with { or [ and is not JSON only gets a notice. Notices name the position, and never quote the value. --delete
is rejected if the source is empty or has only skipped names, unless the command only prints.`;

const historyHelp = `
Prints each change that the cluster still has, also across deletions: usually those of the last hour, or of the last
10 000 revisions. A restore starts a new history, and a notice names the revision after which it starts. An age is a
lower bound, and is left out below a minute.

If the oldest change replaced a value whose own write is gone, the table ends with that value as "earlier".
With -o json, each line is a change as balsa watch --prev prints it, with ageMs if that is known.

Examples:
  balsa history config/limit
  balsa history config/limit --limit 1 -o json`;

const revertHelp = `
Without --to, it undoes the key's newest change, even a revert. It deletes a key only if the history shows that the
key was absent. It exits 1 if the history lacks that change or revision, if the single key is skipped, or if it gets a
folder without --prefix.
${planHelp}

Examples:
  balsa revert config/limit
  balsa revert config/limit --to 1042
  balsa revert config/ --prefix --to 1042 --dry-run`;

const diffHelp = `
Like balsa copy --delete --dry-run, but rejects no value: broken JSON and merge conflicts only get a notice. Folders
end in /, and must not overlap. Exits 0 if they are equal, and 3 if they differ.

${outputHelp}

Examples:
  balsa diff staging/ production/
  balsa diff staging/ production/ --values -o json`;

const copyHelp = `
Folders end in /, and must not overlap.
${planHelp}
${jsonHelp}

Examples:
  balsa copy staging/ production/
  balsa copy staging/ production/ --delete --yes`;

const moveHelp = `
Folders end in /, and must not overlap. Each key moves in one transaction, which holds 64 keys. It compares both
names, even if the target is equal, so a concurrent write is never lost.
${planHelp}

Examples:
  balsa move config/mail/ config/smtp/
  balsa move users/ accounts/ --no-atomic --yes`;

const applyHelp = `
The file db/host becomes the key <prefix>db/host, with its name in Unicode's form NFC. Files are text: a byte order
mark and one final line feed are dropped, UTF-16 with such a mark is decoded, and CRLF becomes LF. Names that begin
with a dot are skipped, and so are Consul's folder markers. balsa export --dir writes such files. It rejects:
  - other bytes that are not UTF-8, without --raw
  - symbolic links, special files, and two files for one key
  - a name with a backslash, a control character, or bytes that are not UTF-8
  - more than 10 000 files or 64 MiB

--delete is rejected for the keys below a directory that is empty or has only .git, such as a missing submodule:
remove it to delete them. It is also rejected for what a sparse checkout omits. If git ls-files fails, it is rejected
in any checkout that is sparse, or whose git directory cannot be read. --dry-run only warns of these.
${planHelp}
${jsonHelp}

Examples:
  balsa apply ./config config/ --delete --dry-run
  balsa apply ./config config/ --delete --yes`;

const valuesOption = (): Option =>
  new Option("--values", "print the values too (default on a terminal, unless CI is set or --yes is given)");
const deleteOption = (): Option => new Option("--delete", "also delete the keys that the source lacks");
const checkJsonOptions = (): Option[] => [
  new Option("--check-json", "write nothing if a change breaks JSON, or has a merge conflict (default)"),
  new Option("--no-check-json", "write such a change too"),
];

function planOptions(): Option[] {
  return [
    new Option("--dry-run", "only print the plan (exit 3 if a key would change)"),
    valuesOption(),
    new Option("--no-atomic", "write a larger plan in several transactions, until a conflict"),
    yesOption("do not ask; required without a terminal"),
  ];
}

export const folderCommands: CommandTable = {
  history: addHistory,
  revert: addRevert,
  diff: copyCommand("diff", "print what would make the second folder equal to the first", [valuesOption()], diffHelp),
  copy: copyCommand(
    "copy",
    "give a folder the keys of another",
    [deleteOption(), ...checkJsonOptions(), ...planOptions()],
    copyHelp,
  ),
  move: copyCommand("move", "give a folder the keys of another, and delete the originals", planOptions(), moveHelp),
  apply: addApply,
};

function add(program: Command, usage: string, description: string, options: readonly Option[], help: string): Command {
  const command = program.command(usage).description(description).addHelpText("after", help);
  for (const option of [...options, outputOption()]) command.addOption(option);
  return addSettings(command, clientSettings);
}

function addHistory(program: Command, run: Invocation): void {
  const options = [new Option("--limit <n>", "print at most this many").argParser(parseLimitFlag), levelOption()];
  const history = add(program, "history <key>", "print a key's changes, newest first", options, historyHelp);
  history.action(async (key: string) => {
    const { runHistory } = await import("./history-command.ts");
    run.code = await runHistory(key, history.opts());
  });
}

function addRevert(program: Command, run: Invocation): void {
  const options = [
    new Option("--to <revision>", "return to the value as of this revision").argParser(parseRevisionFlag),
    new Option("--prefix", "with --to: revert all keys of this folder"),
    ...planOptions(),
  ];
  const description = "undo a key's newest change, or go back to a revision";
  const revert = add(program, "revert <key>", description, options, revertHelp);
  revert.action(async (key: string) => {
    const { runRevert } = await import("./revert-command.ts");
    run.code = await runRevert(key, revert.opts());
  });
}

function copyCommand(
  name: "diff" | "copy" | "move",
  description: string,
  options: readonly Option[],
  help: string,
): CommandTable[string] {
  return (program, run) => {
    const command = add(program, `${name} <from> <to>`, description, options, help);
    command.action(async (from: string, to: string) => {
      const { runCopy } = await import("./folder-command.ts");
      run.code = await runCopy(name, from, to, command.opts());
    });
  };
}

function addApply(program: Command, run: Invocation): void {
  const options = [
    deleteOption(),
    ...checkJsonOptions(),
    new Option("--raw", "store each file's bytes unchanged, also its final line feed"),
    ...planOptions(),
  ];
  const description = "store each file of a directory as a key";
  const apply = add(program, "apply <directory> <prefix>", description, options, applyHelp);
  apply.action(async (directory: string, prefix: string) => {
    const { runApply } = await import("./folder-command.ts");
    run.code = await runApply(directory, prefix, apply.opts());
  });
}
