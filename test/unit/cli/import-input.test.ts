import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { readImport } from "../../../src/cli/import/import-input.ts";
import { ImportError, importBytesMax } from "../../../src/cli/import/import-line.ts";

interface Outcome {
  readonly keys: Record<string, string>;
  readonly notes: string[];
  error?: string;
}

async function read(input: string | Iterable<Uint8Array>): Promise<Outcome> {
  const outcome: Outcome = { keys: {}, notes: [] };
  const chunks = Readable.from(typeof input === "string" ? [Buffer.from(input)] : input);
  try {
    for await (const { key, value, hadLease } of readImport(chunks, { line: 0 }, (note) => outcome.notes.push(note)))
      if (!hadLease) outcome.keys[Buffer.from(key).toString()] = Buffer.from(value).toString();
  } catch (cause) {
    if (!(cause instanceof ImportError)) throw cause;
    outcome.error = cause.message;
  }
  return outcome;
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const indented = (value: unknown): string => `${JSON.stringify(value, null, "\t")}\n`;
const lines = (entries: readonly unknown[]): string => entries.map((entry) => `${JSON.stringify(entry)}\n`).join("");
const header = '"header":{"cluster_id":14841639068965178418,"revision":9,"raft_term":3}';

describe("the formats of an import", () => {
  const keys = { "app/port": "8080", name: 'ü "}€', empty: "" };
  const items = Object.entries(keys).map(([key, value]) => ({ key, value }));
  const kvs = items.map(({ key, value }) => ({ key: base64(key), mod_revision: 2, value: base64(value) || undefined }));
  const etcd = `{${header},"kvs":${JSON.stringify([...kvs, { key: "YQ==", value: "YQ==", lease: 7 }])},"count":4}\n`;
  const consul = items.map(({ key, value }) => ({ key, flags: 0, value: base64(value) }));
  const samples = {
    "lines of etcd": lines([...kvs, { key: "YQ==", create_revision: 2, value: "YQ==", lease: 7 }]),
    "lines of etcd that start with an empty value": lines(kvs.map((entry) => ({ ...entry, lease: 0 })).reverse()),
    "indented entries of etcd": kvs.map(indented).join(""),
    "an array of etcd's entries": indented(kvs),
    "lines of Consul": lines(consul),
    "indented entries of Consul": consul.map(indented).join(""),
    lines: items.map((item) => `${JSON.stringify(item)}\n`).join(""),
    "indented objects": items.map(indented).join(""),
    "an array": indented(items),
    "names and values": indented({ ...keys, "app/port": 8080 }),
    etcdctl: etcd,
    "indented etcdctl": indented(JSON.parse(etcd)),
    consul: indented(consul),
    ".env": `# settings\n\nexport app/port = 8080 # http\nname='ü "}€'\nempty=`,
  };

  for (const [format, text] of Object.entries(samples)) {
    it(`include ${format}, in every encoding and with any chunks`, async () => {
      const windows = `\ufeff${text.replaceAll("\n", "\r\n")}`;
      const wide = Buffer.from(windows, "utf16le");
      const encoded = [Buffer.from(text), Buffer.from(windows), wide, Buffer.from(wide).swap16()];
      for (const bytes of encoded) {
        expect(await read([bytes])).to.deep.equal({ keys, notes: [] });
        expect(await read(Array.from(bytes, (byte) => Uint8Array.of(byte)))).to.deep.equal({ keys, notes: [] });
      }
    });
  }

  it("stop at a line of another store, whose value could be text or base64", async () => {
    for (const entries of [
      [consul[0], items[0]],
      [items[0], kvs[0]],
    ]) {
      const { keys, error } = await read(lines(entries));
      expect(keys).to.deep.equal({ "app/port": "8080" });
      expect(error).to.match(/base64.*import them separately/);
    }
  });

  it("allow the name flags in an object of names and values", async () => {
    expect((await read('{"flags":"-v"}')).keys).to.deep.equal({ flags: "-v" });
  });

  it("keep numbers as they are written", async () => {
    const expected = { a: "1.10", b: "12345678901234567890", c: "true" };
    expect((await read('{"a":1.10,"b":12345678901234567890,"c":true}')).keys).to.deep.equal(expected);
    expect((await read('{"key":"a","value":1.10}')).keys).to.deep.equal({ a: "1.10" });
  });

  it("read quotes, escapes and several lines in .env values", async () => {
    const text = 'A="x\\n\\"y\\" z # w" # c\r\nB=\'$C\\n\r\nD=1\'\r\nE=a=b c\r\nF= # none\r\nG=5$\r\n';
    expect((await read(text)).keys).to.deep.equal({ A: 'x\n"y" z # w', B: "$C\\n\nD=1", E: "a=b c", F: "", G: "5$" });
  });

  it("name up to 20 bad lines of a .env file, and no value", async () => {
    const { keys, error } = await read('A="$hunter2\nhunter2\n"\nB=1\nhunter2\nC=hunter2#\nD="hunter2');
    expect(error?.match(/^line \d+/gm)).to.deep.equal(["line 1", "line 5", "line 6", "line 7"]);
    expect(error).not.to.include("hunter2");
    expect(keys).to.deep.equal({});
    const twenty = (await read("A=$B\n".repeat(20))).error;
    expect(twenty?.match(/^line \d+/gm)).to.have.length(20);
    expect((await read("A=$B\n".repeat(30))).error).to.equal(`${twenty}\nand more, from line 21 on`);
  });

  it("warn about what is dropped or missing", async () => {
    expect((await read('[{"key":"a","flags":42,"value":""}]')).notes.join()).to.match(/flags are dropped.*: 1/);
    expect((await read('{"key":"a","flags":42,"value":""}')).notes.join()).to.match(/flags are dropped.*: 1/);
    const limited = `{${header},"kvs":[{"key":"YQ==","value":"YQ=="}],"more":true,"count":5}`;
    expect((await read(limited)).notes.join()).to.match(/only 1 of 5 keys/);
    expect(await read("A=1\nA=2")).to.deep.equal({
      keys: { A: "2" },
      notes: ["A is set twice: the later value is used"],
    });
  });

  it("reject ambiguous and broken input with its cause, before the first key", async () => {
    const causes: readonly (readonly [string, RegExp])[] = [
      ['[{"key":"a","value":"ODA4MA=="}]', /could be text, or base64/],
      ['{"a":"1","b":{"c":1}}', /"b" is nested/],
      ['{"a":"1","b":null}', /"b" is null/],
      ['{\n"a":"1",\n"a":"2"}', /line 3, column 1: "a" is set twice/],
      ['{\n"key":"a","value":"1"}\n{\n"key":"b",}', /not JSON, line 4/],
      ['{"name":"a"}\n{"name":"b"}', /document 1: the field "name" is unknown/],
      ['{"a":"\\ud83d\\ude00","b":"\\ud83d"}', /"b" has half of a surrogate pair/],
      ['{"value":"1"}', /it has no key/],
      [
        '[{"key":"a","flags":0,"value":"YQ=="},{"key":"b","flags":0,"value":"x y"}]',
        /entry 2: the value is not base64/,
      ],
      [
        '[{"key":"a","flags":0,"value":""},{"key":"a","flags":0,"value":"","namespace":"n"}]',
        /several Consul namespaces/,
      ],
      [`{${header},"kvs":[{"key":"YQ=="}],"count":1}`, /--keys-only/],
      ['{"key":"YQ==","mod_revision":2}\n{"key":"Yg==","mod_revision":3}', /--keys-only/],
      [`{${header},"count":3}`, /--count-only/],
      [etcd.slice(0, -20), /not JSON, line/],
      ["A=1\nB=$A/x", /line 2: \$ could start a variable/],
      ['A=1\nB="$A"', /line 2: \$ could start a variable/],
      ["A=1\nB=x#y", /line 2: # could start a comment/],
      ['A=1\nB="C:\\temp"', /line 2: a backslash/],
      ['A=1\nB="C:\\new"', /line 2: a backslash.*path.*in single quotes/],
      ['A=1\nB=".\\reports"', /line 2: a backslash.*path/],
      ['A=1\nB="k7\\\\p"', /line 2: a backslash.*in single quotes/],
      ['A=1\nB="k7\\$q"', /line 2: a backslash.*in single quotes/],
      ["A=1\nB='Zq4'#t9'", /line 2: # after the closing quote/],
      ['A=1\nB="Zq4"#t9"', /line 2: # after the closing quote/],
      ["A=1\nB=Zq4'#t9", /line 2: # could start a comment.*single quotes cannot hold/],
      ['A=1\nB="x\nC=2', /line 2: the quote is never closed/],
      ["A=1\nB='x'y", /line 2: text follows/],
      ["A=1\nB", /line 2: it is neither JSON nor NAME=value/],
      ["balsa backup 1\n", /snapshot restore/],
    ];
    for (const [text, cause] of causes) {
      const { keys, error } = await read(text);
      expect(error, text).to.match(cause);
      expect(keys, text).to.deep.equal({});
    }
    expect((await read([gzipSync("A=1")])).error).to.match(/gunzip/);
    const etcdSnapshot = Buffer.from("00000000000000000400000000000000edda0ced02000000", "hex");
    expect((await read([etcdSnapshot])).error).to.match(/a snapshot of etcd/);
    expect((await read([Buffer.from("A=1\nB=ü", "latin1")])).error).to.match(/^line 2, column 3: a byte is not UTF-8/);
    expect((await read([Buffer.from("\ufeffA=12", "utf16le").subarray(0, -1)])).error).to.match(/half a character/);
    for (const text of ["A=1\n", '{"key":"a","value":"1"}\n']) {
      expect((await read([Buffer.from(text, "utf16le")])).error).to.match(/UTF-16 without a byte order mark/);
      const appended = [Buffer.from(text), Buffer.from(`\ufeff${text.trim()}`, "utf16le")];
      expect((await read(appended)).error).to.match(/UTF-16 follows UTF-8/);
    }
  });

  it("limit what is read whole, and stream lines beyond that limit", async () => {
    const mebibyte = Buffer.from(`${" ".repeat(2 ** 20)}\n`);
    const filler = Array.from({ length: importBytesMax / 2 ** 20 + 1 }, () => mebibyte);
    const line = Buffer.from('{"key":"a","value":"1"}\n');
    expect((await read([Buffer.from("[\n"), ...filler])).error).to.match(/read whole.*larger than 64 MiB/);
    expect(await read([line, ...filler, Buffer.from("x")]))
      .to.deep.include({ keys: { a: "1" } })
      .and.property("error")
      .match(/^not JSON/);
  });
});
