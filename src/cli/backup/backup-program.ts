/**
 * @module
 * Defines `balsa snapshot`, `balsa export` and `balsa import`.
 */

import { type Command, Option } from "commander";
import { addSettings, levelOption, listOption, outputOption, yesOption } from "../args/option.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { accessSettings, clientSettings, restoreSettings } from "../args/settings.ts";
import type { CommandTable } from "../data/run-program.ts";
import type { SnapshotCommandName } from "./snapshot-command.ts";

const saveHelp = `
The file holds all keys and leases as of one revision, while writes go on. It is verified before it gets its name, and only
its owner can read it. With - as the file, the backup goes to stdout and its summary to stderr.

With --data, it is made from the directory of a stopped node, which is not changed. It then holds all of that node's log: it
may lack the cluster's last writes, and include writes with an unknown outcome. A temporary copy of the directory is made
beside the file, or in TMPDIR for a pipe. If the command is killed, remove that copy, *.copy-…. If the log is damaged, only
the applied state is saved, and the loss is reported.

A pipe is verified while it streams, so a failure leaves a partial backup: check the exit code, with set -o pipefail. An empty
file to which you redirect the backup gets mode 0600. Any other keeps its mode, with a warning if other users have access.

The backup is linearizable, unless --level stale asks for the node's own state. A node serves four backups at a time, and
rejects more with OVERLOADED. It cuts a download off if the client reads nothing for 30 s, after two hours, or if it must
install a snapshot. A backup from etcdctl snapshot save never has tokens.

Examples:
  balsa snapshot save backup.balsa

  # Without a leader, from what this node has:
  balsa snapshot save backup.balsa --level stale --endpoints 127.0.0.1:8092

  # Without a running node:
  balsa snapshot save backup.balsa --data ./data/n1`;

const inspectHelp = `
Reads the whole file, and fails (exit 1) when any of it is damaged or missing. The file - is stdin, and
s3://bucket/prefix/FILE is a file in a bucket.

Example:
  balsa snapshot inspect backup.balsa`;

const restoreHelp = `
The file is verified before anything is written. Without --into, --data becomes the directory of the first node of a new
cluster. Other nodes join it on empty directories. It takes its first revision from this machine's clock, which must be right.
Older revisions cannot be read. Conditions, watches, leases and fences of earlier clusters are not valid there.

The earlier cluster must have stopped, and a compressed file must be unpacked. The restore fails if the clock is outside 2026
to 2065, or too early for the backup's revision, and warns if it is over a minute before the backup's time. A clock that is far
ahead gets no warning. Until that date, the new cluster's backups cannot be restored: load them with --into, and restart all
clients.

With --into, the keys are put into a running cluster. No keys may exist there under --prefix, except what a running
app creates by itself: keys with a lease, the state of schedules, repeats, and a rate's window. --overwrite loads into any
cluster, and deletes no key. Neither replaces a key that has a lease or a repeat's definition, or moves a last tick back.
A leased key gets its lease's time to live as its own ttl, so that the locks of dead processes end; above 365 days, it gets an
expiry. A key's own ttl continues with the time that remained, and at least a second. A rate's window starts again. A key that
keeps changing is skipped after 50 attempts (exit 1).

With --into and --replace, the cluster's keys become equal to the backup's: it writes those that differ, and deletes those
that the backup lacks. It first saves the present state in the working directory, prints what would change, and asks. Then it
prints the commands to repeat and to undo the restore. It skips keys with a lease or an expiry, and never changes balsa/, the
ticks under cron/, tokens or members. It is not atomic: a key that changes after the plan was made is left (exit 1), so stop
the writers of a busy key. On a full disk, it deletes first, and then waits for space.

The present state is saved and verified as before-restore-<time>-<random>.balsa, with mode 0600. If that fails, nothing
changes. Once writing has started, the file stays until you remove it. The keys are written up to 100 per transaction,
and watchers see ordinary changes. After Ctrl-C or a failure, repeat or undo the restore. The undo is a restore too, so
it also reverts the app's writes since then. Memory grows only with the keys that are left and the ttls of
--with-expiring.

Keys with a lease or an expiry, in the cluster or the backup, are skipped so that a session that has logged out does not
return. A key's own ttl counts as a lease. The plan shows how many of them differ (skippedDiffering in JSON), which does
not change the exit code. Even --with-expiring skips a key that may be a lock: one whose lease was granted separately,
or has been renewed. Queues and their repeats stay as they are, so finished items do not write their results again.

A key whose ttl has grown by over a second since the plan is left too. Keys outside the plan are not checked again. On a
full disk, a write waits up to 2 minutes for space. If the nodes set --history-bytes, compact meanwhile. If the disks
stay full, free space and repeat the restore. It never deletes a key that the backup has.

The options of --replace in detail:
  --yes            is required without a terminal, or with the backup on stdin. There, the command otherwise only prints
                   the plan, and exits 1 if a key would change.
  --dry-run        saves the present state to a temporary file.
  --values         lists the changes first, with the present value after - and the backup's after +. With -o json, each
                   change is a line with action, key, before and after, and the report is the last line.
  --with-expiring  shortens a restored ttl by the backup's age. A key whose time has passed counts as missing from the
                   backup.
  -o json          prints file, time and plan at the end. Once writing has started, it also prints safetyBackup, repeat,
                   undo, written, deleted and left. The text goes to stderr.

The file - is stdin, and s3://bucket/prefix/FILE is a file in a bucket. A backup from there or from a pipe is first copied to
the temporary directory (TMPDIR). If that or the working directory is not writable, the parent of BALSA_DATA is used.

Examples:
  balsa snapshot restore backup.balsa --id n1 --data ./data/n1
  balsa serve --id n1 --data ./data/n1

  balsa snapshot restore backup.balsa --into http://127.0.0.1:8091 --prefix restored/
  balsa snapshot restore backup.balsa --into http://127.0.0.1:8091 --replace --only orders/
  balsa snapshot restore backup.balsa --into http://127.0.0.1:8091 --replace --only config/ --dry-run --values`;

const exportHelp = `
Prints one line of JSON per key, all as of one revision. Bytes that are not UTF-8 are in keyBase64 and valueBase64.
A key's own ttl is printed as expires, which balsa import keeps. If such a key is put during the export, it may have its
newer state. If stdout is an empty file, it is made readable only by its owner.

With --dir, it writes a file for each key of a folder, which balsa apply reads back the same. The directory must be empty
or new. It skips balsa/, the ticks under cron/, keys with a lease or an expiry, names with a part that begins with a
dot, and empty values whose names end in /. Without --raw, it appends a line feed to each value. Only the owner can
access the files, of which there are at most 10 000, with 64 MiB. It checks everything first, never overwrites, and
removes its files after a failure. It rejects these keys, and names up to 20 of them:
  - without --raw, a value that is not plain text with LF line ends
  - a name that balsa apply rejects, is not in Unicode's form NFC, or has an empty part
  - a beside a/b, and names that differ only in case
  - what the system forbids: a part above 255 bytes, too long a path, and on Windows names such as a:b, NUL or a.

Examples:
  balsa export config/ > config.jsonl
  balsa export config/ --dir ./config`;

const importHelp = `
The format is detected from the content:
  - what balsa export prints: one JSON object per line, with key and value (or keyBase64 and valueBase64)
  - such objects indented or in an array, or one object of names and values
  - the output of etcdctl get -w json, or of consul kv export
  - a .env file

Lines of JSON may have any total size, and the other formats 64 MiB. The input is validated before anything is stored,
except lines of JSON from a pipe.
Existing keys get the new value. Records with a lease, such as locks, are left out, because nothing would renew it.
A folder, which ends in /, is put before each key. The file - is stdin. Text is UTF-8, or UTF-16 with a byte order mark.

The formats in detail:
  one object  It cannot have nested values, null, repeated names, or the name key.
  Consul      Import one namespace at a time. Flags are dropped.
  .env        export, comments after a space, and values of several lines work. Of a repeated name, the later value counts.
              Nothing is expanded: a value that programs would read differently, such as $NAME, needs single quotes. Double
              quotes allow only the escapes \\n, \\r and \\".

Split a larger input by prefix, or convert it to lines: jq -c '.kvs[]' for etcd, and jq -c '.[]' for Consul. Keep every field,
because create_revision, mod_revision or flags shows that a record has base64. Do not mix the records of different stores.

If a queue's item lacks its value, as in a cut export, the command exits 1 and queues no item of that queue.

Examples:
  balsa import config.jsonl
  balsa import .env secrets/shop/
  etcdctl get "" --prefix -w json | balsa import
  balsa export --endpoints http://old:8091 | balsa import --endpoints http://new:8091`;

/** The options that `snapshot restore --replace` shares with `backups restore`. `condition` precedes each description. */
export function replaceOptions(condition = ""): Option[] {
  return [
    listOption("--only <prefix>", `${condition}change only the keys with this prefix (may be repeated)`),
    new Option("--with-expiring", `${condition}also change the keys that have an expiry, or their own ttl`),
    new Option("--dry-run", `${condition}only print what would change`),
    new Option("--values", `${condition}also list each change, with the present value and the backup's`),
    yesOption(`${condition}do not ask; required without a terminal`),
  ];
}

export const backupCommands: CommandTable = { snapshot: addSnapshot, export: addExport, import: addImport };

function addSnapshot(program: Command, exit: { code: number }): void {
  const snapshot = program.command("snapshot").description("back up a cluster, and restore it");
  const actionOf = (name: SnapshotCommandName, command: Command) => async (): Promise<void> => {
    const { runSnapshotCommand } = await import("./snapshot-command.ts");
    exit.code = await runSnapshotCommand(name, command.args[0] ?? "", command.opts());
  };
  const save = snapshot.command("save <file>").description("write a backup of a cluster to a file");
  save.addOption(new Option("--with-tokens", "include tokens: their names, permissions and hashes, no secrets"));
  const data = new Option("--data <directory>", "read the directory of a stopped node instead of asking the cluster");
  save.addOption(data.conflicts(["endpoints", "level"]));
  addSettings(save.addOption(levelOption()).addOption(outputOption()), clientSettings)
    .addHelpText("after", saveHelp)
    .action(actionOf("save", save));
  const inspect = snapshot.command("inspect <file>").description("verify a backup, and print its revision and size");
  inspect.addOption(outputOption()).addHelpText("after", inspectHelp).action(actionOf("inspect", inspect));
  const restore = snapshot
    .command("restore <file>")
    .description("start a new cluster from a backup, or load it into a running one");
  restore
    .addOption(new Option("--into <url>", "put the keys into the running cluster of the node at this URL"))
    .addOption(new Option("--prefix <prefix>", "with --into: add this in front of every key"))
    .addOption(new Option("--overwrite", "with --into: replace the keys that exist, except those with a lease"))
    .addOption(new Option("--replace", "with --into: make the keys equal to the backup's, and delete all others"));
  for (const option of replaceOptions("with --replace: ")) restore.addOption(option);
  restore
    .addOption(new Option("--with-tokens", "let the tokens of the backup be valid in the new cluster"))
    .addOption(outputOption());
  addSettings(restore, [...restoreSettings, ...accessSettings])
    .addHelpText("after", restoreHelp)
    .action(actionOf("restore", restore));
}

function addImport(program: Command, exit: { code: number }): void {
  const importing = program
    .command("import [file] [folder]")
    .description("store keys from JSON, etcd, Consul or .env; by default from stdin");
  addSettings(importing.addOption(outputOption()), clientSettings)
    .addHelpText("after", importHelp)
    .action(async (file: string | undefined, folder: string | undefined) => {
      const { runImport } = await import("../import/copy-command.ts");
      exit.code = await runImport(file, folder, importing.opts());
    });
}

function addExport(program: Command, exit: { code: number }): void {
  const exporting = program
    .command("export [prefix]")
    .description("print keys and values as lines of JSON, or write them as files")
    .option("--dir <directory>", "write a file for each key into this empty or new directory")
    .option("--raw", "with --dir: write each value's bytes unchanged, without a final line feed");
  addSettings(exporting, clientSettings)
    .addHelpText("after", exportHelp)
    .action(async (prefix: string | undefined, flags: Flags) => {
      const directory = flags["dir"];
      if (typeof directory === "string") {
        const { runExportToDirectory } = await import("../folder/export-command.ts");
        exit.code = await runExportToDirectory(prefix ?? "", directory, flags);
        return;
      }
      if (flags["raw"] === true) throw new UsageError("--raw needs --dir");
      const { runExport } = await import("../import/copy-command.ts");
      exit.code = await runExport(prefix ?? "", flags);
    });
}
