import { mkdir, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { type CallOrigin, captureOrigin } from "../../../../src/auto/reload/origin.ts";
import { Replacements } from "../../../../src/auto/reload/replacements.ts";
import type { Claim, ClaimKind } from "../../../../src/client/support/claims.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

const require = createRequire(import.meta.url);

describe("the origin of a registration", () => {
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  for (const kind of ["worker", "listener"] satisfies ClaimKind[]) {
    it(`replaces a ${kind} of an unchanged CommonJS module only when the module is loaded again`, async () => {
      const file = join(directory, "jobs.cjs");
      await writeFile(file, "\nmodule.exports = (register) => register();");
      const replacements = new Replacements();
      const claims: Claim[] = [];
      for (const isReloaded of [false, false, false, true, false]) {
        await setImmediate();
        if (isReloaded) Reflect.deleteProperty(require.cache, file);
        expect(claims.filter(({ replaced }) => replaced.aborted)).to.have.length(claims.length > 3 ? 3 : 0);
        const claim = (require(file) as (register: () => Claim) => Claim)(() => replacements.claim(kind, "mails"));
        claims.push(claim);
        await Promise.race([claim.takeOver(), setImmediate()]);
        await setImmediate();
      }
      expect(claims.map(({ replaced }) => replaced.aborted)).to.deep.equal([true, true, true, false, false]);
    });
  }

  it("finds the top level of a Turbopack module that awaits, and not in the module's functions", async () => {
    const file = join(directory, "chunks", "server.cjs");
    // As in Turbopack's chunks, the lines of the wrappers have no mapping.
    const map = { version: 3, sources: ["tasks.ts"], names: [], mappings: ";;AAAA;AACA;AACA" };
    const lines = [
      "module.exports = (context, capture) => {",
      "return context.a(async () => {",
      "await null;",
      "const onRequest = () => capture();",
      "return [capture(), onRequest()];",
      "}); };",
      `//# sourceMappingURL=data:application/json;base64,${btoa(JSON.stringify(map))}`,
    ];
    await mkdir(join(directory, "chunks"));
    await writeFile(file, lines.join("\n"));
    const wasEnabled = process.sourceMapsEnabled;
    process.setSourceMapsEnabled(true);
    try {
      const evaluate = require(file) as (context: object, capture: () => CallOrigin) => Promise<CallOrigin[]>;
      const origins = await evaluate({ a: (body: () => unknown) => body() }, captureOrigin);
      expect(origins.map((origin) => origin.map(({ isTopLevel }) => isTopLevel))).to.deep.equal([
        [true],
        [false, true],
      ]);
      expect(origins[0]?.[0]?.file).to.match(/tasks\.ts$/);
      expect(origins[0]?.[0]?.isNative).to.equal(false);
    } finally {
      process.setSourceMapsEnabled(wasEnabled);
    }
  });
});
