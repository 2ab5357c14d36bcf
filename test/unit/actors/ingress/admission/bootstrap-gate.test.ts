import { expect } from "chai";
import { describe, it } from "mocha";
import type { LeadershipChanged } from "../../../../../src/actors/protocol/ingress-raft.ts";
import {
  applied,
  leadership,
  linearizable,
  proposals,
  raft,
  responsesOf,
  Stepper,
  stale,
  store,
} from "../../../../support/server/stepper.ts";

/** This node becomes the leader of these members. */
function ledWith(...ids: readonly string[]): LeadershipChanged {
  const member = { httpAddr: "", raftAddr: "", incarnation: "", standing: "voter" } as const;
  const members = Object.fromEntries(ids.map((id) => [id, member]));
  const led = leadership(1, "n1");
  return { ...led, configuration: { ...led.configuration, voters: ids, members } };
}

describe("a bootstrap node with configured peers", () => {
  it("accepts data requests once a majority of the nodes has joined it", () => {
    const stepper = new Stepper({ peersAwaited: 4 });
    stepper.step({ kind: "viewOpened", generation: 1 }, raft(ledWith("n1")));
    expect(proposals(stepper.step(stepper.put()))).to.deep.equal([]);
    expect(stepper.step(stepper.request(linearizable)).toRaft).to.deep.equal([]);
    expect(stepper.step(raft(ledWith("n1", "n2"))).toRaft).to.deep.equal([]);
    const { toRaft } = stepper.step(raft(ledWith("n1", "n2", "n3")));
    expect(toRaft.map(({ kind }) => kind)).to.deep.equal(["readIndex", "propose"]);
    stepper.step(raft(ledWith("n1")));
    expect(proposals(stepper.step(stepper.put())), "it stays so").to.have.length(1);
  });

  it("rejects requests that time out with an explanation, and drops cancelled ones", () => {
    const stepper = new Stepper({ peersAwaited: 2 });
    stepper.step({ kind: "viewOpened", generation: 1 }, raft(ledWith("n1")));
    stepper.step(stepper.put(1000), stepper.put(1000), stepper.cancel(2));
    expect(stepper.ingress.pending).to.equal(1);
    expect(responsesOf(stepper.tickAt(999))).to.deep.equal([]);
    expect(responsesOf(stepper.tickAt(1000))).to.deep.equal(["1 NO_LEADER"]);
    stepper.step(stepper.put(5000));
    stepper.step({ kind: "stop", deadlineMs: 2000 });
    expect(responsesOf(stepper.tickAt(2000))).to.deep.equal(["3 SHUTTING_DOWN"]);
  });

  it("does not wait if its cluster has stored data, or if any state will do", () => {
    const stepper = new Stepper({ peersAwaited: 2 });
    stepper.step({ kind: "viewOpened", generation: 1 }, raft(ledWith("n1")));
    expect(responsesOf(stepper.step(stepper.request({ ...stale, minRevision: 0 } as typeof stale)))).to.deep.equal([
      "1 readable",
    ]);
    stepper.step(store(applied(1, 7)));
    expect(proposals(stepper.step(stepper.put()))).to.have.length(1);
  });
});
