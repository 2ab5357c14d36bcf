/**
 * @module
 * The CLI's commands and exit codes: 0 for success, 1 for failure, 2 for invalid usage. `health`, `diff` and a
 * plan's `--dry-run` add 3.
 */

import { Argument, Command, CommanderError, Option } from "commander";
import { StartError } from "../base/errors/balsa-error.ts";
import { isError } from "../base/errors/caught.ts";
import { withoutSecrets } from "../base/errors/secret.ts";
import { endIfHungUp } from "../cluster/launch/stop-signal.ts";
import { packageVersion } from "../cluster/package-files.ts";
import { certCommands } from "./admin/cert-program.ts";
import type { MemberCommandName } from "./admin/member-command.ts";
import { addTokenCommands } from "./admin/token-program.ts";
import { arrange, warnOfHiddenValues } from "./args/arrange.ts";
import { isBucketFile } from "./args/file-name.ts";
import { addSettings, isPathArgument, listOption, outputOption, yesOption } from "./args/option.ts";
import { type Flags, pathFrom, UsageError } from "./args/resolve.ts";
import {
  clientSettings,
  clusterSettings,
  doctorSettings,
  restoreSettings,
  secretSetting,
  serveSettings,
} from "./args/settings.ts";
import { misspeltVariables } from "./args/variables.ts";
import { backupCommands } from "./backup/backup-program.ts";
import { addDestinationCommands } from "./backup/destination-program.ts";
import type { Shell } from "./completion/completion.ts";
import { addCacheCommands } from "./data/cache-program.ts";
import { dataCommands } from "./data/data-program.ts";
import { type CommandTable, type Invocation, runCommands } from "./data/run-program.ts";
import { folderCommands } from "./folder/folder-program.ts";
import { exitIfOutputStalls } from "./io/full-pipes.ts";
import { reportOutputErrors, writeOut } from "./io/stdout.ts";
import { addQueueCommands } from "./queue/queue-program.ts";
import { settingsCommands } from "./settings/settings-program.ts";

const shells = ["bash", "zsh", "fish"] as const;

const generalHelp = `
A command asks for confirmation if it counts as typed: if it has a terminal and leads its process group, as it also does
under exec, docker exec -it and ssh -t. On Windows, a terminal is enough, except in package.json's scripts. txn asks
only if it may delete the whole store.

A command that finds its node elsewhere than at the default ports prints the address to stderr. Without credentials, it
learns the directory of a single app's node from a first 401, also with --endpoints, and sends that directory's token
only while its node runs at that port. recover does not search: it needs --endpoints or a data directory.

If no node responds, most commands fail after two tries of each endpoint. After a first success, each request is retried
until its timeout, so an import outlasts the rate limit of a proxy. A node that was found through its data directory
always gets two tries.

With -o json, listings and watches print one line per item. After a stop signal, a command gives the reader of its
output 2 s. export, keys, and snapshot save from a cluster to a pipe end at once. serve ends as usual, drops unread log
lines, and exits 0. cluster ends within 12 s. lock and watch first wait for a running command. These limits do not hold
for a paused terminal, or on Windows, where writes to a pipe block Node.js.`;

const serveHelp = `
With --bootstrap and a --peer for every other node, the node starts a cluster if no peer responds. But reads and writes
fail with NO_LEADER until a majority of all these nodes are members.

SIGTERM, SIGINT and SIGHUP make a node transfer leadership, finish its requests, and exit 0 within 10 s. If its disk
hangs, the node kills its own process. Another signal, more than a second later, stops the node at once, and the exit
code is 1. With --auto, a repeated SIGTERM has this effect only in a terminal.`;

const doctorHelp = `
The node must not run. Nothing in the directory is changed: a temporary copy of it is examined. That needs
space beside the directory, or else in TMPDIR or inside the directory.
Exits 1 when something is damaged.

Example:
  balsa doctor --data ./data/n1`;

const recoverHelp = `
For a cluster that has lost a majority of its voters for good. Run it on the directory of a node that is left, while no node
runs. The node becomes the only member of a new cluster, with all that it had; the others join it on empty directories.
What only the lost nodes had is lost, also acknowledged writes: choose the node with the highest revision (balsa status).

The new cluster takes its first revision from this machine's clock, which must be right. Conditions, watches, leases and
fences of the old one are not valid there. Without a terminal, --yes is required.

With --endpoints, it recovers a running instance of auto, and the other instances follow by themselves. Every listed
address must respond, or be named with --dead. It needs the secret, or --data with that instance's directory.
It is rejected if a responding instance has a later log, or if they include a leader or a majority of the voters. If the
chosen instance is lost meanwhile, choose another. It continues from a backup that is ahead of its log. If no backup can be
read, it continues from the log, and says so. Without --endpoints, the command never looks at backups, and continues from the
applied state if the log is damaged.

If no instance holds data, all give up their cluster and create a new one: from their backups, or else empty. A plain client
needs the secret for that, and found: false forbids it. The new cluster needs expect instances, and a response from every
listed address, dead ones included. The command gives up after 90 s, but the instances keep waiting: run it again.

Examples:
  balsa recover --data ./data/n1
  balsa recover --endpoints 10.0.0.1:8091 --secret-file balsa.secret --dead 10.0.0.2:8091 10.0.0.3:8091`;

const completionHelp = `
Examples:
  source <(balsa completion bash)     (in ~/.bashrc)
  source <(balsa completion zsh)      (in ~/.zshrc, after compinit)
  balsa completion fish > ~/.config/fish/completions/balsa.fish`;

/**
 * Runs one command and sets `process.exitCode`. Some commands exit the process themselves. `ownVariables` are those that
 * the binary has set.
 */
export async function run(argv: readonly string[], ownVariables: readonly string[] = []): Promise<void> {
  reportOutputErrors();
  keepSecretsOffStderr();
  try {
    const run: Invocation = { code: 0, ownVariables };
    const program = makeProgram(run, argv[0]);
    const { args, command } = arrange(program, argv);
    run.command = command;
    // The nodes of `balsa cluster` inherit its variables, and it has already warned about them.
    const variables = process.env["BALSA_PARENT"] === undefined ? Object.keys(process.env) : [];
    const warn = (line: string): void => void process.stderr.write(`balsa: ${line}\n`);
    for (const line of misspeltVariables(variables)) warn(line);
    warnOfHiddenValues(program, warn);
    program.hook("preAction", (_, action) => {
      if (opensDatabase.has(action.name())) process.umask(0o077);
      resolvePathArguments(action);
    });
    await program.parseAsync([...args], { from: "user" });
    endIfHungUp(run.isHungUp);
    process.exitCode = run.code;
  } catch (cause) {
    process.exitCode = reportFailure(cause);
  }
  exitIfOutputStalls();
}

/** Filters the stream itself, because commander and Node's own errors repeat arguments too. Data goes to stdout. */
function keepSecretsOffStderr(): void {
  const { stderr } = process;
  const write = stderr.write.bind(stderr);
  stderr.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean =>
    Reflect.apply(write, undefined, [typeof chunk === "string" ? withoutSecrets(chunk) : chunk, ...rest]);
}

/** These commands open LevelDB, which takes the modes of its files from the umask. They run no command of the user's. */
const opensDatabase: ReadonlySet<string> = new Set(["serve", "doctor", "recover", "restore", "save"]);

function reportFailure(cause: unknown): number {
  if (cause instanceof CommanderError) return cause.exitCode === 0 ? 0 : 2;
  if (cause instanceof UsageError) {
    process.stderr.write(`balsa: ${cause.message}\n`);
    return 2;
  }
  const isExpected = cause instanceof StartError;
  const text = isError(cause) ? (isExpected ? cause.message : (cause.stack ?? cause.message)) : String(cause);
  process.stderr.write(`balsa: ${text}\n`);
  return 1;
}

const nodeCommands: CommandTable = {
  serve: addServe,
  cluster: addCluster,
  doctor: addDoctor,
  recover: addRecover,
  backups: addDestinationCommands,
  ...certCommands,
};

const clientCommands: CommandTable = {
  ...dataCommands,
  ...folderCommands,
  cache: addCacheCommands,
  queue: addQueueCommands,
  ...runCommands,
  ...settingsCommands,
  ...backupCommands,
  member: addMemberCommands,
  token: addTokenCommands,
};

/** If `firstWord` names a command, the program has only that one: building all would slow each start. */
export function makeProgram(run: Invocation, firstWord = ""): Command {
  const program = new Command("balsa")
    .description("A replicated key-value store. See docs/reference/http.md for the HTTP API.")
    .version(packageVersion(), "-V, --version", "print the version; also -v and version")
    // Subcommands inherit this.
    .exitOverride()
    .configureOutput({ writeOut, outputError: (text, write) => write(text.replace(/^error: /, "balsa: ")) });
  const addOwn = new Map(Object.entries({ ...nodeCommands, ...clientCommands })).get(firstWord);
  (addOwn ?? addAllCommands)(program, run);
  adviseAfterErrors(program);
  return program;
}

function addAllCommands(program: Command, run: Invocation): void {
  program.commandsGroup("Nodes:");
  for (const add of Object.values(nodeCommands)) add(program, run);
  program.commandsGroup("Data and members of a running cluster:");
  for (const add of Object.values(clientCommands)) add(program, run);
  program.commandsGroup("This program:").helpCommand("help [command]", "explain a command");
  addCompletion(program);
  program.addHelpText("after", generalHelp);
}

function addServe(program: Command, run: Invocation): void {
  const serve = program.command("serve").description("run one node in the foreground");
  serve.addHelpText("after", serveHelp);
  addSettings(serve, serveSettings).action(async (flags: Flags) => {
    const { serve } = await import("./serve/serve.ts");
    run.code = await serve(flags);
  });
}

function addCluster(program: Command, run: Invocation): void {
  const cluster = program.command("cluster").description("run several nodes as processes on this machine");
  addSettings(cluster, clusterSettings).action(async (flags: Flags) => {
    const { cluster } = await import("./serve/cluster.ts");
    run.code = await cluster(flags);
  });
}

function addDoctor(program: Command, run: Invocation): void {
  const doctor = program.command("doctor").description("report what is wrong with a node's directory, and what to do");
  addSettings(doctor.addOption(outputOption()), doctorSettings)
    .addHelpText("after", doctorHelp)
    .action(async (flags: Flags) => {
      const { runDoctor } = await import("./admin/doctor-command.ts");
      run.code = await runDoctor(flags);
    });
}

function addRecover(program: Command, run: Invocation): void {
  const recover = program.command("recover").description("continue with one node after a majority is permanently lost");
  addSettings(recover.addOption(yesOption("do not ask before a new cluster begins")).addOption(outputOption()), [
    ...restoreSettings,
    secretSetting,
  ])
    .addOption(listOption("--endpoints <url>", "the running instance of auto to continue with"))
    .option("--dead <address...>", "with --endpoints: listed instances that are gone for good, as host:port")
    .addHelpText("after", recoverHelp)
    .action(async (flags: Flags) => {
      const { runRecover } = await import("./admin/recover-command.ts");
      run.code = await runRecover(flags);
    });
}

function addCompletion(program: Command): void {
  program
    .command("completion")
    .description("print the completion script for a shell")
    .addArgument(new Argument("<shell>").choices(shells))
    .addHelpText("after", completionHelp)
    .action(async (shell: Shell) => {
      const { completionScript } = await import("./completion/completion.ts");
      writeOut(completionScript(program, shell));
    });
}

/** Adds the command's usage to its error messages. */
function adviseAfterErrors(command: Command, path = command.name()): void {
  const usage = command.commands.length === 0 ? `usage: ${path} ${command.usage()}; ` : "";
  command.showHelpAfterError(`(${usage}${path} --help explains it)`);
  for (const subcommand of command.commands) adviseAfterErrors(subcommand, `${path} ${subcommand.name()}`);
}

function addMemberCommands(program: Command, run: Invocation): void {
  const member = program.command("member").description("list and change the members of a cluster");
  const add = (usage: string, description: string, options: readonly Option[] = []): void => {
    const command = member.command(usage).description(description);
    for (const option of [...options, outputOption()]) command.addOption(option);
    const name = command.name() as MemberCommandName;
    addSettings(command, clientSettings).action(async () => {
      // An unset variable in a script must not pass for a missing argument.
      if (name === "transfer" && command.args[0] === "") throw new UsageError("the id is empty");
      const { runMemberCommand } = await import("./admin/member-command.ts");
      run.code = await runMemberCommand(name, command.args[0] ?? "", command.opts());
    });
  };
  const addresses = [
    new Option("--http <host:port>", "its address for clients"),
    new Option("--raft <host:port>", "its address for other nodes"),
  ];
  const learner = new Option("--learner", "keep it a learner, without a vote");
  const incarnation = new Option(
    "--incarnation <name>",
    "accept only this data directory; the node's log has the name",
  );
  add("list", "print the members");
  add("add <id>", "add a member; it gets a vote once it has caught up", [...addresses, learner, incarnation]);
  add("remove <id>", "remove a member; a leader hands leadership over first", [
    yesOption("do not ask before a healthy voter is removed"),
  ]);
  add("promote <id>", "give a learner a vote once it has caught up");
  add("update <id>", "change the addresses of a member", addresses);
  add("replace <id>", "replace a lost data directory by a new one", [...addresses, incarnation, yesOption()]);
  add("transfer [id]", "make this voter the leader; by default the healthy one with the longest log");
}

/** The commands whose `<file>` may be in a bucket. */
const readsBuckets: ReadonlySet<string> = new Set(["inspect", "restore"]);

/** Replaces each `<file>` and `<directory>` of a parsed command by the path that the user meant. Throws a UsageError. */
function resolvePathArguments(command: Command): void {
  for (const option of command.options) {
    const name = option.attributeName();
    const value: unknown = command.getOptionValue(name);
    if (!/<(file|directory)\b/.test(option.flags) || typeof value !== "string" || value === "") continue;
    const path = pathFrom(value, option.long ?? name);
    if (path !== value) command.setOptionValueWithSource(name, path, "cli");
  }
  for (const [index, argument] of command.registeredArguments.entries()) {
    const value = command.args[index];
    if (!isPathArgument(argument) || value === undefined || value === "") continue;
    if (readsBuckets.has(command.name()) && isBucketFile(value)) continue;
    const path = pathFrom(value, argument.name());
    command.args[index] = path;
    command.processedArgs[index] = path;
  }
}
