import { expect } from "chai";
import { publishCounters } from "../../../../src/actors/raft/report/publish.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import type { Poll } from "../../../../src/auto/decide/types.ts";
import { stillWaitingPrefix } from "../../../../src/auto/hand-over/ending.ts";
import { awaitsSnapshot } from "../../../../src/auto/hosted-node.ts";
import { type LogEffect, newLeaving, stepLeaving } from "../../../../src/auto/loop/leaving.ts";
import { newPollBook, pollsOf, recordSilence } from "../../../../src/auto/loop/poll-book.ts";
import { endsRest, newMember, stepMember } from "../../../../src/cluster/join/member-step.ts";
import { unobserved } from "../../../../src/cluster/join/observation.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";
import { addressesOf, down, hosting, ours, peer } from "../fixtures.ts";
import { deadlinesAfter } from "./timeline.ts";

const three = [1, 2, 3];
const member = { role: "voter", healthy: true, leaving: false } as const;
const members = three.map((n) => ({ ...member, id: `n${n}`, ...addressesOf(n) }));
const view = { state: "voter", hasLeader: true, clusterVersion: 8, members } as const;
const node = { name: "app", expect: 3, nodeId: "n1", clusterId: ours, electionTimeoutMs: 1_000 } as const;

/** The polls of the other instances. The stop comes at second -1. */
type Others = (second: number) => readonly Poll[];

const joining = hosting(4, three, { state: "joining" });
const beside = (...polls: readonly Poll[]): readonly Poll[] => [hosting(2, three), hosting(3, three), ...polls];
const closing = [2, 3].map((n) => hosting(n, three, {}, { mode: "closing", readyAtMs: 1 }));
const copying: Others = () => beside(joining);
const crashed: Others = () => beside({ ...down(4), last: joining.status });

const paused: Others = () => {
  const book = { ...newPollBook([joining]), addresses: [joining.address] };
  recordSilence(book, joining.address);
  return beside(...pollsOf(book, book.addresses));
};

/** The voter is never removed. Returns the second at which it gives up, those of its reminders, and its log. */
function waitFor(
  others: Others,
  graceMs: number | undefined,
  restore = false,
): { end: number; reminders: number[]; log: string } {
  const limits = deadlinesAfter(0, { graceMs, restore }).leave;
  const state = newLeaving({ ...node, usesDns: false, polls: others(-1) }, limits);
  const reminders: number[] = [];
  const logged: LogEffect[] = [];
  stepLeaving(state, { kind: "offered", isPassedOn: false }, 0);
  for (let second = 0; second < 1_000; second++) {
    const polls = others(second);
    const { lines, task } = stepLeaving(state, { kind: "surveyed", polls, view, isRunning: true }, second * 1_000);
    logged.push(...lines);
    if (lines.some(({ message }) => message.startsWith(stillWaitingPrefix))) reminders.push(second);
    if (task.kind !== "cancelRemoval") continue;
    logged.push(...stepLeaving(state, { kind: "removalEnded", hasLeft: false }, second * 1_000).lines);
    return { end: second, reminders, log: logged.map(({ message }) => message).join("\n") };
  }
  throw new Error("the voter waits forever");
}

describe("a voter that waits for a newcomer", () => {
  const client = peer(4, { readyAtMs: 1 });
  const afterClient: Others = () => [...closing, { ...down(4), last: client.status }];
  const withClient: Others = (second) => (second < 0 ? beside(client) : afterClient(second));
  const cases: readonly (readonly [string, Others, number | undefined, boolean, number])[] = [
    ["20 s without grace", copying, undefined, false, 20],
    ["until 5 s before the kill, although the copy shows no progress", copying, 60_000, false, 55],
    ["as long for one that is only listed", () => [...closing, down(4)], 60_000, false, 55],
    ["as long at an address that was free before the stop", afterClient, 60_000, false, 55],
    ["as long for one that is paused", paused, 60_000, false, 55],
    ["no time for one that is paused without grace", paused, undefined, false, 0],
    ["half of the grace period before a final backup", copying, 60_000, true, 30],
    ["half of a short grace period too", paused, 10_000, true, 5],
    ["its 20 s in a short grace period without a final backup", copying, 10_000, false, 20],
    ["until it is no longer listed", (second) => (second < 35 ? beside(down(4)) : beside()), 60_000, false, 35],
    ["no time for one that closes", () => beside(peer(4, { mode: "closing" })), 60_000, false, 0],
    ["no time for one that has crashed", crashed, 60_000, false, 0],
    ["no time if all instances stop", () => closing, 60_000, false, 0],
    ["only 20 s if all stop, and a plain client ends unnoticed", withClient, 60_000, false, 20],
  ];
  for (const [title, others, graceMs, restore, end] of cases)
    it(`waits ${title}`, () => expect(waitFor(others, graceMs, restore).end).to.equal(end));

  it("waits within the same limits for a stopping peer's jobs that need its vote", () => {
    const draining = (n: number) => hosting(n, three, {}, { mode: "closing", readyAtMs: 1, isDraining: true });
    const all = [draining(2), draining(3)];
    const { end, log } = waitFor((second) => (second < 25 ? all : closing), 60_000, true);
    expect(end).to.equal(25);
    expect(log).to.match(/^waiting up to 30 s for the jobs of another.*still waits for the jobs/s);
    expect([waitFor(() => all, 60_000, true).end, waitFor(() => all, undefined).end]).to.eql([30, 0]);
    expect(waitFor(() => beside(peer(4, { mode: "closing", isDraining: true })), 60_000).end).to.equal(0);
  });

  it("logs its real limit, and advises a longer grace period only after it has reached that limit", () => {
    expect(waitFor(copying, 60_000).log).to.match(/^waiting up to 55 s.*within 55 s.*longer grace period/s);
    expect(waitFor(crashed, 60_000).log).to.include("readiness check").and.not.include("grace");
  });

  it("can read that the newcomer awaits a snapshot, while that newcomer has a leader", async () => {
    const raft = await SteppedRaft.start({ ...snapshotAt(0), lastIncludedTerm: 0, configuration: emptyConfiguration });
    const counters = new SharedCounters(createCounterMemory());
    const isAwaiting = (): boolean => {
      publishCounters(raft.state, counters);
      return awaitsSnapshot(counters);
    };
    expect(isAwaiting()).to.equal(false);
    await raft.receive({ kind: "heartbeatRequest", from: "n2", to: "n1", term: 2, leaderCommit: 0, readRound: 0 });
    expect(isAwaiting()).to.equal(true);
    for (let tick = 0; tick < 50; tick++) await raft.step({ kind: "tick" });
    expect(isAwaiting()).to.equal(false);
  });

  it("logs an error with advice if it stops while a newcomer is still copying", () => {
    const lastLineBeside = (newcomer: Poll): LogEffect | undefined => {
      const state = newLeaving({ ...node, usesDns: false, polls: [] }, { waitMsMax: 20_000, extendedMsMax: 20_000 });
      stepLeaving(state, { kind: "offered", isPassedOn: false }, 0);
      const polls = [hosting(2, three), hosting(3, three), newcomer];
      stepLeaving(state, { kind: "surveyed", polls, view, isRunning: true }, 20_000);
      return stepLeaving(state, { kind: "removalEnded", hasLeft: false }, 20_000).lines.at(-1);
    };
    for (const newcomer of [joining, { ...down(4), last: joining.status }, peer(4), down(4)]) {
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
    expect(waitFor(copying, 60_000).reminders).to.eql([20, 30, 40, 50]);
  });
});
