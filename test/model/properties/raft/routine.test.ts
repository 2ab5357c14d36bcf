import { expect } from "chai";
import { describe, it } from "mocha";
import { collect } from "../../../../src/raft/collect.ts";
import type { Effects } from "../../../../src/raft/effect.ts";
import type { Message } from "../../../../src/raft/message.ts";
import { createRandom, drawBelow } from "../../../../src/raft/random.ts";
import { isRoutine, isRoutineWrite } from "../../../../src/raft/replication/routine.ts";
import type { RaftState } from "../../../../src/raft/state.ts";
import { step } from "../../../../src/raft/step.ts";
import { CoreCluster } from "../../../support/core-cluster.ts";
import { memberOf } from "../../../support/core-node.ts";

/** A deep copy that keeps shared references, like `structuredClone`, but several times faster. Bytes are not copied. */
function cloneOf<T>(value: T, copies = new Map<unknown, unknown>()): T {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  if (!copies.has(value)) copies.set(value, copyOf(value, copies));
  return copies.get(value) as T;
}

function copyOf(value: object, copies: Map<unknown, unknown>): object {
  if (Array.isArray(value)) return value.map((item: unknown) => cloneOf(item, copies));
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, cloneOf<unknown>(item, copies)]));
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value);
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) copy[name] = cloneOf(copy[name], copies);
  return copy;
}

/** Led by `a`, which has told all others of everything. */
function settled(): CoreCluster {
  const cluster = new CoreCluster(["a", "b", "c"]);
  cluster.elect("a");
  cluster.propose("a", "x");
  cluster.settle();
  cluster.tick(2);
  return cluster;
}

/** The responses that reach `a` during `happen` and that it may defer until its next step. */
function routineOf(cluster: CoreCluster, happen: () => void): string[] {
  const found: string[] = [];
  const { state } = cluster.node("a");
  cluster.shouldDrop = (message: Message) => {
    if (message.to === "a" && isRoutine(state, message)) found.push(`${message.kind} of ${message.from}`);
    return false;
  };
  happen();
  return found;
}

/** The immediate effects that a message would have between two steps; null if it may not be deferred. */
function effectsOf(state: RaftState, message: Message): Partial<Effects> | null {
  const between = cloneOf(state);
  collect(between);
  if (!isRoutine(between, message)) return null;
  step(between, { kind: "receive", message });
  const effects = Object.entries(collect(between));
  return Object.fromEntries(effects.filter(([, effect]) => (Array.isArray(effect) ? effect.length > 0 : effect)));
}

/** Runs a cluster with random events. `onMessage` is called before each message is delivered. */
function runRandomly(seed: number, onMessage: (state: RaftState, message: Message) => void): void {
  const random = createRandom(seed);
  const draw = (below: number): number => drawBelow(random, below);
  const bytes = { inflightBytesMax: 200 + draw(5_000), appendBytesMax: 100 + draw(3_000), tailBytesMax: 500 };
  const limits = { ...bytes, inflightMessagesMax: 1 + draw(8), unappliedBytesMax: 300 + draw(5_000) };
  const cluster = new CoreCluster(["a", "b", "c"], { ...limits, seed, trailingEntries: draw(30) });
  const deliver = cluster.deliver.bind(cluster);
  cluster.deliver = (message) => {
    onMessage(cluster.node(message.to).state, message);
    deliver(message);
  };
  cluster.elect("a");
  cluster.add("d");
  const learner = { kind: "addLearner", nodeId: "d", member: memberOf("d") } as const;
  for (let at = 1; at <= 80; at += 1) {
    const node = cluster.node("abc".charAt(draw(3)));
    const happening = draw(10);
    if (happening < 3) for (let left = draw(12); left >= 0; left -= 1) cluster.propose(node.id, "x".repeat(draw(300)));
    else if (happening === 3) node.step({ kind: "readIndex", readId: at });
    else if (happening === 4) cluster.isolate(node.id);
    else if (happening === 5) node.executes = !node.executes;
    else if (happening === 6) node.step({ kind: "peerUnreachable", peer: "b" });
    else if (happening === 7) cluster.change(node.id, { steps: [learner], transition: "auto" });
    else if (happening === 8) node.step({ kind: "transferLeadership", transferee: "b" });
    else cluster.heal();
    if (draw(2) === 0) cluster.settle();
    else cluster.tick(1 + draw(3));
  }
}

/** Like `effectsOf`, for the completion of a write to the node's own log. */
function effectsOfWrite(state: RaftState): Partial<Effects> | null {
  const between = cloneOf(state);
  collect(between);
  const write = between.writes.pending[0];
  if (write === undefined || !isRoutineWrite(between, write.lastIndex)) return null;
  step(between, { kind: "persisted", writeId: write.writeId, term: write.term, lastIndex: write.lastIndex });
  const effects = Object.entries(collect(between));
  return Object.fromEntries(effects.filter(([, effect]) => (Array.isArray(effect) ? effect.length > 0 : effect)));
}

describe("a response that a leader may defer until its next step", () => {
  it("is a heartbeat response while nothing is waiting", () => {
    const cluster = settled();
    expect(routineOf(cluster, () => cluster.tick(2))).to.have.members([
      "heartbeatResponse of b",
      "heartbeatResponse of c",
    ]);
  });

  it("is not one that arrives while a read awaits confirmation or the follower lacks entries", () => {
    const cluster = settled();
    const read = (): void => {
      cluster.node("a").step({ kind: "readIndex", readId: 1 });
      cluster.settle();
    };
    expect(routineOf(cluster, read)).to.deep.equal([]);
    expect(cluster.node("a").granted).to.have.length(1);
    cluster.isolate("c");
    cluster.propose("a", "y");
    cluster.settle();
    cluster.heal();
    expect(routineOf(cluster, () => cluster.tick(1))).to.not.include("heartbeatResponse of c");
  });

  it("is an acknowledgement only once its follower has been notified of the commit", () => {
    const cluster = settled();
    const { state } = cluster.node("a");
    const acknowledgements: (readonly [Message, boolean])[] = [];
    cluster.shouldDrop = (message: Message) => {
      if (message.kind === "appendEntriesMatched") acknowledgements.push([message, isRoutine(state, message)]);
      return false;
    };
    cluster.propose("a", "z");
    cluster.settle();
    expect(acknowledgements.map(([, routine]) => routine)).to.deep.equal([false, false]);
    expect(acknowledgements.map(([repeated]) => isRoutine(state, repeated))).to.deep.equal([true, true]);
    expect(cluster.node("c").state.log.commitIndex).to.equal(cluster.node("a").state.log.commitIndex);
  });

  it("has no immediate effect, whatever happens in the cluster", () => {
    let routine = 0;
    for (let seed = 1; seed <= 20; seed += 1) {
      runRandomly(seed, (state, message) => {
        const follows = effectsOf(state, message);
        if (follows === null) return;
        routine += 1;
        expect(follows, `seed ${seed}, ${message.kind} of ${message.from}`).to.deep.equal({});
      });
    }
    expect(routine).to.be.above(1_000);
  });

  it("is its own disk's acknowledgement, if that comes before any follower's", () => {
    const cluster = settled();
    const { state } = cluster.node("a");
    cluster.propose("a", "y");
    cluster.endStep(cluster.node("a"));
    expect(isRoutineWrite(state, state.log.lastIndex)).to.equal(true);
    cluster.deliver({ kind: "appendEntriesMatched", from: "b", to: "a", term: 1, matchIndex: state.log.lastIndex });
    expect(isRoutineWrite(state, state.log.lastIndex)).to.equal(false);
  });

  it("is not its own disk's acknowledgement if that alone is a quorum, or its term is not durable yet", () => {
    const alone = new CoreCluster(["a"]);
    alone.elect("a");
    alone.propose("a", "x");
    alone.endStep(alone.node("a"));
    const { state } = alone.node("a");
    expect(isRoutineWrite(state, state.log.lastIndex)).to.equal(false);
  });

  it("has no immediate effect if it comes from its own disk, whatever happens in the cluster", () => {
    let routine = 0;
    for (let seed = 1; seed <= 20; seed += 1) {
      runRandomly(seed, (state) => {
        const follows = effectsOfWrite(state);
        if (follows === null) return;
        routine += 1;
        expect(follows, `seed ${seed}`).to.deep.equal({});
      });
    }
    expect(routine).to.be.above(100);
  });
});
