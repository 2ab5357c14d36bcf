/**
 * @module
 * Defines `balsa token`: its subcommands, options and examples.
 */

import { type Command, Option } from "commander";
import { addSettings, listOption, outputOption, yesOption } from "../args/option.ts";
import { clientSettings } from "../args/settings.ts";
import type { TokenCommandName } from "./token-command.ts";

const createHelp = `
Prints the token, and nothing else, on stdout. It is shown only once: the cluster keeps only a hash of it.

With --data, a node that runs on this machine is asked by its directory. Whoever can read that needs no token. So the first
admin's token is made, and a lost one replaced. The command reads a local token there, which only this node accepts.

A name has up to 128 characters and 256 bytes. The shortest --ttl is 1s. An expired token stays listed for at least a day,
unless you reuse its name. A new token is valid on all nodes at once. Without a leader, an unknown token gets NO_LEADER.

Examples:
  balsa token create ops --admin --data ./data/n1 > ops.token
  balsa token create ci --read config/ --write jobs/ --ttl 90d --token-file ops.token`;

const revokeHelp = `
In force on all nodes within a second, open watches included.

Example:
  balsa token revoke ci`;

const whoamiHelp = `
Needs no permission. Exits 1 if the token is invalid, or if the cluster requires one and none is given.

The kind is token, node (a certificate), secret, owner (--data, or a single app's token) or anonymous. Only token and node have
a name. An anonymous caller has all permissions, or none if tokens are required. The field tokens is the node's mode. Without a
leader, a node may describe a token that was revoked meanwhile.

Example:
  balsa token whoami --token-file ci.token`;

/** `exit.code` receives the command's exit code. */
export function addTokenCommands(program: Command, exit: { code: number }): void {
  const token = program.command("token").description("make, list and revoke tokens");
  const local = new Option("--data <directory>", "ask the node that runs on this directory, without a token");
  const add = (usage: string, description: string, help: string, options: readonly Option[] = []): void => {
    const command = token.command(usage).description(description);
    for (const option of [...options, local, outputOption()]) command.addOption(option);
    const name = command.name() as TokenCommandName;
    addSettings(command, clientSettings)
      .addHelpText("after", help)
      .action(async () => {
        const { runTokenCommand } = await import("./token-command.ts");
        exit.code = await runTokenCommand(name, command.args[0] ?? "", command.opts());
      });
  };
  add("create <name>", "make a token, and print it", createHelp, [
    listOption("--read <prefix>", "keys that it may read; an empty prefix is every key (may be repeated)"),
    listOption("--write <prefix>", "keys that it may write; that does not include reading (may be repeated)"),
    new Option("--observe", "it may see status, metrics and members"),
    new Option("--admin", "it may do everything"),
    new Option("--ttl <time>", "how long it is valid, as 90d; without it, until it is revoked"),
    yesOption("do not ask; a script needs it for an empty prefix"),
  ]);
  add("list", "list tokens and their permissions", "");
  add("revoke <name>", "revoke a token", revokeHelp);
  add("whoami", "print who this command acts as, with its permissions and expiry", whoamiHelp);
}
