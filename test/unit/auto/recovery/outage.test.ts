import { expect } from "chai";
import { initialBackups } from "../../../../src/auto/backups/state.ts";
import type { InstanceStatus } from "../../../../src/auto/decide/types.ts";
import type { LoopInput } from "../../../../src/auto/loop/effects.ts";
import { newList } from "../../../../src/auto/loop/list.ts";
import { newNode } from "../../../../src/auto/loop/node.ts";
import { newPollBook, recordResponse } from "../../../../src/auto/loop/poll-book.ts";
import { type LoopState, newLoop } from "../../../../src/auto/loop/state.ts";
import { stepLoop } from "../../../../src/auto/loop/step.ts";
import { situationOf } from "../../../../src/auto/loop/views.ts";
import { policyOf } from "../../../../src/auto/setup/policy.ts";
import { backup, by, clusterOf, from, marker, originMarker, ran } from "../backups/files.ts";
import { at, candidate, ours, peer, processOf, recordOf, settled } from "../fixtures.ts";

const stage = { ...settled, clusterId: clusterOf(1), arrival: "withLeader" } as const;
const complete = [...ran(1, null), backup(1, 5, by("n1")), backup(1, 5, by("n2"))];
const timing = { tickMs: 100, electionTimeoutMs: 1_000 };
const config = {
  ...timing,
  cluster: at(1, []).options,
  root: "/",
  hasEtcdPort: false,
  nodeObstacle: null,
  isTakeOver: false,
};
const place = { ...policyOf({ name: "app", isAlone: false }), name: "app", location: "/backups", commandTarget: null };
const plan = { ...place, everyMs: 60_000, hasInterval: true, keep: 1, recentBytes: 0, restore: true };

interface Outcome {
  readonly kind: "error" | "givenUp" | "waiting";
  readonly atMs: number;
  readonly message: string;
  /** What was logged before. */
  readonly lines: readonly string[];
}

function runningLoop(): LoopState {
  const list = newList(
    "fixed",
    [1, 2, 3].map((n) => peer(n).address),
    0,
  );
  const start = { config, list, polls: newPollBook(), backups: initialBackups(plan), process: processOf(1) };
  const state = newLoop({ ...start, record: recordOf(1, stage) }, 0);
  state.phase = "running";
  state.server = "open";
  return state;
}

/** Runs a late newcomer without a node for two minutes, until its first error, or until it gives up its cluster. */
function outcomeOf(names: readonly string[], third: Partial<InstanceStatus> = {}, isFetchSlow = false): Outcome {
  const state = runningLoop();
  const lines: string[] = [];
  const inputs: LoopInput[] = [];
  for (let atMs = 0; atMs < 120_000; atMs += 250) {
    const context = { nowMs: atMs, wallMs: atMs, unusedId: ours, progress: null };
    for (const effect of stepLoop(state, inputs.shift() ?? { kind: "tick" }, context)) {
      if (effect.kind === "log" && effect.level === "error")
        return { kind: "error", atMs, message: effect.message, lines };
      if (effect.kind === "log") lines.push(effect.message);
      if (effect.kind !== "backups") continue;
      if (effect.effect.kind === "list")
        inputs.push({
          kind: "backups",
          input: { kind: "listed", listing: { names, otherSeries: [], older: [], ownOlder: [] } },
        });
      if (effect.effect.kind === "fetch" && !isFetchSlow)
        inputs.push({ kind: "backups", input: { kind: "fetched", name: effect.effect.name, failure: null } });
    }
    if (state.task?.kind === "writeRecord" && state.task.record.replacing === stage.clusterId)
      return { kind: "givenUp", atMs, message: "", lines };
    const shown = {
      stage,
      restores: true,
      outage: { found: true, destination: state.recovery.outage?.destination ?? null },
    };
    for (const n of [1, 2, 3]) recordResponse(state.polls, peer(n, { ...shown, ...(n === 3 && third) }));
  }
  return { kind: "waiting", atMs: 120_000, message: lines.at(-1) ?? "", lines };
}

describe("the time without a leader", () => {
  function leaderlessMsAfter(state: LoopState, input: LoopInput, nowMs: number): number {
    const context = { nowMs, wallMs: nowMs, unusedId: ours, progress: null };
    stepLoop(state, input, context);
    return situationOf(state, context).leaderlessMs;
  }

  it("excludes a long restore", () => {
    const founding = { clusterId: stage.clusterId, voters: [] };
    const task = { kind: "prepareFounding", founding, identity: { nodeId: "n1" }, isRestored: true };
    expect(leaderlessMsAfter(runningLoop(), { kind: "finished", task } as unknown as LoopInput, 90_000)).to.equal(0);
  });

  it("excludes a node's slow first start, and continues through its restarts", () => {
    const state = runningLoop();
    state.node = newNode({ nodeId: "n1", clusterId: stage.clusterId });
    expect(leaderlessMsAfter(state, { kind: "nodeStarted" }, 90_000)).to.equal(0);
    expect(leaderlessMsAfter(state, { kind: "nodeStopped", failure: null }, 100_000)).to.equal(10_000);
    expect(leaderlessMsAfter(state, { kind: "nodeStarted" }, 160_000)).to.equal(70_000);
  });
});

describe("a late newcomer without a leader", () => {
  it("gives up its cluster after 30 s if all conditions hold", () => {
    const { kind, atMs } = outcomeOf(complete);
    expect(kind).to.equal("givenUp");
    expect(atMs).to.be.within(30_000, 35_000);
  });

  it("says that a recovery is due, unless the fleet rules it out", () => {
    expect(outcomeOf(complete).lines.join()).to.include("an automatic recovery is due");
    expect(outcomeOf(complete, { restores: false }).lines.join()).not.to.include("automatic recovery");
  });

  it("logs no error and advises no command during a long download", () => {
    const { kind, message, lines } = outcomeOf(complete, {}, true);
    expect(kind).to.equal("waiting");
    expect(message).to.match(/An automatic recovery is in progress: .* is still being fetched/);
    expect(lines.join()).not.to.include("balsa recover");
  });

  it("does not report the claim of a recovering peer as a later cluster", () => {
    const logEnd = { nodeId: "n3", term: 1, index: 1, voters: [] };
    const stop = { attempts: [{ ...candidate(3), isAutomatic: true }], logEnd };
    const { message, lines } = outcomeOf([...complete, originMarker(2, from(1, 5))], { stage: { ...stage, stop } });
    expect(message).to.include("An automatic recovery is in progress: app-3:8091 leads it");
    expect(lines.join()).not.to.include("balsa recover");
  });

  const cases: [string, readonly string[], Partial<InstanceStatus>?][] = [
    ["app-3:8091 lacks backups.restore", complete, { restores: false }],
    ["app-3:8091 does not show the same destination", complete, { outage: { found: true, destination: "other" } }],
    ["no majority of the last voters", complete.slice(0, -1)],
    ["is being founded", [...complete, originMarker(2, from(1, 5))]],
    ["has run or was chosen", [...complete, originMarker(2, from(1, 5)), marker("started", 2)]],
  ];
  for (const [condition, names, third] of cases) {
    it(`logs an error after a minute that says "${condition}"`, () => {
      const { message, atMs } = outcomeOf(names, third);
      expect(message)
        .to.include("An automatic recovery is held up")
        .and.include(condition)
        .and.include("balsa recover");
      expect(atMs).to.be.within(60_000, 61_000);
    });
  }
});
