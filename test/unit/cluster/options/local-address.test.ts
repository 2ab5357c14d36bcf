import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { chooseLocalHost, localAddressOf } from "../../../../src/cluster/options/local-address.ts";

const binds = async (): Promise<void> => undefined;
const failsWith = (code: string) => (): Promise<void> => Promise.reject(Object.assign(new Error(code), { code }));
const hostFor = (host: string): string => localAddressOf({ host, port: 7 }).host;

describe("the local address of a listener on ::", () => {
  afterEach(() => chooseLocalHost(["[::]:7"], binds));

  it("is 127.0.0.1 while ::1 does not exist", async () => {
    await chooseLocalHost([undefined, "[::]:7"], failsWith("EADDRNOTAVAIL"));
    expect(["::", "0:0:0:0:0:0:0:0", "::1"].map(hostFor)).to.eql(["127.0.0.1", "127.0.0.1", "::1"]);
    await chooseLocalHost(["[::]:7"], binds);
    expect(hostFor("::")).to.equal("::1");
  });

  it("does not change after another error", async () => {
    await chooseLocalHost(["[::]:7"], failsWith("EMFILE"));
    expect(hostFor("::")).to.equal("::1");
    await chooseLocalHost(["[::]:7"], failsWith("EADDRNOTAVAIL"));
    await chooseLocalHost(["[::]:7"], failsWith("EMFILE"));
    expect(hostFor("::")).to.equal("127.0.0.1");
  });

  it("is not tested for other listeners", async () => {
    const bound: string[] = [];
    await chooseLocalHost(["0.0.0.0:7", "[::1]:7", "[fd00::2]:7", undefined], async (host) => void bound.push(host));
    expect(bound).to.eql([]);
  });
});
