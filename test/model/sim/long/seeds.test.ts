import { expect } from "chai";
import { describe, it } from "mocha";
import { testSeed } from "../../../support/host/seed.ts";
import { runCampaign } from "../campaign.ts";
import { managedSeedsFrom } from "../swarm.ts";

/** `TEST_SEED` selects the seeds. A failure is reproduced by its seed. */
const unmanagedSeeds = 200;
const managedSeeds = 20;

describe("simulated clusters with many seeds", function () {
  // A seed is bounded in simulated time, and one may cost fifty times another. No real timer fires while seeds run, so a
  // timeout would end no hang: it would only fail a slow machine afterwards.
  this.timeout(0);

  it("keep every invariant under all faults, and recover afterwards", async () => {
    const firstSeed = testSeed * 1_000;
    const { failure, coverage, seeds } = await runCampaign({
      firstSeed,
      seeds: unmanagedSeeds,
      wallMsMax: Number.POSITIVE_INFINITY,
      repeatEvery: 20,
      onProgress: () => undefined,
    });
    expect(failure, `npm run sim -- --seed ${failure?.seed ?? 0}`).to.equal(null);
    expect(seeds, "seeds run").to.equal(unmanagedSeeds);
    // Other seeds may miss more rare cases without any fault.
    if (testSeed !== 1) return;
    expect(coverage.missing(), `npm run sim -- --first ${firstSeed} --seeds ${unmanagedSeeds}`).to.have.lengthOf.below(
      3,
    );
  });

  it("follow the policy if they are managed", async () => {
    const { failure, seeds } = await runCampaign({
      firstSeed: managedSeedsFrom + testSeed * 1_000,
      seeds: managedSeeds,
      wallMsMax: Number.POSITIVE_INFINITY,
      repeatEvery: 10,
      onProgress: () => undefined,
    });
    expect(failure, `npm run sim -- --seed ${failure?.seed ?? 0}`).to.equal(null);
    expect(seeds, "seeds run").to.equal(managedSeeds);
  });
});
