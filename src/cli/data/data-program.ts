/**
 * @module
 * Defines the commands for keys and leases: their arguments, options and examples.
 */

import { type Command, Option } from "commander";
import { shellWord } from "../../base/errors/shell-word.ts";
import {
  addSettings,
  levelOption,
  outputOption,
  parseDurationFlag,
  parseLimitFlag,
  parseRevisionFlag,
  parseTimeArgument,
  yesOption,
} from "../args/option.ts";
import { clientSettings } from "../args/settings.ts";
import type { DataCommandName } from "./data-command.ts";
import type { LeaseCommandName } from "./lease-command.ts";
import type { CommandTable, Invocation } from "./run-program.ts";

export interface CommandSpec {
  readonly usage: string;
  readonly description: string;
  readonly options?: readonly Option[];
  /** Help text between the options and the example. */
  readonly details?: string;
  readonly example: string;
}

const maxAge = new Option("--max-age <time>", "with --level stale: reject older data, such as 500ms or 5s");
const revision = new Option("--revision <revision>", "as of this revision").argParser(parseRevisionFlag);
const readOptions: readonly Option[] = [levelOption(), maxAge.argParser(parseDurationFlag), revision];
const prefix = (what: string): Option => new Option("--prefix", `${what} all keys with this prefix`);
const start = new Option("--start <key>", "from this key on");
const end = new Option("--end <key>", "up to before this key");
const ifRevision = new Option("--if-revision <revision>", "only if the key was last changed at this revision");
ifRevision.argParser(parseRevisionFlag);
const ifPresent = new Option("--if-present", "only if the key exists");

const commandSpecs: Readonly<Record<DataCommandName, CommandSpec>> = {
  get: {
    usage: "get <key>",
    description: "print the value of a key (exit 1 if it does not exist)",
    options: [...readOptions, prefix("print")],
    example: "balsa get config/port\nbalsa get config/ --prefix -o table",
  },
  put: {
    usage: "put <key> [value]",
    description: "store a value; without one, or with -, read raw bytes from stdin",
    options: [
      new Option("--ttl <time>", "delete the key after this time, such as 30s, 5m or 7d").argParser(parseDurationFlag),
      new Option("--lease <id>", "delete the key when this lease ends").conflicts("ttl"),
      new Option("--expires <time>", "delete the key at this time or after this duration: 2030-01-31T12:00Z, 2h")
        .argParser(parseTimeArgument)
        .conflicts(["ttl", "lease"]),
      new Option("--if-absent", "only if the key does not exist").conflicts(["ifPresent", "ifRevision"]),
      ifPresent,
      ifRevision.conflicts("ifPresent"),
      new Option("--require-json", "reject a value that is not valid JSON"),
    ],
    details: `
Empty stdin is wrong usage, and so is @file if that file exists. The argument "" stores an empty value.

With --require-json, it stores nothing and exits 1 unless the value is valid JSON, in UTF-8 without a byte order mark.
Without that flag, a value that begins with { or [ and is not JSON is stored with a notice on stderr.`,
    example:
      "balsa put config/port 8080\nbalsa put blob < file.bin\nbalsa put alive yes --ttl 30s --if-absent\nbalsa put flags/checkout --require-json < checkout.json",
  },
  increment: {
    usage: "increment <key> [by]",
    description: "add 1, or another integer, to a counter, and print the sum",
    options: [
      new Option("--ttl <time>", "if this creates the key: delete it after this time").argParser(parseDurationFlag),
      new Option("--expires <time>", "if this creates the key: delete it at this time or after this duration")
        .argParser(parseTimeArgument)
        .conflicts("ttl"),
    ],
    example: "balsa increment visits\nbalsa increment stock -5\nbalsa increment logins/ada --ttl 15m",
  },
  del: {
    usage: "del <key>",
    description: "delete a key, and print how many were deleted",
    options: [
      prefix("delete").conflicts(["ifPresent", "ifRevision"]),
      new Option("--no-atomic", "with --prefix: delete any number of keys, in pages"),
      ifPresent,
      ifRevision,
      yesOption("do not ask; a script needs it for the empty prefix"),
    ],
    example: "balsa del config/port\nbalsa del config/ --prefix",
  },
  keys: {
    usage: "keys [prefix]",
    description: "list keys, all as of one revision",
    options: [
      start,
      end,
      new Option("--limit <n>", "print at most this many").argParser(parseLimitFlag),
      new Option("--reverse", "in descending order"),
      new Option("--values", "print each key on a line, then its value"),
      new Option("--delimiter <text>", "list one level: keys with this text after the prefix appear as folders"),
      new Option("--contains <text>", "only keys whose name or value has this text, ignoring ASCII case").conflicts([
        "count",
        "delimiter",
      ]),
      new Option("--count", "print only the number of keys").conflicts(["limit", "reverse", "values", "delimiter"]),
      ...readOptions,
    ],
    details: `
With --delimiter, keys and folders are sorted together. With -o json, a folder is {"key":"config/db/","folder":true}.
With --values, an empty line takes the place of a folder's value.

--contains looks for literal text. It reads every value of the range, and prints values only with --values. --limit
then counts matches, and --count and --delimiter are rejected.`,
    example:
      "balsa keys config/\nbalsa keys --delimiter /\nbalsa keys users/ --count\nbalsa keys config/ --contains db.internal\nbalsa keys --start a --end n --values -o json   (one line per key)",
  },
  txn: {
    usage: "txn [json]",
    description: "execute a transaction, as JSON; without one, or with -, read it from stdin",
    options: [yesOption("do not ask; a script needs it to delete the whole store")],
    details: `
A compare names a key, as in the example, or a range. This one requires exactly 2 keys, none newer than revision 7:
{"range":{"prefix":"jobs/"},"count":2,"modRevisionMax":7}`,
    example: `balsa txn ${shellWord('{"if":[{"key":"a","target":"version","op":"=","operand":0}],"then":[{"put":{"key":"a","value":"1"}}]}')}`,
  },
  compact: {
    usage: "compact <revision>",
    description: "drop all revisions older than this one",
    example: "balsa compact 1000",
  },
  status: {
    usage: "status",
    description: "print the status of each endpoint, and the alarms",
    details: `
It prints a notice, without changing the exit code, if a member's certificate expires soon, or if members differ in
--tokens, --tick-ms, --election-timeout-ticks, --lease-reads, --value-bytes-max or --history-bytes. With -o json, these
facts are under tls and settings instead.`,
    example: "balsa status\nbalsa status -o json",
  },
  health: {
    usage: "health",
    description: "check the cluster (exit 0 if healthy, 3 if degraded, 1 if unavailable)",
    details: `
Healthy: a leader has confirmed a read with its quorum, every member is healthy, and there is no problem.

Degraded: there is a quorum, but a voter or learner is down, an alarm is raised, a certificate has expired, or the
endpoints belong to different clusters. With --tls both, an expired certificate for clients is only a notice.

Unavailable: no endpoint responds, or no leader has confirmed a read within --timeout-ms. The exit code is also 1 if the
check itself fails, as with a rejected token; stderr then says why.

It prints the notices of balsa status too, and notes an even number of voters. -o json prints health, leader, members
and problems.`,
    example: "balsa health || echo 'a member is down, an alarm is raised, or there is no quorum'",
  },
};

const leaseCommandSpecs: Readonly<Record<LeaseCommandName, CommandSpec>> = {
  grant: {
    usage: "grant <ttl>",
    description: "grant a lease, and print its id",
    example: "balsa put alive yes --lease $(balsa lease grant 30s)",
  },
  keepalive: {
    usage: "keepalive <id>",
    description: "renew a lease until Ctrl-C (exit 1 if it ends)",
    options: [new Option("--once", "renew it once, and exit")],
    example: "balsa lease keepalive 7",
  },
  list: { usage: "list", description: "print the leases", example: "balsa lease list -o table" },
  get: {
    usage: "get <id>",
    description: "print the remaining time and the keys of a lease",
    example: "balsa lease get 7",
  },
  revoke: {
    usage: "revoke <id>",
    description: "end a lease and delete its keys",
    options: [yesOption()],
    example: "balsa lease revoke 7",
  },
};

export const dataCommands: CommandTable = {
  ...Object.fromEntries(Object.keys(commandSpecs).map((name) => [name, dataCommand(name as DataCommandName)])),
  lease: addLease,
};

function dataCommand(name: DataCommandName): CommandTable[string] {
  return (program, run) => {
    const command = addCommand(program, commandSpecs[name]);
    command.action(async () => {
      const { runDataCommand } = await import("./data-command.ts");
      run.code = await runDataCommand(name, command.args, command.opts());
    });
  };
}

function addLease(program: Command, run: Invocation): void {
  const lease = program.command("lease").description("leases, which delete their keys unless they are renewed");
  for (const [name, spec] of Object.entries(leaseCommandSpecs)) {
    const command = addCommand(lease, spec);
    command.action(async () => {
      const { runLeaseCommand } = await import("./lease-command.ts");
      run.code = await runLeaseCommand(name as LeaseCommandName, command.args[0] ?? "", command.opts());
    });
  }
}

export function addCommand(parent: Command, spec: CommandSpec): Command {
  const { usage, description, options = [], details, example } = spec;
  const command = parent.command(usage).description(description);
  for (const option of [...options, outputOption()]) command.addOption(option);
  const indented = example.replaceAll("\n", "\n  ");
  if (details !== undefined) command.addHelpText("after", details);
  return addSettings(command, clientSettings).addHelpText("after", `\nExample:\n  ${indented}`);
}
