import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { describe, it } from "mocha";
import { listeningAmong } from "../../../../src/cli/io/listening.ts";
import { findLocalPeers } from "../../../../src/cli/io/local-peers.ts";
import { callCli } from "../../../support/cluster/call-cli.ts";
import { skip } from "../../../support/host/platform.ts";

describe("a command's search in BALSA_PEER", () => {
  const defaults = ["127.0.0.1:8091", "127.0.0.1:8092", "127.0.0.1:8093"];
  const names: Record<string, string[]> = { own: ["10.0.0.1"], both: ["10.0.0.1", "10.0.0.2"], unknown: [] };

  /** Searches on a fake machine, where all ports but `closed` are open. */
  async function search(peers: string, closed = defaults) {
    const probed: string[] = [];
    const found = await findLocalPeers({ BALSA_PEER: peers }, defaults, {
      resolve: (host) => Promise.resolve(names[host] ?? [host]),
      ownIps: () => ["10.0.0.1", "fd00::1"],
      listeningAmong(addresses) {
        probed.push(...addresses);
        return Promise.resolve(addresses.filter((address) => !closed.includes(address)));
      },
    });
    return { found, probed };
  }

  it("finds this machine's entries that listen, by address or name", async () => {
    const { found } = await search("10.0.0.1:1,10.0.0.2:1,[fd00::1]:1,http://own:3,own:5", [...defaults, "own:5"]);
    expect(found).to.have.members(["10.0.0.1:1", "[fd00::1]:1", "own:3"]);
  });

  it("contacts no entry that may be another machine's", async () => {
    expect(await search("10.0.0.2:1,both:1,unknown:1")).to.deep.equal({ found: undefined, probed: defaults });
  });

  it("prefers a default endpoint that listens", async () => {
    expect(await search("own:1", defaults.slice(1))).to.deep.equal({ found: undefined, probed: defaults });
  });

  it("ignores an empty or invalid variable", async () => {
    for (const peers of ["", "no port"]) expect(await search(peers)).to.deep.equal({ found: undefined, probed: [] });
  });

  it("uses and prints the entry, but not in recover or beside given endpoints", async function () {
    if ((await listeningAmong(defaults)).length > 0) skip(this, "a default port is in use");
    await using server = createServer((_, response) => response.writeHead(403).end());
    await once(server.listen(0, "127.0.0.1"), "listening");
    let requests = 0;
    server.on("request", () => requests++);
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const env = { BALSA_PEER: address };
    for (const flags of [[], ["--endpoints", ""], ["--endpoints", ","]]) {
      const { code } = await callCli(["recover", "--yes", ...flags], { env });
      expect([code, requests], flags.join(" ")).to.deep.equal([2, 0]);
    }
    expect((await callCli(["get", "a"], { env })).stderr).to.include(`using ${address} from BALSA_PEER`);
    expect(requests).to.be.above(0);
    expect((await callCli(["get", "a", "--endpoints", address], { env })).stderr).not.to.include("BALSA_PEER");
  });
});
