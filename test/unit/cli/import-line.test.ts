import { expect } from "chai";
import { describe, it } from "mocha";
import { linesIn } from "../../../src/cli/import/import-line.ts";

async function linesOf(...chunks: readonly Uint8Array[]): Promise<readonly string[]> {
  const source = (async function* () {
    yield* chunks;
  })();
  const lines: string[] = [];
  for await (const line of linesIn(source)) lines.push(line.toString());
  return lines;
}

describe("the lines of an import", () => {
  const text = '{"key":"zwei ü"}\r\n{"key":"€"}\n';
  const lines = ['{"key":"zwei ü"}\r', '{"key":"€"}'];

  it("are the same however the input is split into chunks", async () => {
    const bytes = Buffer.from(text);
    for (let at = 1; at < bytes.byteLength; at++)
      expect(await linesOf(bytes.subarray(0, at), bytes.subarray(at))).to.deep.equal(lines);
  });

  it("are read in UTF-16, with a byte order mark", async () => {
    const marked = Buffer.from(`\ufeff${text}`, "utf16le");
    expect(await linesOf(marked.subarray(0, 7), marked.subarray(7))).to.deep.equal(lines);
    expect(await linesOf(Buffer.from(marked).swap16())).to.deep.equal(lines);
  });
});
