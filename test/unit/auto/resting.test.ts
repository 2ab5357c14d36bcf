import { expect } from "chai";
import { initialBackups } from "../../../src/auto/backups/state.ts";
import type { LoopEffect, LoopInput } from "../../../src/auto/loop/effects.ts";
import { type ListState, newList, recordRead } from "../../../src/auto/loop/list.ts";
import { newNode } from "../../../src/auto/loop/node.ts";
import { newPollBook, recordResponse } from "../../../src/auto/loop/poll-book.ts";
import { isQuiet, observationPauseMsOf, restingAfterMs } from "../../../src/auto/loop/resting.ts";
import { type LoopState, newLoop } from "../../../src/auto/loop/state.ts";
import { stepLoop } from "../../../src/auto/loop/step.ts";
import { policyOf } from "../../../src/auto/setup/policy.ts";
import { endsRest, newMember, stepMember } from "../../../src/cluster/join/member-step.ts";
import { type Observation, unobserved } from "../../../src/cluster/join/observation.ts";
import { at, down, hosting, member, ours, peer, processOf, recordOf, settled } from "./fixtures.ts";

const ready: Observation = { ...unobserved, state: "voter", hasLeader: true, isCaughtUp: true, clusterVersion: 9 };
const logEnd = { term: 1, index: 1 };

/** The loop of a ready voter among three, whose requests complete at once. */
class Loop {
  readonly state: LoopState;
  nowMs = 0;
  readonly #polls = [1, 2, 3].map((n) => hosting(n, [1, 2, 3]));
  #effects: LoopEffect[] = [];

  constructor(source: ListState["source"] = "fixed") {
    const timing = { tickMs: 100, electionTimeoutMs: 1_000 };
    const config = {
      ...timing,
      cluster: at(1, []).options,
      root: "/",
      hasEtcdPort: false,
      nodeObstacle: null,
      isTakeOver: false,
    };
    const list = newList(
      source,
      this.#polls.map(({ address }) => address),
      0,
    );
    const start = { list, polls: newPollBook(), backups: null, record: recordOf(1, member), process: processOf(1) };
    this.state = newLoop({ ...start, config }, 0);
    this.state.phase = "running";
    this.state.isNewcomer = false;
    this.state.node = { ...newNode({ nodeId: "n1", clusterId: ours }), isRunning: true, observation: ready };
    this.pass(3 * restingAfterMs);
  }

  /** Returns the effects since the last call. */
  pass(ms: number): LoopEffect[] {
    const endMs = this.nowMs + ms;
    while (this.state.dueAtMs <= endMs) {
      this.nowMs = Math.max(this.nowMs, this.state.dueAtMs);
      this.step({ kind: "tick" });
    }
    this.nowMs = endMs;
    return this.#effects.splice(0);
  }

  step(input: LoopInput): void {
    const { state, nowMs } = this;
    const effects = stepLoop(state, input, { nowMs, wallMs: nowMs, unusedId: ours, progress: null });
    this.#effects.push(...effects);
    for (const effect of effects) {
      if (effect.kind === "task" && effect.task.kind === "announce") this.step({ kind: "finished", task: effect.task });
      if (effect.kind === "readList") {
        recordRead(state.list, { addresses: state.list.addresses }, nowMs);
        this.step({ kind: "listRead" });
      }
      if (effect.kind !== "poll") continue;
      for (const poll of this.#polls) if (recordResponse(state.polls, poll)) this.step({ kind: "pollChanged" });
    }
  }
}

const countOf = (effects: readonly LoopEffect[], kind: LoopEffect["kind"]): number =>
  effects.filter((effect) => effect.kind === kind).length;
const marksOf = (effects: readonly LoopEffect[]): boolean[] =>
  effects.flatMap((effect) => (effect.kind === "poll" ? [effect.isQuiet] : []));

describe("a resting instance", () => {
  it("polls every five seconds without waking its peers, and observes its node once a minute", () => {
    const loop = new Loop();
    expect(marksOf(loop.pass(60_000))).to.eql(Array(12).fill(true));
    expect(observationPauseMsOf(loop.state, loop.nowMs)).to.equal(60_000);
  });

  it("reads a list that can change every second", () => {
    const effects = new Loop("dns").pass(60_000);
    expect([countOf(effects, "readList"), countOf(effects, "poll")]).to.eql([60, 12]);
  });

  it("observes and polls at once when it is woken, wakes no peer in turn, and rests again", () => {
    const loop = new Loop();
    loop.step({ kind: "woken" });
    const effects = loop.pass(0);
    expect(countOf(effects, "observe")).to.equal(1);
    expect(marksOf(effects)).to.eql([true]);
    expect(observationPauseMsOf(loop.state, loop.nowMs)).to.equal(500);
    expect(marksOf(loop.pass(5_000))).to.eql(Array(10).fill(true));
    loop.pass(restingAfterMs);
    expect(loop.state.isResting).to.equal(true);
  });

  const changes: Readonly<Record<string, LoopInput>> = {
    "a changed poll": { kind: "pollChanged" },
    "a changed observation": { kind: "nodeObserved", observation: { ...ready, freeSlots: 1 }, logEnd },
    "a signal": { kind: "markClosing" },
    "a changed list": { kind: "listRead" },
  };
  for (const [name, input] of Object.entries(changes)) {
    it(`wakes its peers at once after ${name}`, () => {
      const loop = new Loop("dns");
      if (input.kind === "listRead")
        recordRead(loop.state.list, { addresses: ["app-1:8091", "app-2:8091"] }, loop.nowMs);
      loop.step(input);
      expect(marksOf(loop.pass(0))).to.eql([false]);
    });
  }

  const lasting: Readonly<Record<string, LoopInput>> = {
    "without a leader": { kind: "nodeObserved", observation: { ...ready, hasLeader: false }, logEnd },
    "while its state is old": { kind: "nodeObserved", observation: { ...ready, isCaughtUp: false }, logEnd },
    "while it closes": { kind: "markClosing" },
  };
  for (const [name, input] of Object.entries(lasting)) {
    it(`does not rest again ${name}`, () => {
      const loop = new Loop();
      loop.step(input);
      loop.pass(60_000);
      expect(marksOf(loop.pass(1_000))).to.eql([false, false]);
    });
  }

  it("is not quiet without a node, or while a backup is due or being saved", () => {
    const { state, nowMs } = new Loop();
    expect(isQuiet({ ...state, node: null }, nowMs)).to.equal(false);
    const plan = { everyMs: 60_000, hasInterval: true, keep: 1, recentBytes: 0, restore: false };
    const place = { ...policyOf({ name: "app", isAlone: false }), name: "app", location: "", commandTarget: null };
    const backups = initialBackups({ ...plan, ...place });
    const isQuietWith = (saving: object): boolean =>
      isQuiet({ ...state, backups: { ...backups, saving: { ...backups.saving, ...saving } } }, nowMs);
    expect([{}, { dueAtMs: 0 }, { savingSinceMs: 0 }].map(isQuietWith)).to.eql([true, false, false]);
  });
});

describe("a newcomer", () => {
  it("observes its joining node slowly, and at once when that reports a change", () => {
    const loop = new Loop();
    const { state } = loop;
    const node = { ...newNode({ nodeId: "n1", clusterId: ours }), isRunning: true, isNew: true };
    Object.assign(state, { node, waitsFor: "this node is catching up", isResting: false });
    state.atMs.changed = loop.nowMs;
    expect(observationPauseMsOf(state, loop.nowMs)).to.equal(1_000);
    loop.step({ kind: "woken" });
    expect(countOf(loop.pass(-1), "observe")).to.equal(1);
    node.observation = ready;
    expect(observationPauseMsOf(state, loop.nowMs)).to.equal(50);
  });

  for (const mode of ["closing", "staying"] as const) {
    it(`${mode === "closing" ? "leaves no" : "leaves a"} free slot to silent peers while the voters are ${mode}`, () => {
      const loop = new Loop();
      const { state } = loop;
      const voters = [2, 3, 4].map((n) => hosting(n, [2, 3, 4], { freeSlots: 2 }, { mode }));
      const polls = [peer(1), ...voters, down(5), down(6)];
      const addresses = polls.map(({ address }) => address);
      Object.assign(state, { node: null, record: recordOf(1, settled), server: "open", isReady: false });
      Object.assign(state, { list: newList("fixed", addresses, 0), polls: newPollBook(polls) });
      stepLoop(state, { kind: "tick" }, { nowMs: loop.nowMs, wallMs: loop.nowMs, unusedId: ours, progress: null });
      expect(state.node !== null).to.equal(mode === "closing");
    });
  }
});

describe("a ready member", () => {
  it("rests until an observation shows that it may have been dropped", () => {
    const state = newMember(false);
    stepMember(state, { kind: "intentSent", intent: "stay", response: "accepted", hadLeader: true });
    expect(stepMember(state, { kind: "readyChecked", isReady: true })).to.eql({ kind: "pause", ms: 60_000 });
    expect(endsRest(state, ready)).to.equal(false);
    expect(endsRest(state, { ...ready, isCaughtUp: false })).to.equal(true);
    expect(stepMember(state, { kind: "due" })).to.eql({ kind: "checkReady" });
    expect(endsRest(state, { ...ready, isCaughtUp: false })).to.equal(false);
  });
});
