/**
 * @module
 * The quick part of the experiment `limits`: one shortage of each kind, against every recipe and adapter.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { silentSubjects } from "../../../scripts/prove/limits/driven-app.ts";
import { shortageChecks } from "../../../scripts/prove/limits/limits.ts";
import { shortages } from "../../../scripts/prove/limits/shortages.ts";
import { whyNoSmallDisk } from "../../../scripts/prove/limits/small-disk.ts";
import type { AppEvent } from "../../../scripts/prove/limits/subject.ts";

const quick = ["a full disk", "no descriptors", "no watches left", "a clock that jumps ahead", "a blocked main thread"];

describe("the experiment limits", () => {
  it("finds a subject that is silent, names another cause, or only reports where it must work", () => {
    const worked = (subject: string): AppEvent => ({ kind: "worked", subject });
    const events: AppEvent[] = [
      ...["works", "works", "works", "stops"].map(worked),
      { kind: "reported", subject: "explains", text: "the disk is full" },
      { kind: "reported", subject: "vague", text: "a timeout" },
      { kind: "reported", subject: "lock", text: "the disk is full" },
    ];
    const subjects = ["works", "stops", "explains", "vague", "lock", "silent"];
    const silent = silentSubjects(subjects, events, { cause: /full/, mustWork: /lock/ });
    expect(silent).to.deep.equal(["stops", "vague", "lock", "silent"]);
  });

  for (const name of quick) {
    it(`holds for ${name}`, async function () {
      this.timeout(240_000);
      const shortage = shortages.find((each) => each.name === name) ?? expect.fail("there is no such shortage");
      const noDisk = shortage.node === "on a small disk" ? whyNoSmallDisk() : undefined;
      if (noDisk !== undefined) {
        process.stdout.write(`    skipped: ${noDisk}\n`);
        this.skip();
      }
      const failed = (await shortageChecks(shortage)).filter(({ holds }) => !holds);
      expect(failed, JSON.stringify(failed)).to.deep.equal([]);
    });
  }
});
