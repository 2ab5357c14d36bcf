import { isIP } from "node:net";
import { expect } from "chai";
import { type AddressRequest, chooseAddresses } from "../../../src/auto/addresses.ts";
import { AddressWait } from "../../../src/auto/setup/address-wait.ts";
import type { Network } from "../../../src/auto/setup/machine.ts";
import { formatAddress, isLoopback } from "../../../src/base/address/address.ts";
import { failureOf } from "../../support/until.ts";

const hosts: Readonly<Record<string, string>> = { "app-1": "10.0.0.1", "app-2": "10.0.0.2", debian: "127.0.1.1" };

const network: Network = {
  resolve: async (host) => (isIP(host) === 0 ? [hosts[host] ?? []].flat() : [host]),
  isLocal: (ip) => isLoopback(ip) || ip === "10.0.0.2" || ip === "fd00::2",
  sourceFor: async () => "10.0.0.2",
  acceptedSource: async () => undefined,
  probe: async (address) => (formatAddress(address) === "127.0.0.1:7000" ? "EADDRINUSE" : address.port || 40_000),
};

/** The addresses in the order http, raft, advertiseHttp, advertiseRaft; or what the instance waits for. */
async function choose(
  peers: string,
  request: Partial<AddressRequest> = {},
  facts: Partial<Network> = {},
): Promise<string> {
  const chosen = await chooseAddresses(
    { given: {}, peers: peers.split(" "), isFixed: true, ...request },
    { ...network, ...facts },
  );
  return Object.values(chosen).join(" ");
}

describe("the addresses of an instance", () => {
  const cases: readonly (readonly [string, string, Partial<AddressRequest>, string])[] = [
    [
      "are its entry and the next port",
      "10.0.0.1:81 10.0.0.2:81",
      {},
      "10.0.0.2:81 10.0.0.2:82 10.0.0.2:81 10.0.0.2:82",
    ],
    ["advertise a listed name", "app-1:81 app-2:81", {}, "10.0.0.2:81 10.0.0.2:82 app-2:81 app-2:82"],
    ["cover both families", "10.0.0.2:81 [fd00::2]:81", {}, "[::]:81 [::]:82 10.0.0.2:81 10.0.0.2:82"],
    ["are not loopback among remote peers", "app-1:81 debian:81", {}, "0.0.0.0:81 0.0.0.0:82 debian:81 debian:82"],
    [
      "are not loopback while the others do not resolve",
      "app-9:81 debian:81",
      { mayListenOutside: true },
      "0.0.0.0:81 0.0.0.0:82 debian:81 debian:82",
    ],
    ["stay on loopback if they have to", "app-9:81 debian:81", {}, "127.0.1.1:81 127.0.1.1:82 debian:81 debian:82"],
    [
      "stay on loopback if all peers are there",
      "debian:81 debian:83",
      { mayListenOutside: true },
      "127.0.1.1:81 127.0.1.1:82 debian:81 debian:82",
    ],
    [
      "come from the route while DNS lags",
      "10.0.0.1:81",
      { isFixed: false },
      "10.0.0.2:81 10.0.0.2:82 10.0.0.2:81 10.0.0.2:82",
    ],
    [
      "advertise the entry for a wildcard",
      "app-2:81",
      { given: { http: "0.0.0.0:81" } },
      "0.0.0.0:81 0.0.0.0:82 app-2:81 app-2:82",
    ],
    ["follow advertiseHttp", "nat:81", { given: { advertiseHttp: "nat:81" } }, "0.0.0.0:81 0.0.0.0:82 nat:81 nat:82"],
    [
      "keep a given raft",
      "app-2:81",
      { given: { raft: "10.0.0.2:0" } },
      "10.0.0.2:81 10.0.0.2:40000 app-2:81 10.0.0.2:40000",
    ],
    [
      "skip a local entry in use",
      "127.0.0.1:7000 127.0.0.1:81",
      {},
      "127.0.0.1:81 127.0.0.1:82 127.0.0.1:81 127.0.0.1:82",
    ],
    ["prefer the last run's", "[::1]:71 [::1]:81", { previous: "[::1]:81" }, "[::1]:81 [::1]:82 [::1]:81 [::1]:82"],
    ["wait for a name that may be its own", "app-1:81 app-9:81", {}, "app-9 cannot be resolved"],
  ];
  for (const [title, peers, request, expected] of cases) {
    it(title, async () => {
      expect(await choose(peers, request)).to.equal(expected);
    });
  }

  it("are an error if a fixed list lacks this machine, or the next port is in use", async () => {
    expect(String(await failureOf(choose("app-1:81")))).to.match(/StartError.*no address of this machine/);
    expect(String(await failureOf(choose("127.0.0.1:6999")))).to.match(/StartError: raft 127.0.0.1:7000.*with raft/);
  });
});

describe("the wait for an instance's addresses", () => {
  const at = (ip: string): string => `${ip}:81 ${ip}:82 ${ip}:81 ${ip}:82`;
  let nowMs: number;
  let fixed: Partial<AddressRequest>;
  let fromDns: Partial<AddressRequest>;

  beforeEach(() => {
    nowMs = 0;
    fixed = { mayListenOutside: true, wait: new AddressWait(() => nowMs) };
    fromDns = { ...fixed, isFixed: false };
  });

  describe("with an advertised name", () => {
    const given = { advertiseHttp: "own:81" };
    const resolving = (own: readonly string[]): Partial<Network> => ({
      resolve: async (host) => (host === "own" ? own : await network.resolve(host)),
    });

    for (const [own, peers, http] of [
      [["fd00::9"], "own:81", "[::]:81"],
      [["10.0.0.2", "fd00::2"], "own:81", "[::]:81"],
      [["10.0.0.9", "fd00::9"], "own:81", "0.0.0.0:81"],
      [["10.0.0.2"], "own:81 [fd00::1]:81", "0.0.0.0:81"],
      [[], "own:81 [fd00::1]:81", "[::]:81"],
    ] as const) {
      it(`listen on ${http} if it resolves to [${own.join()}] among ${peers}`, async () => {
        expect((await choose(peers, { given }, resolving(own))).split(" ")[0]).to.equal(http);
      });
    }

    it("wait for a limited time while nothing resolves", async () => {
      let nowMs = 0;
      const request = { given, wait: new AddressWait(() => nowMs) };
      expect(await choose("own:81", request)).to.match(/^own cannot be resolved/);
      expect(await choose("own:81", { ...request, isTakeOver: true })).to.match(/^0\.0\.0\.0:81 /);
      nowMs = 30_000;
      expect(await choose("own:81", request)).to.match(/^0\.0\.0\.0:81 /);
    });
  });

  describe("while no listed address is local", () => {
    const publicRoute: Partial<Network> = { sourceFor: async () => "192.0.2.2" };
    const waits = /no listed peer accepts a connection. After 30 s, the instance uses 192.0.2.2.*advertiseHttp/;

    it("ends with the source of a connection to any listed address", async () => {
      const acceptedSource: Network["acceptedSource"] = async (peers) => {
        expect(peers.map(formatAddress)).to.eql(["10.0.0.1:81", "[fd00::1]:81"]);
        return "fd00::2";
      };
      for (const sourceFor of [async () => "192.0.2.2", async () => undefined])
        expect(await choose("app-1:81 [fd00::1]:81", fromDns, { sourceFor, acceptedSource })).to.equal(at("[fd00::2]"));
    });

    it("ends when the listed address appears", async () => {
      expect(await choose("10.0.0.2:81", fromDns, { ...publicRoute, isLocal: isLoopback })).to.match(waits);
      expect(await choose("10.0.0.2:81", fromDns, publicRoute)).to.equal(at("10.0.0.2"));
    });

    it("ends with the route's address, 30 s after there is a list and a route", async () => {
      const unlisted = "the list of peers has no address of this machine";
      expect(await choose("", fromDns, publicRoute)).to.equal(unlisted);
      expect(await choose("app-1:81", fromDns, { sourceFor: async () => undefined })).to.equal(unlisted);
      for (nowMs of [60_000, 89_999]) expect(await choose("app-1:81", fromDns, publicRoute)).to.match(waits);
      nowMs = 90_000;
      expect(await choose("app-1:81", fromDns, publicRoute)).to.equal(at("192.0.2.2"));
    });

    const restart = (): Partial<AddressRequest> => ({ ...fromDns, previous: "192.0.2.2:81" });

    it("is skipped by a take-over at the last address", async () => {
      const takeOver = { ...restart(), isTakeOver: true };
      expect(await choose("app-1:81", takeOver, publicRoute)).to.equal(at("192.0.2.2"));
      expect(await choose("app-1:81", { ...takeOver, previous: "10.0.0.2:81" }, publicRoute)).to.match(waits);
    });

    for (const [title, previousPeers] of [
      ["behind NAT", ["10.0.0.1:81"]],
      ["behind NAT whose public address has changed", ["10.0.0.7:81"]],
      ["that the list has dropped", ["10.0.0.1:81", "192.0.2.2:81"]],
      ["whose directory has no list", undefined],
    ] as const) {
      it(`is skipped by the restart of an instance ${title}`, async () => {
        expect(await choose("10.0.0.1:81", { ...restart(), previousPeers }, publicRoute)).to.equal(at("192.0.2.2"));
      });
    }

    it("is skipped by a restart whose last address is on the route to a later entry", async () => {
      const sourceFor = async (ip: string): Promise<string> => (isIP(ip) === 6 ? "fd00::2" : "192.0.2.2");
      const request = { ...fromDns, previous: "[fd00::2]:81" };
      expect(await choose("app-1:81 [fd00::1]:81", request, { sourceFor })).to.equal(at("[fd00::2]"));
    });

    it("prefers the source of a connection to the last address", async () => {
      const facts = { ...publicRoute, acceptedSource: async () => "10.0.0.2" };
      expect(await choose("app-1:81", restart(), facts)).to.equal(at("10.0.0.2"));
    });

    it("applies to a restart on a machine with another address, as after a move of the directory", async () => {
      const moved = { ...fromDns, previous: "192.0.2.9:81" };
      expect(await choose("app-1:81", moved, publicRoute)).to.match(waits);
      nowMs = 30_000;
      expect(await choose("app-1:81", moved, publicRoute)).to.equal(at("192.0.2.2"));
    });

    it("ends for a restart when the link of its last address comes up", async () => {
      const early = { ...fromDns, previous: "10.0.0.2:81" };
      expect(await choose("app-1:81", early, { sourceFor: async () => undefined })).to.match(/no address of this/);
      expect(await choose("app-1:81", early, publicRoute)).to.match(waits);
      expect(await choose("app-1:81", early)).to.equal(at("10.0.0.2"));
    });

    it("applies to a restart after the list has moved to a network that is not up", async () => {
      const moved = { ...restart(), previousPeers: ["192.0.2.1:81", "192.0.2.2:81"] };
      const peers = "10.0.0.1:81 10.0.0.2:81";
      expect(await choose(peers, moved, { ...publicRoute, isLocal: (ip) => ip === "192.0.2.2" })).to.match(waits);
      expect(await choose(peers, moved)).to.equal(at("10.0.0.2"));
    });

    it("is skipped with advertiseHttp, beside a listed instance, and if only loopback is allowed", async () => {
      expect(await choose("app-1:81", { ...fromDns, given: { advertiseHttp: "nat:81" } })).to.include("nat:81");
      expect(await choose("app-1:71 app-2:71", { ...fromDns, given: { http: "0.0.0.0:81" } })).to.include(
        "10.0.0.2:81",
      );
      expect(await choose("app-1:81", { ...fromDns, mayListenOutside: false })).to.equal(at("10.0.0.2"));
    });
  });

  describe("while the machine lacks the address", () => {
    const tentative: Partial<Network> = {
      probe: async ({ host, port }) => (host === "fd00::2" ? "EADDRNOTAVAIL" : network.probe({ host, port })),
    };
    const cases: readonly (readonly [string, string, Partial<AddressRequest>, Partial<Network>, RegExp])[] = [
      ["a link without a carrier", "app-2:81", {}, { isLocal: isLoopback }, /no address of this machine/],
      ["a name with its old address", "app-2:81", {}, { resolve: async () => ["10.0.0.7"] }, /no address of this/],
      ["a tentative address", "[fd00::2]:81", {}, tentative, /http .* EADDRNOTAVAIL/],
      ["a given raft", "app-2:81", { given: { raft: "[fd00::2]:82" } }, tentative, /raft .* EADDRNOTAVAIL/],
      ["a given http", "app-1:81", { given: { http: "[fd00::2]:81" }, isFixed: false }, tentative, /EADDRNOTAVAIL/],
    ];
    for (const [title, peers, request, facts, reason] of cases) {
      it(`lasts 30 s for ${title}, or until the address is there`, async () => {
        const attempt = (): Promise<string> => choose(peers, { ...fixed, ...request }, facts);
        for (nowMs of [0, 29_999])
          expect(await attempt())
            .to.match(reason)
            .and.include("tries again for 30 s");
        expect(await choose(peers, { ...fixed, ...request })).to.match(/^\S+:81 \S+:82 /);
        nowMs = 30_000;
        const failure = String(await failureOf(attempt()));
        expect(failure)
          .to.match(/^StartError/)
          .and.match(reason)
          .and.not.include("tries again");
      });
    }

    it("is left to the retries of a take-over", async () => {
      expect(String(await failureOf(choose("app-1:81", { ...fixed, isTakeOver: true })))).to.match(/^StartError/);
    });

    it("is not used up by a wait for DNS", async () => {
      expect(await choose("app-1:81", fixed, { resolve: async () => [] })).to.equal("app-1 cannot be resolved");
      nowMs = 60_000;
      expect(await choose("app-1:81", fixed)).to.include("tries again for 30 s");
    });

    it("covers an entry beside one that is in use, but no port that is only in use", async () => {
      expect(await choose("127.0.0.1:7000 [fd00::2]:81", fixed, tentative)).to.match(/EADDRNOTAVAIL.*tries again/);
      expect(String(await failureOf(choose("127.0.0.1:7000", fixed)))).to.match(/StartError.*EADDRINUSE/);
    });
  });
});
