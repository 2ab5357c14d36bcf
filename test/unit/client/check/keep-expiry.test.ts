import { expect } from "chai";
import { describe, it } from "mocha";
import { ProxyStage } from "../../../support/client/proxy-pages.ts";

describe("the expiry options of a put", () => {
  const stage = new ProxyStage();

  /** The seconds that a key with ten minutes has left after a put with these options. */
  async function secondsAfter(options: object): Promise<number | undefined> {
    await stage.direct.put("a", "0", { expires: "10m" });
    await stage.direct.putJson("a", 1, options);
    const expires = (await stage.direct.getItem("a"))?.expires;
    return expires && (expires.getTime() - stage.processes.clock.now()) / 1000;
  }

  for (const name of ["keepExpiry", "KEEPTTL", "keepTtl"])
    it(`${name} keeps an expiry or a lease`, async () => {
      expect(await secondsAfter({ [name]: true, condition: "present" })).to.equal(600);
      expect(await secondsAfter({ [name]: false })).to.equal(undefined);
      const { lease } = await stage.direct.put("b", "0", { ttl: "1m" });
      await stage.direct.put("b", "1", { [name]: true });
      expect(await stage.direct.getItem("b")).to.include({ lease, version: 2 });
    });

  it("expirationTtl is in seconds", async () => {
    for (const expirationTtl of [60, "60"]) expect(await secondsAfter({ expirationTtl })).to.equal(60);
  });

  it("rejects an alias beside a lifetime, and an expirationTtl that is no time to live", async () => {
    for (const alias of [{ KEEPTTL: true }, { keepTtl: true }, { expirationTtl: 60 }])
      for (const lifetime of [{ expires: "5s" }, { ttl: "5s" }, { ttlMs: 5000 }, { lease: "1" }])
        expect(await secondsAfter({ ...alias, ...lifetime }).catch(String)).to.include("excludes ttl");
    for (const expirationTtl of [0, -1, "soon", Number.MAX_SAFE_INTEGER])
      expect(await secondsAfter({ expirationTtl }).catch(String)).to.include("takes seconds above 0");
    expect(await stage.direct.getText("a")).to.equal("0");
  });

  it("accepts an alias that asks for nothing", async () => {
    expect(await secondsAfter({ KEEPTTL: false, expirationTtl: null, expires: "5s" })).to.equal(5);
  });

  it("rejects keepExpiry beside a lifetime, or if it is not a boolean", async () => {
    for (const other of [{ ttl: "5s" }, { expires: "5s" }, { expirationTtl: 5 }, { keepExpiry: 1 }])
      expect(await secondsAfter({ keepExpiry: true, ...other }).catch(String)).to.match(/keepExpiry (excludes|is 1)/);
  });
});
