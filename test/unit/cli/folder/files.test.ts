/**
 * @module
 * The files of `export --dir` and `apply`.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import * as fc from "fast-check";
import { beforeEach, describe, it } from "mocha";
import { type FileContent, filesOf, valueOfText } from "../../../../src/cli/folder/file-format.ts";
import { FolderError } from "../../../../src/cli/folder/folder-error.ts";
import { readDirectory } from "../../../../src/cli/folder/read-directory.ts";
import { dotSkipOf, type FolderEntry } from "../../../../src/cli/folder/skip.ts";
import { writeDirectory } from "../../../../src/cli/folder/write-directory.ts";
import { skip, skipOnWindows } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

const folder = Buffer.from(".app/");
const quiet = { signal: new AbortController().signal, onFile: () => undefined, onSkip: () => undefined };
let root: string;

function entry(name: string | Uint8Array, value: string | Uint8Array = "v"): FolderEntry {
  return { key: Buffer.concat([folder, Buffer.from(name)]), value: Buffer.from(value) };
}

function read(directory = root, isRaw = false): Promise<FolderEntry[]> {
  return readDirectory(directory, { ...quiet, folder, isRaw });
}

function failureText(work: Promise<unknown>): Promise<string> {
  return work.then(() => "no failure", String);
}

describe("the files of a folder", () => {
  beforeEach(() => {
    root = temporaryDirectory();
  });

  describe("round trip", testRoundTrip);
  describe("as apply reads them", testReading);
  describe("as export writes them", testWriting);
});

function testRoundTrip(): void {
  const bytesFrom = (usual: readonly string[], rare: readonly (string | number[])[], minLength: number) =>
    fc
      .array(
        fc.oneof(
          { weight: 12, arbitrary: fc.constantFrom(...usual) },
          { weight: 1, arbitrary: fc.constantFrom(...rare) },
        ),
        { minLength, maxLength: 5 },
      )
      .map((parts) => Buffer.concat(parts.map((part) => Buffer.from(part))));
  const name = bytesFrom(
    ["a", "b", "a/b", "é", "b.b"],
    ["A", "/", ".", "..", "\\", "\n", "\u0301", "\ufeff", [0xff]],
    1,
  );
  const value = bytesFrom(["a", "\n", " ", "é", "\0"], ["\r", "\r\n", "\ufeff", [0xff, 0xfe], [0xfe, 0xff], [0x80]], 0);
  const entries = fc.uniqueArray(fc.tuple(name, value), { maxLength: 4, selector: ([key]) => key.toString("hex") });

  for (const isRaw of [false, true]) {
    it(`an export ${isRaw ? "with --raw" : "of text"} is read back byte for byte, or rejected`, async function () {
      this.timeout(120_000);
      const counts = { accepted: 0, rejected: 0 };
      const property = fc.asyncProperty(entries, async (drawn) => {
        const keys = drawn
          .map(([key, bytes]) => entry(key, bytes))
          .filter(({ key }) => dotSkipOf(key, folder) === undefined)
          .sort((one, other) => Buffer.compare(one.key, other.key));
        let files: FileContent[];
        try {
          files = filesOf(keys, { folder, isRaw });
        } catch (cause) {
          expect(cause).to.be.instanceOf(FolderError);
          counts.rejected += 1;
          return;
        }
        const directory = join(root, String(++counts.accepted));
        await writeDirectory(directory, files, quiet);
        expect(await read(directory, isRaw)).to.deep.equal(keys);
      });
      await fc.assert(property, { numRuns: 300 });
      expect(Math.min(counts.accepted, counts.rejected)).to.be.above(20);
    });
  }
}

function testReading(): void {
  it("notices Ctrl-C while it reads slow files", async () => {
    for (const name of ["a", "b", "c"]) writeFileSync(join(root, name), "v");
    const cancellation = new AbortController();
    let ms = 0;
    performance.now = () => (ms += 1000);
    try {
      setImmediate(() => cancellation.abort("SIGINT"));
      const reading = readDirectory(root, { ...quiet, signal: cancellation.signal, folder, isRaw: false });
      expect(await failureText(reading)).to.equal("SIGINT");
    } finally {
      Reflect.deleteProperty(performance, "now");
    }
  });

  it("gives one value, however the text was saved", () => {
    const wide = Buffer.from("\ufeffé\r\n😀\r\n", "utf16le");
    for (const saved of ["é\n😀", "é\n😀\n", "é\r\n😀\r\n", "\ufeffé\r\n😀", wide, Buffer.from(wide).swap16()])
      expect(valueOfText(Buffer.from(saved))).to.deep.equal(Buffer.from("é\n😀"));
    expect(valueOfText(Buffer.from(" a\rb \n\n"))).to.deep.equal(Buffer.from(" a\rb \n"));
  });

  it("rejects Latin-1, broken UTF-16 and UTF-32, and names --raw", async () => {
    for (const hex of ["636166e9", "fffe61", "fffe00d8", "fffe000061000000", "0000feff00000061"]) {
      writeFileSync(join(root, "a"), Buffer.from(hex, "hex"));
      expect(await failureText(read()), hex).to.match(
        /(not UTF-8|half a character|UTF-32).*--raw.*line feed.*separate folder/,
      );
      expect(await read(root, true)).to.deep.equal([entry("a", Buffer.from(hex, "hex"))]);
    }
  });

  it("takes names in NFC, and rejects two files for one key", async function () {
    mkdirSync(join(root, "e\u0301"));
    writeFileSync(join(root, "e\u0301", "u\u0308"), "v");
    expect(await read()).to.deep.equal([entry("é/ü")]);
    if (existsSync(join(root, "é"))) skip(this, "this file system normalizes names");
    mkdirSync(join(root, "é"));
    writeFileSync(join(root, "é", "ü"), "v");
    expect(await failureText(read(root, true))).to.include("two files for the key");
  });

  it("names the directory that has the files of a mounted ConfigMap", async function () {
    skipOnWindows(this, "symbolic links");
    mkdirSync(join(root, "..2030_01_01"));
    writeFileSync(join(root, "..2030_01_01", "a"), "v");
    symlinkSync("..2030_01_01", join(root, "..data"));
    symlinkSync("..data/a", join(root, "a"));
    for (const directory of [root, `${root}/`])
      expect(await failureText(read(directory))).to.include(`apply "${root}/..data"`);
    expect(await read(join(root, "..data"))).to.deep.equal([entry("a")]);
  });

  it("rejects links, special files and bad names, unless they begin with a dot", async function () {
    skipOnWindows(this, "named pipes in directories");
    const cases: readonly (readonly [name: string, make: (path: string) => unknown, error: string])[] = [
      ["link", (path) => symlinkSync(root, path), "symbolic link"],
      ["pipe", (path) => execFileSync("mkfifo", [path]), "special file"],
      ["a\\b", (path) => writeFileSync(path, ""), "backslash"],
      ["a\u009b", (path) => mkdirSync(path), "control character"],
    ];
    for (const [name, make, error] of cases) {
      const directory = mkdtempSync(join(root, "case"));
      make(join(directory, `.${name}`));
      expect(await read(directory)).to.deep.equal([]);
      make(join(directory, name));
      expect(await failureText(read(directory))).to.include(error);
    }
  });
}

function testWriting(): void {
  const textFilesOf = (names: readonly string[], platform: NodeJS.Platform = "linux"): FileContent[] =>
    filesOf(
      names.map((name) => entry(name)),
      { folder, isRaw: false },
      platform,
    );

  it("rejects the names that some checkout would change", () => {
    const cases = {
      "is empty": [[""], ["a/"], ["a//b"], ["/a"]],
      "both a file and a directory": [["a", "a-", "a/b"]],
      "only in case": [
        ["A", "a"],
        ["A/x", "a/y"],
        ["d/A", "d/a/b"],
        ["ς", "σ"],
      ],
      NFC: [["e\u0301"]],
      "255 bytes": [["é".repeat(128)]],
    };
    for (const [error, lists] of Object.entries(cases))
      for (const names of lists) expect(() => textFilesOf(names), names.join()).to.throw(error);
  });

  it("rejects the names that Windows forbids only there", () => {
    for (const name of ["a:b", "NUL", "d/nul.txt", "com1/a", "a.", "a ", "a?"]) {
      expect(() => textFilesOf([name], "win32"), name).to.throw("Windows forbids");
      expect(textFilesOf([name])).to.have.length(1);
    }
    expect(textFilesOf(["null", "console.txt"], "win32")).to.have.length(2);
  });

  it("always appends one line feed, and names --raw for a value that would change", () => {
    expect(String(filesOf([entry("a", "v\n")], { folder, isRaw: false })[0]?.bytes)).to.equal("v\n\n");
    for (const value of ["a\r\nb", "a\r", "\ufeffa", Buffer.of(0xff)])
      expect(() => filesOf([entry("a", value)], { folder, isRaw: false })).to.throw(/--raw.*separate folder/);
  });

  it("is for the owner only", async function () {
    skipOnWindows(this, "file modes");
    await writeDirectory(join(root, "new"), textFilesOf(["a/b"]), quiet);
    expect(["new", "new/a", "new/a/b"].map((name) => statSync(join(root, name)).mode & 0o077)).to.eql([0, 0, 0]);
  });

  it("never overwrites, and leaves no part of an export", async () => {
    const onFile = (): void => writeFileSync(join(root, "c"), "another program's");
    expect(await failureText(writeDirectory(root, textFilesOf(["a/b", "c"]), { ...quiet, onFile }))).to.include(
      "EEXIST",
    );
    expect(await read()).to.deep.equal([entry("c", "another program's")]);
    expect(readdirSync(root)).to.eql(["c"]);
    expect(await failureText(writeDirectory(root, textFilesOf(["d"]), quiet))).to.include("not empty");
  });
}
