import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { type Poller, urgentPolls } from "../../../src/auto/decide/polling.ts";
import type { Poll } from "../../../src/auto/decide/types.ts";
import { emptyRecord } from "../../../src/auto/decide/types.ts";
import { newPollBook, pollsOf, recordResponse, slotDelayMs, startRound } from "../../../src/auto/loop/poll-book.ts";
import { isLineDue, newWaitLog } from "../../../src/auto/loop/wait-log.ts";
import { Polls } from "../../../src/auto/polls.ts";
import { peer as clientAt, down, hosting, processOf } from "./fixtures.ts";

const status = {
  ...emptyRecord("shop", "ab".repeat(16)),
  ...processOf(1),
  expect: 3,
  httpAddr: "a:1",
  raftAddr: "a:2",
  candidates: null,
  wantsSlot: false,
  restores: false,
  node: null,
};

describe("the polls of an instance", () => {
  let servers: Server[];
  let polls: Polls;

  beforeEach(() => {
    servers = [];
    polls = new Polls({ of: () => ({ mode: "off" }) }, () => undefined);
  });

  afterEach(() => {
    polls.close();
    for (const server of servers) server.close();
  });

  async function serve(body: object): Promise<string> {
    const server = createServer((_, response) => {
      response.end(JSON.stringify(body));
    });
    servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  it("never take another server for an instance", async () => {
    const addresses = [await serve(status), await serve({ hello: "world" })];
    await polls.refresh(addresses);
    const [instance, other] = pollsOf(polls.book, addresses);
    expect(instance).to.eql({ address: addresses[0], status });
    expect(other).to.have.property("failure").that.includes("is no instance of auto");
  });

  it("count an instance that is too old as a failure, and keep its record", async () => {
    const addresses = [await serve({ ...status, clusterVersionMax: 15 })];
    await polls.refresh(addresses);
    const outdated = emptyRecord(status.name, status.id);
    expect(pollsOf(polls.book, addresses)).to.eql([
      { address: addresses[0], failure: "runs a Balsa that is too old", outdated },
    ]);
  });

  it("carry a mark only if they are quiet", async () => {
    const addresses = [await serve(status)];
    const marks: unknown[] = [];
    servers[0]?.on("request", ({ headers }) => marks.push(headers["balsa-quiet"]));
    polls.request(startRound(polls.book, addresses), true);
    await polls.refresh(addresses);
    await polls.refresh(addresses);
    expect(marks).to.eql(["1", undefined]);
  });

  it("leave a free slot longer to a peer that wanted it and fell silent", async () => {
    const addresses = [await serve({ ...status, wantsSlot: true })];
    const unpolledMs = slotDelayMs(pollsOf(polls.book, addresses));
    await polls.refresh(addresses);
    expect(slotDelayMs(pollsOf(polls.book, addresses))).to.equal(0);
    servers[0]?.close().closeAllConnections();
    await polls.refresh(addresses);
    expect(slotDelayMs(pollsOf(polls.book, addresses))).to.be.above(unpolledMs);
    expect(unpolledMs).to.be.above(0);
  });

  it("reach each peer once, and then those that are not urgent in rotation", () => {
    const book = newPollBook();
    const rounds = Array.from({ length: 5 }, () => {
      const due = startRound(book, ["a", "b", "c"], ({ address }) => address === "a");
      for (const address of due) recordResponse(book, { address, failure: "refuses the connection" });
      return due.join("");
    });
    expect(rounds).to.eql(["abc", "ac", "ab", "ac", "ab"]);
  });
});

describe("the log of a waiting instance", () => {
  it("skips short states, and repeats a lasting one every 10 s", () => {
    const lines: string[] = [];
    const log = newWaitLog();
    const update = (text: string | null, nowMs: number): unknown => isLineDue(log, text, nowMs) && lines.push(text);
    update("short", 0);
    for (let nowMs = 100; nowMs <= 15_000; nowMs += 100) update("lasting", nowMs);
    update(null, 30_000);
    expect(lines).to.eql(["lasting", "lasting"]);
  });
});

describe("the peers that each round polls", () => {
  const voting = [1, 2, 3, 4, 5];
  const voters = voting.map((n) => hosting(n, voting));
  const standby = hosting(6, voting, { state: "standby" });
  const resting = { hasNode: false, needsSlot: false };

  function urgent(polls: readonly Poll[], poller: Poller = resting): string {
    const addresses = polls.filter(urgentPolls(polls, poller)).map(({ address }) => address);
    return addresses.map((address) => /\d+/.exec(address)).join("");
  }

  it("are only the voters while all five stay", () => {
    expect(urgent([...voters, standby, clientAt(7)])).to.equal("12345");
  });

  it("include a standby that copies, and an address that has never responded", () => {
    expect(urgent([...voters, hosting(6, voting, { state: "standby", isCaughtUp: false }), down(7)])).to.equal(
      "1234567",
    );
  });

  it("include the standbys once a voter is silent or closing", () => {
    const others = [...voters.slice(1), standby, clientAt(7)];
    expect(urgent([down(1), ...others])).to.equal("123456");
    expect(urgent([hosting(1, voting, {}, { mode: "closing" }), ...others])).to.equal("123456");
  });

  it("are all for an instance that needs a slot, or sees no leader", () => {
    expect(urgent([...voters, standby, clientAt(7)], { hasNode: false, needsSlot: true })).to.equal("1234567");
    expect(urgent([hosting(1, voting, { hasLeader: false }), clientAt(7)])).to.equal("17");
  });
});
