/**
 * @module
 * The data, programs and names of earlier releases, checked by the scripts that come with them.
 */

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { describe, it } from "mocha";

const root = fileURLToPath(new URL("../../../../", import.meta.url));
const folder = resolve(root, "..", "shared", "released");
const releases = ["2e3d62e", "dbe1cd9", "33f8503", "d024c77", "37187af", "07e531d", "f341821"];

const checks = [
  ...releases.map((release) => ({
    what: `data of ${release} opens whole`,
    script: "open.mjs",
    args: [join(folder, release)],
  })),
  { what: "programs compile and run", script: "program.mjs", args: releases },
  // The first release has no list of names.
  { what: "names still exist", script: "surface.mjs", args: releases.slice(1) },
];

describe("earlier releases", function () {
  this.timeout(600_000);

  for (const { what, script, args } of checks) {
    it(`their ${what}`, async function () {
      if (!existsSync(folder)) {
        process.stdout.write(`skipped: ${folder} is not there\n`);
        this.skip();
      }
      const failure = await new Promise<string | null>((done) => {
        const options = { cwd: root, env: { ...process.env, PROJECT: root } };
        execFile(process.execPath, [join(folder, script), ...args], options, (error, stdout) =>
          done(error === null ? null : `${error.message}\n${stdout}`),
        );
      });
      expect(failure, failure ?? undefined).to.equal(null);
    });
  }
});
