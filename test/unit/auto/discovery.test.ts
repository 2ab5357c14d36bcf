import { createSocket, type Socket } from "node:dgram";
import dns from "node:dns";
import { once } from "node:events";
import { expect } from "chai";
import { type Answer, decode, encode } from "dns-packet";
import { PeerList, parsePeerSource } from "../../../src/auto/discovery.ts";
import { searchNames } from "../../../src/auto/dns.ts";
import { listFailureOf, stableMsOf } from "../../../src/auto/loop/list.ts";
import { StartError } from "../../../src/index.ts";
import { fakeClocks } from "../../support/fake-clock.ts";

async function read(peers: unknown): Promise<PeerList> {
  const list = new PeerList(parsePeerSource(peers));
  await list.refresh();
  return list;
}

describe("a list of peers", () => {
  const useFakeClock = fakeClocks();

  it("is sorted, has no duplicates, and takes URLs", async () => {
    const list = await read(["https://B:1/", "[::1]:2", "a:1", "b:1"]);
    expect([list.addresses, stableMsOf(list.state)]).to.eql([["[::1]:2", "a:1", "b:1"], Number.POSITIVE_INFINITY]);
  });

  it("has one spelling for each IPv6 address, also from a function", async () => {
    const peers = ["[fd00:0:0:0:0:0:0:1]:1", "[FD00::01]:1", "[::ffff:a00:1]:1", "[fe80:0::1%eth0]:1"];
    for (const source of [peers, () => peers])
      expect((await read(source)).addresses).to.eql(["[::ffff:10.0.0.1]:1", "[fd00::1]:1", "[fe80::1%eth0]:1"]);
  });

  it("is stable only between reads with one result, and outlasts a failed read", async () => {
    const clock = useFakeClock();
    let result = (): string[] => ["a:1"];
    const list = await read(async () => result());
    const stableAfter = async (ms: number): Promise<number> => {
      clock.tick(ms);
      await list.refresh();
      return stableMsOf(list.state);
    };
    expect(await stableAfter(1_000)).to.equal(1_000);
    result = () => ["a:1", "b:1"];
    expect([await stableAfter(1_000), await stableAfter(500)]).to.eql([0, 500]);
    result = () => {
      throw new Error("the API is down");
    };
    expect(await stableAfter(5_000)).to.equal(0);
    expect([list.addresses, listFailureOf(list.state)]).to.eql([
      ["a:1", "b:1"],
      "the list of peers cannot be read: the API is down",
    ]);
    result = () => ["a:1", "b:1"];
    expect([await stableAfter(5_000), listFailureOf(list.state)]).to.eql([0, null]);
  });

  it("gives up on a function that hangs", async () => {
    const clock = useFakeClock();
    const list = new PeerList(parsePeerSource(() => new Promise(() => undefined)));
    const reading = list.refresh();
    expect(listFailureOf(list.state)).to.equal("the first read of the list of peers has not ended");
    clock.tick(10_000);
    await reading;
    expect(listFailureOf(list.state)).to.include("no result within 10 s");
  });

  it("rejects a function that returns no list", async () => {
    const list = await read(() => "a:1");
    expect(() => list.requireWellFormed()).to.throw(StartError, "has to return a list");
  });
});

describe("peers from DNS", () => {
  const service = (target: string, port: number): Answer => ({ type: "SRV", name: "srv.test", data: { target, port } });
  const records: readonly Answer[] = [
    { type: "A", name: "shop.test", data: "127.0.0.3" },
    { type: "A", name: "shop.test", data: "127.0.0.2" },
    { type: "AAAA", name: "shop.test", data: "::1" },
    { type: "SRV", name: "shop.test", data: { target: "one.test", port: 80 } },
    { type: "A", name: "one.test", data: "127.0.0.4" },
    service("one.test", 7001),
    service("missing.test", 7002),
  ];
  let server: Socket;
  let systemServers: string[];

  it("come from the system's resolver, which knows the hosts file", async () => {
    expect((await read("dns:localhost:8091")).addresses).to.include("127.0.0.1:8091");
  });

  describe("at the servers that the program has set", () => {
    before(async () => {
      server = createSocket("udp4", (message, { address, port }) => {
        const { id, questions = [] } = decode(message);
        const answers = records.filter(
          ({ type, name }) => type === questions[0]?.type && name === questions[0].name.toLowerCase(),
        );
        server.send(encode({ type: "response", id, questions, answers }), port, address);
      });
      await once(server.bind(0, "127.0.0.1"), "listening");
      systemServers = dns.getServers();
      dns.setServers([`127.0.0.1:${server.address().port}`]);
    });

    after(() => {
      dns.setServers(systemServers);
      server.close();
    });

    it("are the A and AAAA records", async () => {
      expect((await read("dns:shop.test:8091")).addresses).to.eql(["127.0.0.2:8091", "127.0.0.3:8091", "[::1]:8091"]);
    });

    it("are otherwise the SRV targets, including one without an address", async () => {
      for (const peers of ["dns:srv.test:8091", "dns:srv.test"])
        expect((await read(peers)).addresses).to.eql(["127.0.0.4:7001", "missing.test:7002"]);
    });

    it("fail for a name without records", async () => {
      expect(listFailureOf((await read("dns:none.test:8091")).state)).to.include(
        "none.test has no A, AAAA or SRV record",
      );
    });
  });

  it("search the domains of resolv.conf for SRV records", () => {
    const conf = "search old.test\nsearch ns.svc.test svc.test # a comment\noptions edns0 ndots:2\n";
    expect(searchNames("a.b", conf)).to.eql(["a.b.ns.svc.test", "a.b.svc.test", "a.b"]);
    expect(searchNames("a.b.c", conf)).to.eql(["a.b.c", "a.b.c.ns.svc.test", "a.b.c.svc.test"]);
    expect(searchNames("a.", conf)).to.eql(["a."]);
    expect(searchNames("a", "search .\n")).to.eql(["a"]);
  });
});
