/**
 * @module
 * The quick part of the experiment `apps`: one client uses every recipe at once, through each disturbance.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Ledger } from "../../../scripts/prove/apps/together/ledger.ts";
import { togetherChecks } from "../../../scripts/prove/apps/together/together.ts";
import { Stage } from "../../../scripts/stage/stage.ts";

describe("every recipe at once", () => {
  it("is checked by a ledger that finds an effect that never comes, and a broken rule", async () => {
    const ledger = new Ledger(1);
    expect(await ledger.within("comes", Promise.resolve(7))).to.equal(7);
    expect(await ledger.within("starves", new Promise(() => undefined)).catch(String)).to.include("not within");
    for (const hasHappened of [false, true]) ledger.never("happens once", hasHappened);
    ledger.never("never happens", false);
    const failed = ledger.checks.filter(({ holds }) => !holds).map(({ what }) => what);
    expect([ledger.checks.length, failed]).to.deep.equal([4, ["starves", "happens once"]]);
  });

  it("makes progress and stays safe beside a large deletion and leader changes", async () => {
    await using stage = new Stage();
    // What starves does so for as long as the traffic lasts, so the limit can allow for a very slow machine.
    const checks = await togetherChecks(await stage.cluster(3), { forMs: 0, limitMs: 60_000 });
    expect(checks.filter(({ holds }) => !holds)).to.deep.equal([]);
  }).timeout(300_000);
});
