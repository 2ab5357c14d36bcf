import { expect } from "chai";
import { ProgramLoads } from "../../../../src/server/cache/program-loads.ts";

describe("loads by a function of the embedding program", () => {
  it("retain nothing of a load that timed out, and give its value to no other load", async () => {
    const loads = new ProgramLoads(() => undefined);

    const late = loads.load("g", "a", 0).catch((error: unknown) => error);
    expect(loads.size).to.equal(1);
    expect(await late).to.include({ code: "TIMEOUT" });
    expect(loads.size).to.equal(0);

    const again = loads.load("g", "a", 60_000);
    for (const loadId of [1, 2]) loads.onMessage({ kind: "valueLoaded", loadId, value: Uint8Array.of(loadId) });
    expect(await again).to.deep.equal(Uint8Array.of(2));
    expect(loads.size).to.equal(0);
  });
});
