import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { warningsDuring } from "../../../support/warnings.ts";

describe("a counter that expires at once", () => {
  let world: SimulatedProcesses;

  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
  });

  afterEach(() => world.close());

  function warningsOf(skewMs: number, lifeMs: number): Promise<string[]> {
    const { client, clock } = Object.assign(world.add(), { skewMs });
    return warningsDuring(() =>
      client.increment(`${skewMs}/${lifeMs}`, 1, { expires: new Date(clock.now() + lifeMs) }),
    );
  }

  it("causes a warning only if the cause is this process's clock", async () => {
    expect(await warningsOf(0, -5_000)).to.deep.equal([]);
    expect(await warningsOf(-500, 400)).to.deep.equal([]);
    expect(await warningsOf(-30_000, 60_000)).to.deep.equal([]);
    expect((await warningsOf(-120_000, 60_000)).join()).to.contain("this process's clock is behind the cluster's");
  });
});
