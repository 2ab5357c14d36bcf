/**
 * @module
 * Defines `balsa exec` and `balsa follow`, which give any program its settings: their options and examples.
 */

import { type Command, Option } from "commander";
import { addSettings, listOption } from "../args/option.ts";
import { clientSettings } from "../args/settings.ts";
import type { CommandTable, Run } from "../data/run-program.ts";

const execHelp = `
It reads the folders at one revision, and runs the command once, without a shell. Each key becomes a variable: shop/db/host
in the folder shop/ is DB_HOST, or db_host with --keep-case. A later folder wins over an earlier one, and a key wins over
an inherited variable.

Names that decide which code runs, such as PATH, LD_PRELOAD and NODE_OPTIONS, are skipped unless --allow names them. So is
BALSA_*. The command inherits neither BALSA_TOKEN nor BALSA_SECRET, unless --allow names them.

Exit code: that of the command. If SIGINT, SIGTERM or SIGHUP ended it, exec ends by that signal; any other signal n gives
128+n. 125: a folder is empty, or cannot be read or turned into variables, so nothing was started. 126 and 127: the command
cannot be run.

Examples:
  balsa exec shop/ -- python3 app.py
  balsa exec shop/ secrets/shop/ --allow PYTHONPATH -- python3 app.py`;

const followHelp = `
A delivery writes the files, and then runs the command, without a shell. It happens at the start, and then 1 s after the
last change, or 5 s after the first. A failed delivery is repeated until it succeeds. An empty folder is never delivered.

With --dir, programs read DIR/current/db/host. The link current is replaced atomically. If the command fails, the link returns
to the last version whose delivery succeeded, and the command runs again. A good command checks first, reloads only a running
program, and has a time limit.

Examples:
  balsa follow nginx/ --dir /etc/nginx/balsa --mode 644 -- timeout 30 sh -c 'nginx -t && systemctl try-reload-or-restart nginx'
  balsa follow shop/ --dir /etc/shop
  balsa follow shop/ -- timeout 30 systemctl try-reload-or-restart shop`;

export const settingsCommands: CommandTable = { exec: addExec, follow: addFollow };

function addExec(program: Command, run: Run): void {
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

function addFollow(program: Command, run: Run): void {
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
