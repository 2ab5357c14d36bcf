/**
 * @module
 * Defines `balsa backups`: its subcommands, options and examples.
 */

import { type Command, Option } from "commander";
import { addSettings, jsonOption, outputOption } from "../args/option.ts";
import type { Setting } from "../args/setting.ts";
import { accessSettings, destinationSetting } from "../args/settings.ts";
import { replaceOptions } from "./backup-program.ts";
import type { DestinationCommandName } from "./destination-command.ts";

const listHelp = `
Prints each cluster that has used this name and destination, the current one first, with its parent, its backups, and
how far its change files reach. Then it prints what a founding would restore, the backups that may hold writes which the
current cluster lacks, and the conflicts between clusters. It changes nothing.

The current cluster is the newest or last chosen one. The command reads only the names of files, so it does not notice a
damaged file.

--json prints these fields:
  clusters              each with clusterId, generation, hasRun, hasRecord, parent and backups; hasRun is false if no
                        remaining file shows that the cluster has started
  clusters[].changes    only if change files continue the cluster's last periodic backup: that backup as base, the
                        number of files, and the time, term, index and revision that they reach
  current               the id of the cluster whose history a founding continues, or null
  restores              the backup that a founding would restore; null if there is none, or if a conflict is open
  folds                 only if a founding would restore change files in place of restores: the same fields as changes
  needsExplicitRestore  only if the cluster of restores ran without restore, so that a founding needs restore: true
  lacked                the backups that may hold writes which the current cluster lacks, each with file and dismissed
  conflicts             for each open conflict, the ids of the two clusters to choose from

An unknown name, cluster or file, or a missing directory, exits 1, as in every subcommand.

Example:
  balsa backups list --name shop --backup-dir s3://acme-backups/shop`;

const verifyHelp = `
Reads the whole backup that a founding would restore, and folds its change files in a temporary directory. With --all, it
reads every backup and change file of this name. Fails (exit 1) if a file is damaged, missing or unreadable, or if there is
no backup. It changes nothing.

Each backup is printed as sound, damaged or unreadable. A change file that follows a gap is unreadable. Of the other
change files that --all reads, it prints those that are not sound.

A fold needs space in TMPDIR for the change files and for twice the backup. It prints one more row: the last file with
the revision and keys of the result, or the file that has failed. With --json, a sound row has the number of files as
changes.

Example:
  balsa backups verify --all --name shop --backup-dir s3://acme-backups/shop`;

const restoreHelp = `
Makes the keys of a running cluster equal to those of the latest backup from before --at, among the backups that the
destination's current cluster includes. It works as balsa snapshot restore --replace does: it saves the present state in the
working directory, prints what would change, and asks. With the URL of another cluster, it copies the data there.

It prints the time of the backup. It ignores backups that may hold writes which the current cluster lacks, and all
change files. balsa snapshot restore --help explains the options that both commands have.

A time of day in UTC, as text logs print it (12:00:00.123Z), means its latest occurrence, up to 5 minutes from now.
While a conflict is open, restore exits 1, and so does verify without --all.

Examples:
  balsa backups restore --at 10m --into http://127.0.0.1:8091 --name shop --backup-dir s3://acme-backups/shop
  balsa backups restore --at 2030-01-31T12:00 --into http://127.0.0.1:8091 --only orders/ --dry-run
  balsa backups restore --at 6d --into http://127.0.0.1:8091 --only config/ --dry-run --values`;

const chooseHelp = `
Makes this cluster the current one, and settles all conflicts so far. It adds one empty file, deletes nothing, and stops no
instance. To change the choice, choose again.

Like dismiss, it does not ask, and --json prints the name of the file as added.

Example:
  balsa backups choose 5f0c1e9a7b3d4c68a2e4f6081b3d5f79 --name shop --backup-dir s3://acme-backups/shop`;

const dismissHelp = `
Ends the alarm about this backup, and about the earlier backups of its cluster. It adds one empty file, and the backups stay.
With --alone, it also lets a new cluster with peers start empty beside this backup.
To get the writes back, see balsa snapshot restore --into.

Example:
  balsa backups dismiss FILE --name shop --backup-dir s3://acme-backups/shop`;

/** `exit.code` receives the command's exit code. */
export function addDestinationCommands(program: Command, exit: { code: number }): void {
  const backups = program
    .command("backups")
    .description("examine and restore the backups of auto, and settle conflicts");
  const add = (
    usage: string,
    description: string,
    help: string,
    options: readonly Option[] = [],
    settings: readonly Setting[] = [],
  ): void => {
    const command = backups.command(usage).description(description);
    for (const option of options) command.addOption(option);
    command
      .option("--name <name>", "the name that the instances pass to auto (BALSA_AUTO)")
      .option("--alone", "use the backups of an instance that runs alone")
      .addOption(outputOption())
      .addOption(jsonOption());
    addSettings(command, [destinationSetting, ...settings])
      .addHelpText("after", help)
      .action(async () => {
        const { runDestinationCommand } = await import("./destination-command.ts");
        const name = command.name() as DestinationCommandName;
        exit.code = await runDestinationCommand(name, command.args[0] ?? "", command.opts());
      });
  };
  add("list", "print the clusters and backups of a destination", listHelp);
  add("verify", "read the backup that a founding would restore", verifyHelp, [
    new Option("--all", "read every backup"),
  ]);
  const restoreOptions = [
    new Option(
      "--at <time>",
      "an ISO time, local unless it has a zone; a time from a log or a backup's name; or a duration ago, such as 2h",
    ),
    new Option("--into <url>", "a node of the running cluster to change"),
    ...replaceOptions(),
  ];
  add("restore", "set a running cluster's keys back to an earlier time", restoreHelp, restoreOptions, accessSettings);
  add("choose <cluster>", "choose the cluster whose history continues", chooseHelp);
  add("dismiss <backup>", "end the alarm about a backup with writes that the cluster lacks", dismissHelp);
}
