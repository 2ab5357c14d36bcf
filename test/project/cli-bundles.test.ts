/**
 * @module
 * The binary runs each command from a bundle that has its code, and from a smaller one where it can.
 */

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename } from "node:path";
import { runInNewContext } from "node:vm";
import { expect } from "chai";
import type { Command } from "commander";
import { transformSync } from "esbuild";
import { describe, it } from "mocha";
import * as encoder from "../../src/base/tls/x509/encoder.ts";
import type * as program from "../../src/cli/program.ts";
import { RecipeClient } from "../../src/client/recipe-client.ts";

const smallBundle = "client-commands.cjs";
const smallPath = `../../dist/threads/${smallBundle}`;
const basicBundle = "basic-commands.cjs";
const basicPath = `../../dist/threads/${basicBundle}`;
/** How esbuild loads `workers/bundle/omitted-command.ts`. */
const omission = /\b(?:init|require)_omitted_command\(\)/g;

function read(path: string): string {
  return readFileSync(new URL(path, import.meta.url), "utf8");
}

/** The binary as a script, which can run with another `process`. */
const binary = transformSync(read("../../src/cli/main.ts"), {
  loader: "ts",
  format: "cjs",
  define: { "import.meta.url": '""' },
}).code;

/** The bundles that the binary loads for these arguments. No command runs. */
function bundlesFor(args: readonly string[], overrides: object = {}): readonly string[] {
  const loaded: string[] = [];
  const load = (path: string): object => {
    loaded.push(basename(path));
    return { run: () => undefined };
  };
  runInNewContext(binary, {
    require: () => ({ createRequire: () => load }),
    process: {
      env: { NODE_DISABLE_COMPILE_CACHE: "1" },
      argv: ["", "", ...args],
      versions: process.versions,
      ...overrides,
    },
  });
  return loaded;
}

/** Each command of a bundle, with the source text of its action. */
function actions(path = smallPath): ReadonlyMap<Command, string> {
  const { makeProgram } = createRequire(import.meta.url)(path) as typeof program;
  const run = { code: 0, ownVariables: [] };
  // The bundle has its own copy of commander, so this affects no other test.
  const prototype = Object.getPrototypeOf(makeProgram(run)) as Command;
  const sources = new Map<Command, string>();
  prototype.action = function (this: Command, action: unknown): Command {
    sources.set(this, String(action));
    return this;
  };
  makeProgram(run);
  return sources;
}

function wordsOf(command: Command): readonly string[] {
  return command.parent === null ? [] : [...wordsOf(command.parent), command.name()];
}

describe("the bundles of the command line", () => {
  it("are not loaded by an older Node.js, which gets the version that it needs", () => {
    const errors: string[] = [];
    const stderr = { write: (text: string) => errors.push(text) };
    expect(bundlesFor(["get"], { versions: { node: "24.16.0" }, stderr })).to.deep.equal([]);
    expect(errors.join()).to.include("Node.js 24.16.0, and Balsa needs version 26.10 or later");
    expect(bundlesFor(["get"], { versions: { node: "24.3.0", bun: "1.5.0" } })).to.deep.equal([basicBundle]);
    expect(bundlesFor(["get"], { versions: { node: "26.2.0" } })).to.deep.equal([basicBundle]);
  });

  it("run a command from the full bundle exactly if the small one lacks its code", () => {
    const all = actions();
    expect(all.size).to.be.above(50);
    for (const [command, source] of all) {
      const words = wordsOf(command);
      const expected = [source.match(omission) === null ? smallBundle : "main.cjs"];
      expect(bundlesFor(words), words.join(" ")).to.be.deep.oneOf([expected, [basicBundle]]);
      expect(bundlesFor(["--output", "json", ...words]), words.join(" ")).to.deep.equal(expected);
      expect(command.aliases(), "the binary knows no aliases").to.deep.equal([]);
    }
  });

  it("run a command from the basic bundle exactly if that has its code", () => {
    // These share their action with `snapshot save`, and load the rest of their code later.
    const incomplete = ["snapshot inspect", "snapshot restore"];
    for (const [command, source] of actions(basicPath)) {
      const name = wordsOf(command).join(" ");
      const hasCode = source.match(omission) === null && !incomplete.includes(name);
      expect(bundlesFor(wordsOf(command)).includes(basicBundle), name).to.equal(hasCode);
    }
    for (const data of [["--data", "n1"], ["--data=n1"]])
      expect(bundlesFor(["snapshot", "save", "file", ...data])).to.deep.equal(["main.cjs"]);
  });

  it("use no recipe in the basic bundle, whose client lacks them", () => {
    const recipes = Object.getOwnPropertyNames(RecipeClient.prototype).filter((name) => name !== "constructor");
    const source = read(basicPath);
    expect(recipes).to.include.members(["lock", "queue"]);
    expect(source).not.to.include("// src/client/recipe-client.ts");
    expect(source.match(new RegExp(`client\\d*\\.(?:${recipes.join("|")})\\(`, "gi"))).to.equal(null);
    expect(source.match(/^(?!.*\blink\b).*(?<!function )internalsOf\(.*$/gm)).to.equal(null);
  });

  it("omit only code that an action loads directly", () => {
    let rest = read(smallPath);
    expect(rest).to.match(omission);
    for (const source of actions().values()) rest = rest.replaceAll(source, "");
    expect(rest.match(omission)).to.equal(null);
  });

  it("keep the code of nodes and the certificate encoder out of the small bundle", () => {
    const modules = read(smallPath).match(/(?<=^\/\/ )(?:src|node_modules)\/.*/gm) ?? [];
    expect(modules).to.include("src/cli/data/data-command.ts");
    const unneeded = /^src\/(?:raft|server|actors\/(?:raft|store|runtime))\/|asn1/;
    expect(modules.filter((path) => unneeded.test(path))).to.deep.equal([]);
  });

  it("load the certificate encoder from a file beside the small bundle", () => {
    const [, name] = /require\("\.\/([^"]+)"\)/.exec(read(smallPath)) ?? [];
    expect(createRequire(import.meta.url)(`../../dist/threads/${name}`)).to.have.keys(Object.keys(encoder));
  });

  it("have only ASCII, because one other character slows the decoding of the whole file", () => {
    for (const path of [smallPath, basicPath, "../../dist/threads/shared.cjs"])
      expect(read(path).match(/^.*\P{ASCII}.*$/gmu)).to.equal(null);
  });
});
