/**
 * @module
 * Defines `balsa cache`: its subcommands, options and examples.
 */

import { type Command, Option } from "commander";
import type { CacheCommandName } from "./cache-command.ts";
import { addCommand, type CommandSpec } from "./data-program.ts";
import type { Invocation } from "./run-program.ts";

const groupOptions: readonly Option[] = [
  new Option("--prefix <prefix>", "values are those of the store's keys with this prefix").conflicts("origin"),
  new Option("--origin <url>", "values come from this folder of an HTTP server, ending in /"),
  new Option("--bytes-max <bytes>", "bytes of keys and values that each node keeps (default 64MiB)"),
  new Option("--ttl <time>", "reload a value after this time"),
  new Option("--stale <time>", "serve an expired value for this long while a new one is loaded"),
  new Option("--timeout <time>", "how long the source may take (default 5s)"),
  new Option("--follow-cache-control", "with --origin: keep a response only as long as its headers allow (RFC 9111)"),
  new Option("--pass-content-type", "with --origin: serve values with the origin's Content-Type"),
];

const commandSpecs: Readonly<Record<CacheCommandName, CommandSpec>> = {
  list: {
    usage: "list",
    description: "print the groups and the counters of one node",
    example: "balsa cache list -o table",
  },
  show: {
    usage: "show <group>",
    description: "print the settings and counters of a group",
    example: "balsa cache show users",
  },
  put: {
    usage: "put <group>",
    description: "create a group on all nodes, or change it",
    options: groupOptions,
    example:
      "balsa cache put users --prefix users/\nbalsa cache put images --origin http://127.0.0.1:3000/images/ --ttl 5m",
  },
  remove: { usage: "remove <group>", description: "remove a group on all nodes", example: "balsa cache remove users" },
  get: {
    usage: "get <group> <key>",
    description: "print a value (exit 1 if the source does not have it)",
    example: "balsa cache get users ann",
  },
  forget: {
    usage: "forget <group> <key>",
    description: "make all nodes reload a key",
    example: "balsa cache forget images logo.png",
  },
};

/** `run.code` receives the command's exit code. */
export function addCacheCommands(program: Command, run: Invocation): void {
  const cache = program.command("cache").description("cache groups, which keep values in memory");
  for (const [name, spec] of Object.entries(commandSpecs)) {
    const command = addCommand(cache, spec);
    command.action(async () => {
      const { runCacheCommand } = await import("./cache-command.ts");
      run.code = await runCacheCommand(name as CacheCommandName, command.args, command.opts());
    });
  }
}
