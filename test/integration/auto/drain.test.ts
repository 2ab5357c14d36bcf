import { expect } from "chai";
import { auto } from "../../../src/auto/auto.ts";
import { startDrain } from "../../../src/auto/hand-over/drain.ts";
import { untilTrue } from "../../support/until.ts";

describe("a framework's wait for the work of an app", () => {
  it("gets a quarter of the instance's grace period, and starts that period", async () => {
    const balsa = await auto({ name: "shop", temporary: true, grace: "20s", log: () => undefined });
    try {
      expect(startDrain(balsa.client, 10_000)).to.be.within(1, 5_000);
      await untilTrue("less of the period remains", () => startDrain(balsa.client, 10_000) < 4_990);
    } finally {
      await balsa.close();
    }
  });
});
