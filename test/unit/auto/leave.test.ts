import { expect } from "chai";
import type { DepartingNode } from "../../../src/auto/decide/departure.ts";
import type { Poll } from "../../../src/auto/decide/types.ts";
import { leave } from "../../../src/auto/hand-over/leave.ts";
import { newPollBook, startRound, surveyedPolls } from "../../../src/auto/loop/poll-book.ts";
import { loggerOf } from "../../../src/base/logger.ts";
import { type Observation, unobserved } from "../../../src/cluster/join/observation.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { addressesOf, down, hosting, ours, outdated, peer } from "./fixtures.ts";

const three = [1, 2, 3];
const staying = (n: number): Poll => hosting(n, three);
const closing = (n: number): Poll => hosting(n, three, {}, { mode: "closing" });
const stopped = (n: number): Poll => ({ ...down(n), last: hosting(n, three).status });
const silentClient = { address: down(4).address, failure: "refuses the connection", last: peer(4).status };
const book = newPollBook([silentClient]);
const requested = startRound(book, [silentClient.address]);
const pendingClient = surveyedPolls(book, requested, peer(1).status)[0] ?? expect.fail();
const joiner = hosting(4, three, { state: "joining" });
const besideStaying = (poll: Poll): Poll[] => [staying(2), staying(3), poll];
const besideClosing = (poll: Poll): Poll[] => [closing(2), closing(3), poll];

interface Case extends Partial<DepartingNode> {
  readonly voters?: number;
  readonly hasLeader?: boolean;
  readonly hasSibling?: boolean;
  /** How long the backup before an offer takes. The sibling then stops, unless `hasSibling` is set. */
  readonly backupMs?: number;
  readonly waitMsMax?: number;
  /** The polls after the request to stop. Default: those before it. */
  readonly later?: readonly Poll[];
  /** The polls of the first survey. Default: `later`. */
  readonly first?: readonly Poll[];
}

describe("a closing voter", () => {
  const useFakeClock = fakeClocks();

  /** Instance 1 closes, and the leader never removes it. Returns its last log line, and after how many seconds. */
  async function stayOf(
    polls: readonly Poll[],
    {
      voters = 3,
      hasLeader = true,
      hasSibling = false,
      backupMs,
      later = polls,
      first = later,
      waitMsMax = 20_000,
      ...changes
    }: Case = {},
  ): Promise<{ line: string; level: string; seconds: number; wasMarked: boolean; backups: string[] }> {
    const clock = useFakeClock();
    const surveys = [first];
    const member = { role: "voter", healthy: true, leaving: false, standby: false, holdsSlot: true } as const;
    const members = Array.from({ length: voters }, (_, at) => ({
      ...member,
      id: `n${at + 1}`,
      ...addressesOf(at + 1),
    }));
    const observation: Observation = { ...unobserved, state: "voter", hasLeader, clusterVersion: 15, members };
    const result = { line: "", level: "", seconds: -1, wasMarked: false, backups: [] as string[] };
    const elapsedS = (): number => Math.round((performance.now() - startMs) / 1_000);
    const startMs = performance.now();
    const departing = { name: "app", expect: 3, nodeId: "n1", clusterId: ours, electionTimeoutMs: 1_000 } as const;
    const node = {
      observation,
      isRunning: true,
      observe: async () => undefined,
      leave: (signal: AbortSignal) => {
        result.wasMarked = true;
        return new Promise<boolean>((resolve) => signal.addEventListener("abort", () => resolve(false)));
      },
    };
    void leave(
      { ...departing, usesDns: false, polls, ...changes },
      {
        node,
        siblings: { passOn: async () => hasSibling, hasLiveOffer: async () => backupMs !== undefined },
        saveBeforePassingOn: async (msMax) => {
          result.backups.push(`awaited for up to ${msMax} ms`);
          await new Promise((resolve) => setTimeout(resolve, backupMs));
        },
        limits: { waitMsMax, extendedMsMax: waitMsMax },
        saveBackup: async (signal) => {
          result.backups.push(`started at ${elapsedS()} s`);
          signal.addEventListener("abort", () => result.backups.push(`aborted at ${elapsedS()} s`));
        },
        poll: async () => surveys.shift() ?? later,
        log: loggerOf(({ level, message: line }) => Object.assign(result, { level, line })),
      },
    ).then(() => {
      result.seconds = elapsedS();
    });
    while (result.seconds < 0) {
      clock.tick(100);
      await new Promise(setImmediate);
    }
    return result;
  }

  const waits: readonly (readonly [title: string, seconds: number, polls: readonly Poll[], options?: Case])[] = [
    ["stays at once if expect needs it, and only voters are listed", 0, [staying(2), staying(3)]],
    ["does not wait for an instance of another name", 0, [staying(2), staying(3), peer(4, { name: "blog" })]],
    ["does not wait for a client that is closing", 0, [staying(2), staying(3), peer(4, { mode: "closing" })]],
    ["does not wait for a release that cannot join", 0, [staying(2), staying(3), outdated(4)]],
    ["waits for a listed address that has not responded yet", 20, [staying(2), staying(3), down(4)]],
    [
      "waits for a successor that falls silent while its node starts",
      20,
      [staying(2), staying(3), peer(4)],
      { later: [staying(2), staying(3), { ...down(4), last: peer(4).status }] },
    ],
    [
      "waits for a successor that was silent before the stop, responds, and starts its node",
      20,
      besideStaying(silentClient),
      { first: besideStaying(peer(4)) },
    ],
    [
      "waits for a successor that falls silent while it joins",
      20,
      besideStaying(joiner),
      { first: besideStaying(joiner), later: besideStaying({ ...silentClient, last: joiner.status }) },
    ],
    [
      "waits for a successor whose first response is late",
      20,
      besideStaying(silentClient),
      { first: besideStaying(pendingClient), later: besideStaying(peer(4)) },
    ],
    ["gives up on a late response after two seconds", 2, besideStaying(pendingClient)],
    ["does not wait for a client that has stopped before it", 0, besideStaying(silentClient)],
    [
      "does not wait for a late response if all instances stop",
      0,
      besideStaying(joiner),
      { later: besideClosing({ ...pendingClient, last: joiner.status }) },
    ],
    ["does not wait for a former instance while a majority stays", 0, [staying(2), staying(3), stopped(4)]],
    ["waits for a former instance's address if no majority stays", 20, [stopped(2), staying(3), stopped(4)]],
    ["does not wait for a stopped voter of a fixed list", 0, [stopped(2), staying(3)]],
    ["waits for a stopped voter that DNS still lists", 20, [stopped(2), staying(3)], { usesDns: true }],
    [
      "does not wait for instances that stop together with it",
      0,
      [2, 3, 4].map(staying),
      { usesDns: true, later: [stopped(2), closing(3), stopped(4)] },
    ],
    ["gives up after four election timeouts without a leader", 4, [], { voters: 5, hasLeader: false }],
    ["keeps waiting while a peer has a leader", 20, [staying(2)], { voters: 5, hasLeader: false }],
    [
      "keeps waiting while a majority holds an election",
      20,
      [2, 3].map((n) => hosting(n, three, { hasLeader: false })),
      { voters: 5, hasLeader: false },
    ],
    ["hands nothing over if a sibling takes the directory", 0, [peer(4)], { voters: 5, hasSibling: true }],
  ];
  for (const [title, seconds, polls, options] of waits) {
    it(title, async () => {
      const wasMarked = seconds === 20;
      expect(await stayOf(polls, options)).to.include({ seconds, wasMarked });
    });
  }

  it("stops waiting for a successor that stops together with all others", async () => {
    const first = besideStaying(joiner);
    const later = besideClosing({ ...silentClient, last: joiner.status });
    expect(await stayOf(first, { first, later }), "at the second survey").to.include({ seconds: 1 });
  });

  it("starts a backup as soon as it waits for a successor, and waits only for the time that it is given", async () => {
    const { seconds, backups } = await stayOf([staying(2), staying(3), down(4)], { waitMsMax: 5_000 });
    expect([seconds, backups]).to.eql([5, ["started at 0 s", "aborted at 5 s"]]);
  });

  it("starts that backup after a second if it needs no successor", async () => {
    expect((await stayOf([staying(2)], { voters: 5 })).backups).to.eql(["started at 1 s", "aborted at 20 s"]);
  });

  it("awaits a backup before a sibling takes over", async () => {
    const { seconds, backups } = await stayOf([], { hasSibling: true, backupMs: 3_000 });
    expect([seconds, backups]).to.eql([3, ["awaited for up to 20000 ms"]]);
  });

  it("counts that backup towards its wait, if the sibling has stopped meanwhile", async () => {
    expect(await stayOf([staying(2), staying(3), down(4)], { backupMs: 15_000 })).to.include({ seconds: 20 });
  });

  it("starts no such backup if it does not wait", async () => {
    expect((await stayOf([staying(2), staying(3)])).backups).to.eql([]);
  });

  it("logs an error if it leaves others without a majority", async () => {
    const { level, line } = await stayOf([stopped(2), staying(3)]);
    expect(level).to.equal("error");
    expect(line).to.include("Unless all instances are stopping, start it again on its").and.not.include("recover");
  });

  it("logs no error if a majority stays", async () => {
    expect(await stayOf([staying(2), staying(3)])).to.include({ level: "info" });
  });

  it("logs no error if all instances stop", async () => {
    expect(await stayOf([stopped(2), closing(3)])).to.include({ level: "info" });
  });
});
