import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { readSettings } from "../../../src/cli/args/config-file.ts";
import { UsageError } from "../../../src/cli/args/resolve.ts";
import { clientSettings } from "../../../src/cli/args/settings.ts";
import { transactionText } from "../../../src/cli/data/data-command.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const json = '{\n  "endpoints": ["http://127.0.0.1:1"],\n  "data": "é"\n}\n';

let directory = "";

function endpointsIn(content: string | Uint8Array): readonly string[] {
  const config = join(directory, "balsa.json");
  writeFileSync(config, content);
  return readSettings(clientSettings, { config }).list("endpoints");
}

function errorOf(content: string | Uint8Array): string {
  try {
    endpointsIn(content);
  } catch (error) {
    if (error instanceof UsageError) return error.message.replace(`config file ${join(directory, "balsa.json")}: `, "");
    throw error;
  }
  return "none";
}

describe("a config file", () => {
  before(() => {
    directory = temporaryDirectory();
  });

  const forms: readonly (readonly [how: string, content: string | Uint8Array])[] = [
    ["as it is", json],
    ["with a byte-order mark", `\ufeff${json}`],
    ["with line ends of Windows", json.replaceAll("\n", "\r\n")],
    ["in UTF-16", Buffer.from(`\ufeff${json}`, "utf16le")],
    ["in UTF-16, big-endian", Buffer.from(`\ufeff${json}`, "utf16le").swap16()],
  ];
  for (const [how, content] of forms) {
    it(`is read ${how}`, () => {
      expect(endpointsIn(content)).to.deep.equal(["http://127.0.0.1:1"]);
    });
  }

  it("is rejected when it sets a name twice, is no JSON or no text", () => {
    expect(errorOf('{\r\n"endpoints": "http://a",\r\n"endpoints": "http://b"\r\n}')).to.equal(
      '"endpoints" is set twice, again on line 3',
    );
    expect(errorOf('{\n  "endpoints": "http://a",\n}')).to.match(/^not JSON: line 2, column 26: a comma stands before/);
    expect(errorOf(Buffer.from('{"endpoints": "http://\xe9"}', "latin1"))).to.match(
      /^line 1, column 23: a byte is not UTF-8/,
    );
    expect(errorOf("[]")).to.match(/^not a JSON object/);
  });
});

describe("the text of a transaction", () => {
  it("is read from an argument, and from files as editors save them", () => {
    const text = '{"then": []}';
    expect(transactionText(text)).to.equal(text);
    expect(transactionText(Buffer.from(`\ufeff${text}`))).to.equal(text);
    expect(transactionText(Buffer.from(`\ufeff${text}`, "utf16le"))).to.equal(text);
  });

  it("is rejected where it stops being JSON, as a node would reject it", () => {
    expect(() => transactionText("{'then': []}"))
      .to.throw(BalsaError, /^the transaction is not JSON: line 1, column 2: .* needs double quotes/)
      .with.property("code", "BAD_REQUEST");
    expect(() => transactionText(Buffer.from('{"a": "\xe9"}', "latin1"))).to.throw(
      UsageError,
      /column 8: a byte is not UTF-8/,
    );
  });
});
