/**
 * @module
 * The completion scripts, run by the shells themselves. Shells that are not installed are skipped.
 */

import { spawnSync } from "node:child_process";
import { expect } from "chai";
import { describe, it } from "mocha";
import { completionScript, type Shell } from "../../../src/cli/completion/completion.ts";
import { makeProgram } from "../../../src/cli/program.ts";
import { skip } from "../../support/host/platform.ts";

/** The expected completions at the end of each line. */
const completed: readonly (readonly [words: readonly string[], candidates: readonly string[]])[] = [
  [["le"], ["lease"]],
  [["lease", "gr"], ["grant"]],
  [
    ["--endpoints", "a", "member", "re"],
    ["remove", "replace"],
  ],
  [["get", "k", "--lev"], ["--level"]],
  [
    ["keys", "--level", "l"],
    ["lease", "linearizable"],
  ],
  [["serve", "--log-format", "pr"], ["pretty"]],
  [["completion", "f"], ["fish"]],
  [["apply", "a", "b/", "--del"], ["--delete"]],
  [["put", "lease", "gr"], []],
];

interface ShellDriver {
  /** Flags that keep the shell from reading any startup files. */
  readonly plain: readonly string[];
  /** A script that prints the candidates, a line each. */
  readonly request: (words: readonly string[]) => string;
}

const shellDrivers: Readonly<Record<"bash" | "fish", ShellDriver>> = {
  bash: {
    plain: ["--norc"],
    request: (words) =>
      `COMP_WORDS=(balsa ${words.join(" ")}); COMP_CWORD=${words.length}; _balsa; printf '%s\\n' "\${COMPREPLY[@]}"`,
  },
  fish: {
    plain: ["--no-config"],
    request: (words) => `complete -C 'balsa ${words.join(" ")}' | string replace -r '\\t.*' ''`,
  },
};

function runShell(shell: Shell, args: readonly string[], input = ""): string | undefined {
  const { status, stdout, stderr } = spawnSync(shell, [...args], { input, encoding: "utf8" });
  if (status === null) return undefined;
  expect(stderr).to.equal("");
  return stdout;
}

describe("balsa completion", () => {
  for (const shell of ["bash", "fish"] as const) {
    it(`completes commands, options and their values in ${shell}`, function () {
      const { plain, request } = shellDrivers[shell];
      if (runShell(shell, [...plain, "-c", "exit"]) === undefined) skip(this, `there is no ${shell} on the PATH`);
      const script = completionScript(makeProgram({ code: 0 }), shell);
      for (const [words, candidates] of completed) {
        const printed = runShell(shell, [...plain, "-c", `${script}\n${request(words)}`]) ?? "";
        const found = printed.split("\n").filter((line) => line !== "");
        expect(found.sort(), words.join(" ")).to.deep.equal(candidates);
      }
    });
  }

  it("lets fish complete a path only for the commands that take one", () => {
    const script = completionScript(makeProgram({ code: 0 }), "fish");
    expect(script).to.include("-n '__balsa_at apply' -F\n").and.not.include("-n '__balsa_at copy' -F\n");
  });

  it("gives zsh a script that it can read, with every command and option", function () {
    const program = makeProgram({ code: 0 });
    const script = completionScript(program, "zsh");
    for (const command of program.commands) {
      expect(script).to.include(`'${command.name()}:`);
      for (const { long } of command.options) expect(script).to.include(`'${long}:`);
    }
    if (runShell("zsh", ["-f", "-n"], script) === undefined)
      skip(this, "there is no zsh on the PATH to check the syntax");
  });
});
