/**
 * @module
 * The confirmation before a mass deletion: what counts as yes, and which transactions need it.
 */

import { PassThrough } from "node:stream";
import { expect } from "chai";
import { describe, it } from "mocha";
import { confirm, deletesEverything, wasTypedAtPrompt } from "../../../src/cli/io/confirm.ts";

describe("the confirmation before a mass deletion", () => {
  for (const [typed, confirmed] of [
    ["y\n", true],
    [" YES \n", true],
    ["n\n", false],
    ["\n", false],
    ["yesterday\n", false],
    ["", false],
  ] as const) {
    it(`treats ${JSON.stringify(typed)} as ${confirmed ? "yes" : "no"}`, async () => {
      const [input, output] = [new PassThrough(), new PassThrough()];
      input.end(typed);
      expect(await confirm({ input, output }, "Go on?")).to.equal(confirmed);
      expect(String(output.read())).to.match(/^Go on\? \[y\/N\] /);
    });
  }

  it("treats an interruption as no", async () => {
    const cancellation = new AbortController();
    const response = confirm({ input: new PassThrough(), output: new PassThrough() }, "Go on?", cancellation.signal);
    cancellation.abort();
    expect(await response).to.equal(false);
  });

  it("is required on Windows, except in a script of package.json", () => {
    const events = [undefined, "npx", "reset"];
    const typed = events.map((event) => wasTypedAtPrompt("win32", { npm_lifecycle_event: event }));
    expect(typed).to.deep.equal([true, true, false]);
  });

  for (const [operation, everything] of [
    [{ delete: { prefix: "" } }, true],
    [{ delete: { prefixBase64: "" } }, true],
    [{ delete: { start: "" } }, true],
    [{ txn: { then: [{ delete: { prefix: "" } }] } }, true],
    [{ delete: { start: "", end: "b" } }, false],
    [{ delete: { prefix: "a" } }, false],
    [{ delete: { key: "a" } }, false],
    [{ put: { key: "delete", value: "" } }, false],
  ] as const) {
    it(`${everything ? "asks" : "does not ask"} about ${JSON.stringify(operation)}`, () => {
      expect(deletesEverything({ then: [], else: [operation] })).to.equal(everything);
    });
  }
});
