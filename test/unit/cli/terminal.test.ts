import { stripVTControlCharacters } from "node:util";
import { expect } from "chai";
import { Command } from "commander";
import { describe, it } from "mocha";
import { outputOption } from "../../../src/cli/args/option.ts";
import { listingOutputOf } from "../../../src/cli/io/open-client.ts";
import { printBytes, printJson } from "../../../src/cli/io/print.ts";
import { ChangePrinter, ItemPrinter } from "../../../src/cli/io/print-items.ts";
import { printTable } from "../../../src/cli/io/table.ts";
import { countColumns, hasColor } from "../../../src/cli/io/terminal.ts";
import type { Item } from "../../../src/client/index.ts";
import { captureOutput } from "../../support/captured-output.ts";

const plain = { NO_COLOR: "1" };
const hostile = "a\u001b]0;title\u0007\u009b2J\u007f\r\u202e";
const escaped = String.raw`a\u001b]0;title\u0007\u009b2J\u007f\r\u202e`;

function itemOf(key: string, value = "v"): Item {
  const revisions = { createRevision: 1, modRevision: 2, version: 3, lease: null };
  return { key: Buffer.from(key), value: Buffer.from(value), ...revisions };
}

describe("output on a terminal", () => {
  it("has colour unless the variables say otherwise, and a pipe never has", () => {
    for (const [variables, expected] of [
      [{}, true],
      [{ NO_COLOR: "" }, true],
      [{ NO_COLOR: "1" }, false],
      [{ NO_COLOR: "1", FORCE_COLOR: "1" }, false],
      [{ TERM: "dumb" }, false],
      [{ TERM: "dumb", FORCE_COLOR: "1" }, true],
      [{ FORCE_COLOR: "0" }, false],
    ] as const) {
      expect(hasColor({ isTTY: true }, variables), JSON.stringify(variables)).to.equal(expected);
      expect(hasColor({}, variables)).to.equal(false);
    }
  });

  it("is a table for a listing, unless a format is named", async () => {
    const flagsOf = (args: string[]) => new Command().addOption(outputOption()).parse(args, { from: "user" }).opts();
    const formats = () => [[], ["-o", "simple"]].map(flagsOf).map(listingOutputOf);
    expect((await captureOutput(formats, {})).result).to.deep.equal(["table", "simple"]);
    expect((await captureOutput(formats)).result).to.deep.equal(["simple", "simple"]);
  });

  it("counts the columns of wide, combining and joined characters", () => {
    const widths = {
      abc: 3,
      日本語: 6,
      "e\u0301": 1,
      "\u1112\u1161\u11ab": 2,
      ｱ: 1,
      Ａ: 2,
      "🙂": 2,
      "👍🏽": 2,
      "🇩🇪": 2,
    };
    for (const [text, width] of Object.entries({ ...widths, "👩\u200d💻": 2, "❤\ufe0f": 2, "©1": 2, 𝐀: 1 }))
      expect(countColumns(text), text).to.equal(width);
  });

  it("aligns a table by width, with or without colour", async () => {
    const table = () =>
      printTable(
        ["key", "healthy", "n"],
        [
          ["日本語", "true", "1"],
          ["e\u0301", "false", "2"],
        ],
      );
    const expected = "key     healthy  n\n------  -------  -\n日本語  true     1\ne\u0301       false    2\n";
    expect((await captureOutput(table, plain)).stdout).to.equal(expected);
    const { stdout } = await captureOutput(table, {});
    expect(stdout).to.include("\u001b[32mtrue\u001b[0m").and.include("\u001b[31mfalse\u001b[0m");
    expect(stripVTControlCharacters(stdout)).to.equal(expected);
    const piped = "key  healthy  n\n---  -------  -\n日本語  true     1\ne\u0301   false    2\n";
    expect((await captureOutput(table)).stdout).to.equal(piped);
  });

  it("does not widen a column for one very long cell, and cuts nothing", async () => {
    const long = "k".repeat(200);
    const rows = [long, "a"].map((key) => [key, "1"]);
    const { stdout } = await captureOutput(() => printTable(["key", "n"], rows), plain);
    expect(stdout).to.equal(`key  n\n---  -\n${long}  1\na    1\n`);
  });

  it("escapes keys and values in every format", async () => {
    const item = itemOf(hostile, hostile);
    for (const output of ["simple", "table", "json"] as const) {
      const { stdout } = await captureOutput(async () => {
        const printer = new ItemPrinter(output, true);
        await printer.print(item);
        await printer.end();
        await new ChangePrinter(output).print({ kind: "put", key: item.key, item, revision: 2, id: "2" } as never);
      }, plain);
      expect(stdout.split(escaped), output).to.have.length(5);
    }
    expect(JSON.parse((await captureOutput(() => printJson(hostile), plain)).stdout)).to.equal(hostile);
  });

  it("keeps the lines of a value, and gives a pipe its bytes", async () => {
    const value = () => printBytes(Buffer.from(`${hostile}\n\tb`));
    expect((await captureOutput(value, plain)).stdout).to.equal(`${escaped}\n\tb\n`);
    expect((await captureOutput(value)).stdout).to.equal(`${hostile}\n\tb`);
    expect((await captureOutput(() => printBytes(Uint8Array.of(0x9b)), plain)).stdout).to.equal("base64:mw==\n");
  });

  it("prints a long listing before it ends, with one header", async () => {
    const { key, modRevision, version } = itemOf("k");
    const first = await captureOutput(async () => {
      const onTerminal = new ItemPrinter("table", false);
      for (let count = 0; count < 1_001; count++) await onTerminal.print({ key, modRevision, version } as never);
      return onTerminal;
    }, plain);
    expect(first.stdout.split("\n")).to.have.length(1_003);
    expect((await captureOutput(() => first.result.end(), plain)).stdout).to.equal("k    2            3        -\n");
  });
});
