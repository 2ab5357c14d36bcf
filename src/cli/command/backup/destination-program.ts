/**
 * @module
 * Defines `balsa backups`: its subcommands, options and examples.
 */

import type { Command } from "commander";
import { addSettings, jsonOption, outputOption } from "../args/option.ts";
import { destinationSetting } from "../args/settings.ts";
import type { DestinationCommandName } from "./destination-command.ts";

const listHelp = `
Prints each cluster that has used this name and destination, the current one first, with its parent and its backups. Then
it prints the backup that a founding would restore, the backups that may hold writes which the current cluster lacks, and
the conflicts between clusters. It changes nothing.

Example:
  balsa backups list --name shop --backup-dir s3://acme-backups/shop`;

const chooseHelp = `
Makes this cluster the current one, and settles all conflicts so far. It adds one empty file, deletes nothing, and stops no
instance. To change the choice, choose again.

Example:
  balsa backups choose 5f0c1e9a7b3d4c68a2e4f6081b3d5f79 --name shop --backup-dir s3://acme-backups/shop`;

const dismissHelp = `
Ends the alarm about this backup, and about the earlier backups of its cluster. It adds one empty file, and the backups stay.
To get their writes back, see balsa snapshot restore --into.

Example:
  balsa backups dismiss FILE --name shop --backup-dir s3://acme-backups/shop`;

/** `exit.code` receives the command's exit code. */
export function addDestinationCommands(program: Command, exit: { code: number }): void {
  const backups = program.command("backups").description("examine the backups of auto, and settle conflicts");
  const add = (usage: string, description: string, help: string): void => {
    const command = backups
      .command(usage)
      .description(description)
      .option("--name <name>", "the name that the instances pass to auto (BALSA_AUTO)")
      .option("--alone", "use the backups of an instance that runs alone")
      .addOption(outputOption())
      .addOption(jsonOption());
    addSettings(command, [destinationSetting])
      .addHelpText("after", help)
      .action(async () => {
        const { runDestinationCommand } = await import("./destination-command.ts");
        const name = command.name() as DestinationCommandName;
        exit.code = await runDestinationCommand(name, command.args[0] ?? "", command.opts());
      });
  };
  add("list", "print the clusters and backups of a destination", listHelp);
  add("choose <cluster>", "choose the cluster whose history continues", chooseHelp);
  add("dismiss <backup>", "end the alarm about a backup with writes that the cluster lacks", dismissHelp);
}
