/**
 * @module
 * Defines `balsa exec` and `balsa follow`, which give any program its settings: their options and examples.
 */

import { type Command, Option } from "commander";
import { addSettings, listOption } from "../args/option.ts";
import { clientSettings } from "../args/settings.ts";
import type { CommandTable, Invocation } from "../data/run-program.ts";

const keysHelp = `It needs only read permission, prints only to stderr, and never prints a value. Keys with a lease
or an expiry count. It skips, with a notice, Consul's folder markers, and names that are not UTF-8
or have a part that begins with a dot. A folder with only such keys is empty.`;

const execHelp = `
It reads the folders at one revision, disconnects, and runs the command once, without a shell. Each key becomes a
variable with the same value: shop/db/host in the folder shop/ is DB_HOST, or db_host with --keep-case. Each /, - and
. becomes _, and a result that is no variable's name is skipped. A later folder wins over an earlier one, and a key
wins over an inherited variable, with a notice if they differ.

${keysHelp}

These names are skipped in any letter case, unless --allow names them: PATH, PATHEXT, COMSPEC, HOME, SHELL, BASH_ENV,
LD_PRELOAD, LD_AUDIT, LD_LIBRARY_PATH, NODE_OPTIONS, NODE_PATH, NODE_TLS_REJECT_UNAUTHORIZED, PYTHONPATH, PYTHONHOME,
PERL5OPT, PERL5LIB, RUBYOPT, RUBYLIB, CLASSPATH, JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, _JAVA_OPTIONS, DYLD_*, BALSA_*.
The command inherits neither BALSA_TOKEN nor BALSA_SECRET, unless --allow names them. Flags do not become variables.

Exit code: that of the command. If SIGINT, SIGTERM or SIGHUP ended it, exec ends by that signal, except as PID 1; any
other signal n gives 128+n. 126: the command cannot start. 127: it or its interpreter is missing. 125: nothing was
started, because:
  - a read failed, after retries for --timeout-ms
  - a folder is empty, or has more than 10 000 keys or 64 MiB
  - two keys of one folder give the same name
  - a value has a NUL or is not UTF-8, or name and value exceed 128 000 bytes

The command inherits stdin, stdout and stderr, and stays in the process group. It alone is sent each SIGTERM, SIGINT,
SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2 and SIGWINCH. Before its start, the first four end exec. Windows behaves as under
balsa lock. Like follow, lock and watch, exec does not pass on:
  - other signals, such as SIGTSTP; on a terminal, SIGINT and SIGWINCH come only from the terminal, and its SIGQUIT
    arrives twice
  - descriptors above 2, as for socket activation
  - the ignored SIGHUP of nohup: put nohup after the --, or use setsid for follow and watch
  - the soft limit on open files, which Node.js raises
  - bytes that are not UTF-8 in arguments and inherited variables, which become U+FFFD
  - death by a real-time signal, which Node.js reports as exit code 0
  - a real pipe: under watch, stdin is a socket, so opening /dev/stdin fails

Examples:
  balsa exec shop/ -- python3 app.py
  balsa exec shop/ secrets/shop/ --allow PYTHONPATH -- python3 app.py`;

const followHelp = `
It needs --dir, a command, or both. A delivery writes the files, and then runs the command, without a shell and with
empty stdin. A balsa in that command uses the same cluster and credentials.
  - It delivers at the start, and then 1 s after the last change, or 5 s after the first. An equal value is no change,
    and neither is a skipped key, so a command can report into a key such as shop/.loaded.
  - Deliveries never overlap. Changes during one cause one more, with a notice if they wait over 10 s.
  - A failed delivery is repeated with the newest keys, after 1 s, doubling up to 60 s. Any change ends that pause.
  - An empty folder is never delivered, and the files stay.
  - It outlasts compactions, a replaced cluster and outages, even at its start. A denied first read exits 1.
    Later errors only get a notice.
  - Stop signals go to a running command. follow waits for it, exits 0, and leaves the files.

${keysHelp}

With --dir, programs read DIR/current/db/host. The relative link current leads to the complete, synced files of one
revision, and is replaced atomically. The previous version stays until the next delivery.
  - The files are those of balsa export --dir, but a value with CRLF or binary data is written as it is. Whatever else
    export rejects fails the delivery before the link moves.
  - If the command fails, the link returns to the last version whose delivery succeeded, also in an earlier run, and
    the command runs again, except after a stop signal. Without such a version, the newest files stay. If follow is
    killed during a delivery, its next start moves the link back. Each repeat links the newest files while its command
    runs. A good command checks first, reloads only a running program, and has a time limit.
  - --mode ignores the umask, and new directories get x with each r. nginx's workers need 644, or 640 if DIR has their
    group and the set-group-ID bit. An existing DIR keeps its mode, so chmod it when you widen --mode.
  - follow creates DIR, and touches only current and .balsa-* there. It exits 1 if DIR has another program's current,
    or another follow uses it. On Windows, --dir exits 2.

Examples:
  balsa follow nginx/ --dir /etc/nginx/balsa --mode 644 -- timeout 30 sh -c 'nginx -t && systemctl try-reload-or-restart nginx'
  balsa follow shop/ --dir /etc/shop
  balsa follow shop/ -- timeout 30 systemctl try-reload-or-restart shop`;

export const settingsCommands: CommandTable = { exec: addExec, follow: addFollow };

function addExec(program: Command, run: Invocation): void {
  const exec = program.command("exec <folder...>").description("run a command with the keys of folders as variables");
  exec.usage("[options] <folder...> -- command…");
  exec.addOption(listOption("--allow <name>", "set or inherit this protected variable; may be repeated"));
  exec.option("--keep-case", "keep the case of names, as for TF_VAR_region or http_proxy");
  addSettings(exec, clientSettings)
    .addHelpText("after", execHelp)
    .action(async (folders: readonly string[]) => {
      const { runExec } = await import("./exec-command.ts");
      run.code = await runExec(folders, run, exec.opts());
    });
}

function addFollow(program: Command, run: Invocation): void {
  const follow = program.command("follow <folder>").description("keep a folder's files current, and reload a program");
  follow.usage("[options] <folder> [-- command…]");
  follow
    .option("--dir <directory>", "keep a file for each key in DIR/current")
    .option("--raw", "with --dir: write each value's bytes unchanged, without a final line feed")
    .addOption(
      new Option("--mode <mode>", "with --dir: the mode of the files (default 600)").choices(["600", "640", "644"]),
    );
  addSettings(follow, clientSettings)
    .addHelpText("after", followHelp)
    .action(async (folder: string) => {
      const { runFollow } = await import("./follow-command.ts");
      run.code = await runFollow(folder, run, follow.opts());
    });
}
