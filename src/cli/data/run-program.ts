/**
 * @module
 * Defines `balsa lock` and `balsa watch`, which run child commands: their options and examples.
 */

import { type Command, Option } from "commander";
import {
  addSettings,
  outputOption,
  parseDurationFlag,
  parseDurationOrZero,
  parseLimitFlag,
  parseSinceFlag,
} from "../args/option.ts";
import { clientSettings } from "../args/settings.ts";

/** The state of one CLI invocation that commander does not hold. */
export interface Invocation {
  /** The exit code. */
  code: number;
  /** The child command after `--`, split into words. */
  command?: readonly string[];
  /** Set by a command that keeps its exit code after a SIGHUP, unless its terminal is gone. */
  isHungUp?: boolean;
  /** The names of the variables that the binary has set for itself. */
  readonly ownVariables?: readonly string[];
}

/** The functions that add a command with its options and subcommands, by that command's name. */
export type CommandTable = Readonly<Record<string, (program: Command, run: Invocation) => void>>;

const signalsHelp = `The command gets SIGTERM, SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2. It gets SIGINT too, but on a terminal only from Ctrl-C.
After SIGUSR1 and SIGUSR2, lock and watch continue, also if no command runs. The other signals end any wait.
Outside a terminal, it has its own process group, and all of that group gets the signal. If the command ends with the
exit code of SIGQUIT, SIGUSR1 or SIGUSR2, the rest of its group gets SIGTERM, and SIGKILL after --grace, or after 5 s
under watch. Only then does lock release its lock, or watch apply --on-failure.

A TLS file that a command under lock or watch reads again cannot be a pipe.`;

const lockHelp = `
The command gets BALSA_LOCK_NAME, BALSA_LOCK_KEY and BALSA_LOCK_FENCE (a number that rises with every holder) in its
environment. It is started without a shell. Without a command, balsa lock prints the lock's key and holds it until Ctrl-C.

Exit code: that of the command. If SIGINT, SIGTERM or SIGHUP ended it, lock ends by that signal; any other signal n gives
128+n. 125: the lock was lost, and the command was ended. 126 and 127: the command cannot be run. 1: the lock was not free
within --wait.

${signalsHelp}

Examples:
  balsa lock nightly -- ./backup.sh --full
  balsa lock deploy --wait 0 -- make deploy     (fails if the lock is taken)
  balsa lock build --holders 3 -- make          (at most three at once)`;

const watchHelp = `
With a command, balsa watch runs it for each change, one after the other, without a shell. The command gets the value on
stdin: nothing for a delete, and with -o json the whole change as a line of JSON. Its environment has BALSA_WATCH_KIND (put
or delete), BALSA_WATCH_KEY, BALSA_WATCH_KEY_BASE64 (for keys that are not text), BALSA_WATCH_REVISION and BALSA_WATCH_ID.
--since with that id continues after this change. To reload a program, use balsa follow, which runs its command once for many
changes, and misses none while it is down.

If the command fails, balsa watch exits with its code and prints the --since that resumes there. --on-failure continue
skips the change, and retry repeats it after 1 s, doubling up to 60 s. If watch is stopped during its command, it ends
as lock does.

${signalsHelp}

Examples:
  balsa watch config/ --prefix
  balsa watch config/port --since 42 -o json     (one line per change)
  balsa watch config/ --prefix -- ./log-change.sh`;

export const runCommands: CommandTable = { lock: addLock, watch: addWatch };

function addLock(program: Command, run: Invocation): void {
  const lock = program.command("lock <name>").description("run a command under a lock");
  lock.usage("[options] <name> [-- command…]");
  lock
    .option(
      "--ttl <time>",
      "how long the lock stays taken after its holder disappeared (default 10s)",
      parseDurationFlag,
    )
    .option("--wait <time>", "how long to wait for the lock; 0 fails at once if it is taken", parseDurationOrZero)
    .option("--holders <number>", "how many may hold the lock at once, up to 1000 (default 1)", parseLimitFlag)
    .addOption(
      new Option("--grace <time>", "to end the command, as when the lock is lost, send SIGKILL this long after SIGTERM")
        .argParser(parseDurationOrZero)
        .default(5_000, "5s"),
    )
    .addOption(outputOption());
  addSettings(lock, clientSettings)
    .addHelpText("after", lockHelp)
    .action(async (name: string) => {
      const { runLockCommand } = await import("./lock-command.ts");
      run.code = await runLockCommand(name, run.command ?? [], lock.opts());
    });
}

function addWatch(program: Command, run: Invocation): void {
  const watch = program.command("watch [key]").description("print changes until Ctrl-C, or run a command for each");
  watch.usage("[options] [key] [-- command…]");
  watch
    .option("--prefix", "watch all keys with this prefix")
    .option("--start <key>", "from this key on")
    .option("--end <key>", "up to before this key")
    .option("--since <revision>", "start with the changes after this revision", parseSinceFlag)
    .option("--prev", "add what the key was before")
    .addOption(
      new Option("--on-failure <what>", "if the command fails: exit with its code, continue, or run it again")
        .choices(["stop", "continue", "retry"])
        .default("stop"),
    )
    .addOption(outputOption());
  addSettings(watch, clientSettings)
    .addHelpText("after", watchHelp)
    .action(async (key: string | undefined) => {
      const { runWatchCommand } = await import("./watch-command.ts");
      run.code = await runWatchCommand(key, run.command ?? [], watch.opts());
    });
}
