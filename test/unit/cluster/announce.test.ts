import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { loggerOf } from "../../../src/base/logger.ts";
import { announce } from "../../../src/cluster/join/announce.ts";
import type { NodeCalls } from "../../../src/cluster/join/node-calls.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { untilTrue } from "../../support/until.ts";

describe("a node that has moved", () => {
  const useClock = fakeClocks();
  let clock: ReturnType<typeof useClock>;

  beforeEach(() => {
    clock = useClock();
  });

  /** The first line that it logs while every change of its addresses fails. */
  async function adviceOf(
    leader: object | null,
    peerUrls: readonly string[],
    other?: object,
    ownResponse = { status: 503, body: {} },
  ): Promise<string> {
    const members = [
      { id: "n1", httpAddr: "old:1", raftAddr: "old:2" },
      { id: "n2", httpAddr: "n2:1", raftAddr: "new:2" },
    ];
    const request = async (method: string, node: string) => {
      if (method === "GET") return { status: 200, body: { members, leader, ...(node === "n2:1" ? other : null) } };
      return node === "n2:1" ? { status: 503, body: {} } : ownResponse;
    };
    const stop = new AbortController();
    const lines: string[] = [];
    const done = announce(
      { id: "n1", httpAddr: "new:1", raftAddr: "new:2", incarnation: "i" },
      {
        clusterId: "c",
        calls: { request, tryGet: (node: string) => request("GET", node) } as unknown as NodeCalls,
        own: "new:1",
        peerUrls,
        expectPeers: async () => undefined,
        signal: stop.signal,
        log: loggerOf(({ message }) => void lines.push(message)),
      },
    );
    await untilTrue("the advice is logged", () => {
      clock.tick(5_000);
      return lines.length > 0;
    });
    stop.abort();
    await done;
    return lines[0] ?? "";
  }

  it("names --peer while there is no leader, and no command that needs one", async () => {
    expect(await adviceOf(null, []))
      .to.include("restart each node with --peer http://")
      .and.not.include("member update");
  });

  it("names the peers that it was given", async () => {
    expect(await adviceOf(null, ["http://n2:1"])).to.match(/--peer names .*http:\/\/n2:1/);
  });

  it("names balsa member update if there is a leader", async () => {
    expect(await adviceOf({ id: "n2" }, [])).to.include("Run: balsa member update n1 --http new:1 --raft new:2");
  });

  it("keeps trying while another change is pending, but not after a permanent rejection", async () => {
    const adviceAfter = (code: string) => adviceOf({ id: "n2" }, [], {}, { status: 409, body: { code } });
    expect(await adviceAfter("CONFIG_CHANGE_PENDING")).to.include("could not tell the cluster");
    expect(await adviceAfter("MEMBER_EXISTS")).to.include("the cluster rejects");
  });

  it("keeps trying after a proxy's 404, but not after a node's", async () => {
    const adviceAfter = (body: object) => adviceOf({ id: "n2" }, [], {}, { status: 404, body });
    expect(await adviceAfter({})).to.include("could not tell the cluster");
    expect(await adviceAfter({ code: "MEMBER_NOT_FOUND", outcome: "not-applied" })).to.include("the cluster rejects");
  });

  it("does not announce an address that a running member advertises, but one that the member has left", async () => {
    const n2 = { clusterId: "c", id: "n2", httpAddr: "n2:1" };
    expect(await adviceOf(n2, [], { ...n2, raftAddr: "new:2" })).to.include("new:2 is the address of n2, which runs");
    expect(await adviceOf(n2, [], { ...n2, raftAddr: "old:2" })).to.include("could not tell the cluster");
  });
});
