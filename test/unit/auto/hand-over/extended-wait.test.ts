import { expect } from "chai";
import { publishCounters } from "../../../../src/actors/raft/report/publish.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import type { InstanceStatus, Poll } from "../../../../src/auto/decide/types.ts";
import { leaveLimitsOf, stillWaitingPrefix } from "../../../../src/auto/hand-over/ending.ts";
import { awaitsSnapshot } from "../../../../src/auto/hosted-node.ts";
import { type LogEffect, newLeaving, stepLeaving } from "../../../../src/auto/loop/leaving.ts";
import { endsRest, newMember, stepMember } from "../../../../src/cluster/join/member-step.ts";
import { unobserved } from "../../../../src/cluster/join/observation.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";
import { addressesOf, down, hosting, ours, peer } from "../fixtures.ts";

const three = [1, 2, 3];
const member = { role: "voter", healthy: true, leaving: false } as const;
const members = three.map((n) => ({ ...member, id: `n${n}`, ...addressesOf(n) }));
const view = { state: "voter", hasLeader: true, clusterVersion: 8, members } as const;
const node = { name: "app", expect: 3, nodeId: "n1", clusterId: ours, electionTimeoutMs: 1_000 } as const;

type Newcomer = (second: number) => Partial<InstanceStatus>;

const applying: Newcomer = (second) => ({ copy: { appliedIndex: second, awaitsSnapshot: false } });
const installing: Newcomer = () => ({ copy: { appliedIndex: 0, awaitsSnapshot: true } });

/** The voter is never removed. Returns the second at which it gives up, and those of its reminders. */
function waitFor(
  newcomer: Newcomer,
  graceMs: number | undefined,
  restore = false,
): { end: number; reminders: number[] } {
  const limits = leaveLimitsOf(20_000, { graceMs, stopAtMs: 0, restore }, 0);
  const state = newLeaving({ ...node, usesDns: false, polls: [] }, limits);
  const reminders: number[] = [];
  stepLeaving(state, { kind: "offered", isPassedOn: false }, 0);
  for (let second = 0; second < 1_000; second++) {
    const polls = [hosting(2, three), hosting(3, three), hosting(4, three, { state: "joining" }, newcomer(second))];
    const { lines, task } = stepLeaving(state, { kind: "surveyed", polls, view, isRunning: true }, second * 1_000);
    if (lines.some(({ message }) => message.startsWith(stillWaitingPrefix))) reminders.push(second);
    if (task.kind === "cancelRemoval") return { end: second, reminders };
  }
  throw new Error("the voter waits forever");
}

describe("a voter that waits for a newcomer", () => {
  const cases: readonly (readonly [string, Newcomer, number | undefined, boolean, number])[] = [
    ["20 s without grace", applying, undefined, false, 20],
    ["until 5 s before the kill while entries are applied", applying, 60_000, false, 55],
    ["as long while a snapshot is loaded", installing, 60_000, false, 55],
    ["half of the grace period before a final backup", applying, 60_000, true, 30],
    ["half of a short grace period too", applying, 10_000, true, 5],
    ["its 20 s in a short grace period without a final backup", applying, 10_000, false, 20],
    ["20 s after the last progress", (second) => applying(Math.min(second, 15)), 60_000, false, 35],
    ["20 s for a newcomer that is stuck", () => applying(0), 60_000, false, 20],
    ["20 s for a newcomer that shows no progress", () => ({}), 60_000, false, 20],
    ["no time for a newcomer that closes", (second) => ({ ...applying(second), mode: "closing" }), 60_000, false, 0],
  ];
  for (const [title, newcomer, graceMs, restore, end] of cases)
    it(`waits ${title}`, () => expect(waitFor(newcomer, graceMs, restore).end).to.equal(end));

  it("waits while the leader prepares the newcomer's snapshot, but not for a newcomer without a leader", async () => {
    const raft = await SteppedRaft.start({ ...snapshotAt(0), lastIncludedTerm: 0, configuration: emptyConfiguration });
    const counters = new SharedCounters(createCounterMemory());
    const waitedSeconds = (): number => {
      publishCounters(raft.state, counters, 0);
      return waitFor(() => ({ copy: { appliedIndex: 0, awaitsSnapshot: awaitsSnapshot(counters) } }), 60_000).end;
    };
    expect(waitedSeconds()).to.equal(20);
    await raft.receive({ kind: "heartbeatRequest", from: "n2", to: "n1", term: 2, leaderCommit: 0, readRound: 0 });
    expect(waitedSeconds()).to.equal(55);
    for (let tick = 0; tick < 50; tick++) await raft.step({ kind: "tick" });
    expect(waitedSeconds()).to.equal(20);
  });

  it("logs an error with advice if it stops while a newcomer is still copying", () => {
    const lastLineBeside = (newcomer: Poll): LogEffect | undefined => {
      const state = newLeaving({ ...node, usesDns: false, polls: [] }, { waitMsMax: 20_000, extendedMsMax: 20_000 });
      stepLeaving(state, { kind: "offered", isPassedOn: false }, 0);
      const polls = [hosting(2, three), hosting(3, three), newcomer];
      stepLeaving(state, { kind: "surveyed", polls, view, isRunning: true }, 20_000);
      return stepLeaving(state, { kind: "removalEnded", hasLeft: false }, 20_000).lines.at(-1);
    };
    const copying = hosting(4, three, { state: "joining" });
    for (const newcomer of [copying, { ...down(4), last: copying.status }, peer(4), down(4)]) {
      expect(lastLineBeside(newcomer)?.level).to.equal("error");
      expect(lastLineBeside(newcomer)?.message).to.match(/not removed within 20 s.*readiness check.*more CPU/);
    }
    expect(lastLineBeside(hosting(4, three, { state: "joining" }, { mode: "closing" }))?.level).to.equal("info");
  });

  it("repeats its request slowly after a while, and at once when it may have been removed", () => {
    const state = { ...newMember(false), intent: "leave" as const, isAwaited: true };
    const accepted = { kind: "intentSent", intent: "leave", response: "accepted", hadLeader: true } as const;
    const pauses = Array.from({ length: 6 }, () => stepMember(state, accepted));
    expect(pauses).to.eql([100, 100, 100, 100, 1_500, 1_500].map((ms) => ({ kind: "pause", ms })));
    expect(endsRest(state, unobserved)).to.equal(true);
    expect(stepMember(state, { ...accepted, response: "failed" })).to.eql({ kind: "pause", ms: 100 });
  });

  it("logs a reminder every 10 s beyond the usual wait", () => {
    expect(waitFor(applying, 60_000).reminders).to.eql([20, 30, 40, 50]);
  });
});
