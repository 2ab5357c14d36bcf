import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { machine } from "../../../../src/auto/setup/machine.ts";
import type { Address } from "../../../../src/base/address/address.ts";

describe("the source of an accepted connection", () => {
  const host = "127.0.0.1";
  let server: Server;
  let peer: Address;

  beforeEach(async () => {
    server = createServer();
    await once(server.listen(0, host), "listening");
    peer = { host, port: (server.address() as AddressInfo).port };
  });
  afterEach(() => void server.close());

  it("comes from the first peer that accepts, and the connection ends without data", async () => {
    const received = once(server, "connection").then(([socket]) => (socket as Socket).toArray());
    expect(await machine.acceptedSource([{ host, port: 0 }, peer])).to.equal(host);
    expect(await received).to.eql([]);
  });

  it("is undefined if none accepts", async () => {
    expect(await machine.acceptedSource([{ host, port: 0 }])).to.equal(undefined);
    expect(await machine.acceptedSource([])).to.equal(undefined);
  });

  it("is not awaited once the signal has aborted", async () => {
    expect(await machine.acceptedSource([peer], AbortSignal.abort())).to.equal(undefined);
  });
});
