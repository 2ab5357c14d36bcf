/**
 * @module
 * The accepted order of arguments, and hints for users of other stores' command lines.
 */

import { expect } from "chai";
import type { Command } from "commander";
import { describe, it } from "mocha";
import { arrange } from "../../../src/cli/args/arrange.ts";
import { UsageError } from "../../../src/cli/args/resolve.ts";
import { makeProgram } from "../../../src/cli/program.ts";

function words(line: string): readonly string[] {
  return line === "" ? [] : line.split(" ");
}

function programFor(line: string): Command {
  return makeProgram({ code: 0 }, words(line)[0]);
}

/** What is typed, what commander gets, and the command that follows `--`. */
const arranged: readonly (readonly [typed: string, args: string, command?: string])[] = [
  ["get a", "get a"],
  ["--endpoints a:1 get k", "get --endpoints a:1 k"],
  ["--endpoints=a:1 -o json lease list", "lease list --endpoints=a:1 -o json"],
  ["lease --endpoints a:1 grant 30s", "lease grant --endpoints a:1 30s"],
  ["-v", "--version"],
  ["version", "--version"],
  ["--version", "--version"],
  ["get --version", "get --version"],
  ["help lease grant", "lease grant --help"],
  ["--help get", "get --help"],
  ["help", "help"],
  ["put k -5", "put k -5"],
  ["put k -- -x", "put k -- -x"],
  ["lock a -- make -j 2 -- x", "lock a", "make -j 2 -- x"],
  ["lock --ttl 5s a -- ls --all", "lock --ttl 5s a", "ls --all"],
  ["lock -- -name -- ls", "lock -- -name", "ls"],
  ["lock a", "lock a"],
  ["watch --start a -- cat", "watch --start a", "cat"],
  ["watch -- -key", "watch -- -key"],
  ["watch -- -key -- cat", "watch -- -key", "cat"],
];

const rejected: readonly (readonly [typed: string, says: RegExp])[] = [
  ["gte a", /^unknown command 'gte'; did you mean balsa get\?$/],
  ["set a b", /here that is balsa put <key> \[value\]$/],
  ["exists a", /here that is balsa get <key>$/],
  ["kv get a", /here that is balsa get, put, del or keys, without kv$/],
  ["member rm n1", /here that is balsa member remove <id>$/],
  ["lease keep-alive 7", /here that is balsa lease keepalive <id>$/],
  ["constructor", /^unknown command 'constructor'; balsa --help lists the commands$/],
  ["get a --levle stale", /^unknown option '--levle'; did you mean --level\?$/],
  ["get a -w json", /here that is -o simple\|table\|json$/],
  ["get a --rev=3", /here that is --revision <revision>$/],
  ["watch a --rev 3", /here that is --since <revision>$/],
  ["serve --trusted-ca-file ca.crt", /here that is --etcd-client-ca <file>$/],
  ["serve --client-cert-auth", /here that is --etcd-client-ca <file>$/],
  ["--nope get a", /^unknown option '--nope'; balsa --help lists the options$/],
  ["lease --ttl 5s grant", /^unknown option '--ttl'; balsa lease grant --help lists the options/],
  ["member --json list", /here that is -o json$/],
  ["put k -x", /a value that begins with a dash goes after --, as in balsa put … -- -x$/],
  ["put a b c", /too many arguments for balsa put: "c" is one more; a value with spaces goes into quotes/],
  ["cluster 3", /"3" is one more; it takes options alone/],
  ["lock a make deploy", /the command to run goes after --: balsa lock a -- make deploy$/],
];

describe("the program for one command", () => {
  const helpOf = (command: Command): readonly string[] => [
    command.helpInformation(),
    ...command.commands.flatMap(helpOf),
  ];

  it("has only that command, with the same options and subcommands as the whole program", () => {
    const all = programFor("").commands;
    for (const command of all.filter((each) => each.name() !== "completion"))
      expect(programFor(command.name()).commands.map(helpOf)).to.deep.equal([helpOf(command)]);
    for (const line of ["completion", "help", "--output"]) expect(programFor(line).commands).to.have.length(all.length);
  });
});

describe("the order of arguments", () => {
  for (const [typed, args, command = ""] of arranged) {
    it(`reads balsa ${typed}`, () => {
      const program = programFor(typed);
      expect(arrange(program, words(typed))).to.deep.equal({ args: words(args), command: words(command) });
    });
  }

  for (const [typed, message] of rejected) {
    it(`rejects balsa ${typed} with a hint`, () => {
      expect(() => arrange(programFor(typed), words(typed))).to.throw(UsageError, message);
    });
  }
});
