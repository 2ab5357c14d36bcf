/**
 * @module
 * The gaps of a cluster under random faults: one follows each lost message, and few come without a loss.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { Random } from "../../../../../scripts/stage/random.ts";
import { testSeed } from "../../../../support/host/seed.ts";
import { SimulatedCluster, type SimulatedNode, stepMs } from "./simulated-cluster.ts";

const firstSeed = testSeed * 1_000;
const seeds = 60;
const ids = ["n1", "n2", "n3", "n4"] as const;
/** The time between two gaps, and then that until the last one for a removed sender. */
const delayMsMax = 18_000;
/** A node cannot know of a peer's process that has ended before its first frame, and before its silence counts. */
const startMs = 4_000;

interface Message {
  readonly number: number;
  readonly acceptedMs: number;
  /** The nodes that had a subscriber. */
  readonly receivers: readonly SimulatedNode[];
}

function injectFault(cluster: SimulatedCluster, random: Random): void {
  const [one = "", other = ""] = [0, 1].map(() => ids[random.below(ids.length)]);
  const { cuts, nodes, members } = cluster;
  const cut = (from: string, to: string): unknown => from === to || cuts.add(`${from}>${to}`);
  const faults = [
    () => cut(one, other),
    () => [cut(one, other), cut(other, one)],
    () => ids.map((id) => [cut(one, id), cut(id, one)]),
    () => [cuts.delete(`${one}>${other}`), cuts.delete(`${other}>${one}`)],
    () => cuts.clear(),
    () => cluster.crash(one),
    () => [cluster.crash(one), cluster.start(one)],
    () => members.size > 2 && members.delete(one),
    () => (cluster.leader = one),
  ];
  faults[random.below(faults.length)]?.();
  if (!nodes.has(cluster.leader) || !members.has(cluster.leader))
    cluster.leader = [...members].find((id) => nodes.has(id)) ?? cluster.leader;
}

describe("relay: a simulated cluster", () => {
  let cluster: SimulatedCluster;

  afterEach(() => cluster.close());

  function run(ms: number, afterStep = (): unknown => undefined): void {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      cluster.step();
      afterStep();
    }
  }

  /** Returns the accepted messages. The last faults are never repaired. */
  function runWithFaults(random: Random): Message[] {
    const messages: Message[] = [];
    const publishOdds = 1 + random.below(20);
    const faultOdds = 4 + random.below(60);
    run(120_000, () => {
      if (cluster.nowMs < 90_000 && random.below(faultOdds) === 0) injectFault(cluster, random);
      const nodes = [...cluster.nodes.values()];
      const receivers = nodes.filter(
        ({ subscriber, startedMs }) => subscriber.streamId !== undefined && cluster.nowMs - startedMs >= startMs,
      );
      for (const node of nodes) {
        if (random.below(20) === 0) cluster.subscribe(node);
        const number = random.below(publishOdds) === 0 ? cluster.publish(node) : undefined;
        if (number !== undefined) messages.push({ number, acceptedMs: cluster.nowMs, receivers });
      }
    });
    run(delayMsMax);
    return messages;
  }

  it("gives a gap soon after each lost message, and no message twice", () => {
    let losses = 0;
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      cluster = new SimulatedCluster(ids);
      for (const { number, acceptedMs, receivers } of runWithFaults(new Random(seed))) {
        for (const { id, subscriber } of receivers) {
          const { numbers, gapsMs } = subscriber;
          const what = `seed ${seed}: the message of ${acceptedMs} ms at ${id}`;
          if (numbers.indexOf(number) !== numbers.lastIndexOf(number)) expect.fail(`${what} has arrived twice`);
          if (numbers.includes(number)) continue;
          losses += 1;
          if (!gapsMs.some((gapMs) => gapMs > acceptedMs && gapMs <= acceptedMs + delayMsMax))
            expect.fail(`${what} is lost, with gaps at ${gapsMs.join(", ")}`);
        }
      }
      cluster.close();
    }
    expect(losses).to.be.above(seeds);
  });

  const situations = [
    { what: "all links work", gaps: 0, cause: () => undefined },
    { what: "a node is down", gaps: 3, cause: () => cluster.crash("n3") },
    { what: "a node has left", gaps: 1, cause: () => [cluster.members.delete("n3"), cluster.crash("n3")] },
    { what: "its link to a follower is broken", gaps: 30, cause: () => cluster.cuts.add("n3>n2").add("n2>n3") },
    { what: "that link works in one direction", gaps: 30, cause: () => cluster.cuts.add("n2>n3") },
  ];
  for (const { what, gaps, cause } of situations) {
    it(`gives a client that keeps subscribing ${gaps} gaps in five minutes if ${what}`, () => {
      cluster = new SimulatedCluster(ids);
      run(startMs);
      cause();
      const node = cluster.nodes.get("n2") ?? expect.fail("no node");
      run(300_000, () => {
        cluster.subscribe(node);
        for (const each of cluster.nodes.values()) cluster.publish(each);
      });
      expect(node.subscriber.gapsMs).to.have.length(gaps);
    });
  }
});
