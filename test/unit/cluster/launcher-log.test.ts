/**
 * @module
 * The lines of `balsa cluster` as JSON, whatever its nodes write.
 */

import { PassThrough } from "node:stream";
import { expect } from "chai";
import { describe, it } from "mocha";
import { JsonLog } from "../../../src/cluster/launch/launcher-log.ts";
import { onOutputLine } from "../../../src/cluster/launch/node-process.ts";

describe("the launcher's log as JSON", () => {
  it("makes an object of each line of text, and leaves a node's own JSON as it is", () => {
    const written: string[] = [];
    const log = new JsonLog((text) => written.push(text));
    const own = '{"time":"t","level":"info","node":"n1","actor":"main","message":"a"}';
    log.forward("n1", own);
    log.forward("n2", "balsa: --data cannot be written");
    log.forward("n2", "(node:7) Warning: {");
    log.forward("n2", "{ not JSON");
    log.forward("n2", "");
    expect(written[0]).to.equal(`${own}\n`);
    const others = written.slice(1).map((text) => JSON.parse(text) as Readonly<Record<string, unknown>>);
    expect(others.map(({ node, level, message }) => [node, level, message])).to.deep.equal([
      ["n2", "error", "--data cannot be written"],
      ["n2", "warn", "(node:7) Warning: {"],
      ["n2", "warn", "{ not JSON"],
    ]);
  });

  it("splits a node's output only at line ends, however it is chunked", async () => {
    const lines: string[] = [];
    const output = new PassThrough();
    onOutputLine(output, (line) => lines.push(line));
    const bytes = Buffer.from('{"a":"\u2028é"}\r\nsecond\nlast');
    for (const byte of bytes) output.write(Buffer.from([byte]));
    output.end();
    await new Promise((resolve) => output.once("close", resolve));
    expect(lines).to.deep.equal(['{"a":"\u2028é"}', "second", "last"]);
  });
});
