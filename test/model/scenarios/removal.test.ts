/**
 * @module
 * Removing members: the remaining ones keep a leader, and a removed node learns of its removal.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { validateChange } from "../../../src/raft/members/configuration.ts";
import type { Message } from "../../../src/raft/message.ts";
import { statusOf } from "../../../src/raft/status.ts";
import type { ConfigurationChange, ConfigurationStep } from "../../../src/raft/types.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { CoreCluster } from "../../support/core-cluster.ts";
import { configurationOf, memberOf } from "../../support/core-node.ts";

function removal(nodeId: string): ConfigurationChange {
  return { steps: [{ kind: "remove", nodeId }], transition: "auto" };
}

function addition(nodeId: string): ConfigurationChange {
  return { steps: [{ kind: "addVoter", nodeId, member: memberOf(nodeId) }], transition: "auto" };
}

/** Whether the message reports `index` as committed. */
function reportsCommit(message: Message, index: number): boolean {
  return "leaderCommit" in message && message.leaderCommit >= index;
}

/** Leader `a` of two has applied its own removal, and `b` has the entry but does not know that it is committed. */
function removedUnknownToTheOther(): CoreCluster {
  const cluster = new CoreCluster(["a", "b"]);
  cluster.elect("a");
  const index = cluster.node("a").state.log.lastIndex + 1;
  cluster.shouldDrop = (message) => reportsCommit(message, index);
  cluster.change("a", removal("a"));
  cluster.settle();
  expect(cluster.node("a").state.configuration.voters).to.deep.equal(["b"]);
  expect(cluster.node("b").state.log.lastIndex).to.equal(index);
  expect(cluster.node("b").state.configuration.voters).to.deep.equal(["a", "b"]);
  return cluster;
}

describe("a removed leader that crashes before the others know of its removal", () => {
  it("holds a log that the others cannot outvote, and returns to hand over", () => {
    const cluster = removedUnknownToTheOther();
    const a = cluster.node("a");
    expect(a.state.log.lastIndex).to.be.greaterThan(cluster.node("b").state.log.lastIndex);
    a.crash();
    cluster.heal();
    cluster.tick(50);
    expect(cluster.leaders, "b alone still counts a, and a does not answer").to.deep.equal([]);

    a.restart();
    cluster.tick(60);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["b"]);
    expect(cluster.node("b").state.configuration.voters).to.deep.equal(["b"]);
    expect(a.state.role).to.equal("follower");
    cluster.propose("b", "goes on");
    cluster.settle();
    expect(cluster.node("b").commands).to.deep.equal(["goes on"]);
  });

  it("also returns if it is ahead only by commands from before it applied the change", () => {
    const cluster = new CoreCluster(["a", "b"]);
    const a = cluster.elect("a");
    const index = a.state.log.lastIndex + 1;
    cluster.change("a", removal("a"));
    cluster.endStep(a);
    cluster.shouldDrop = ({ kind, to }) => kind === "appendEntriesRequest" && to === "b";
    const arriving = cluster.network;
    cluster.network = [];
    for (const message of arriving) cluster.deliver(message);
    cluster.propose("a", "only here");
    // The change is applied, and the process exits before the leave no-op is on its disk.
    while (a.state.log.appliedIndex < index) {
      for (const node of cluster.nodes) {
        cluster.endStep(node);
        cluster.work(node);
      }
      const responses = cluster.network;
      cluster.network = [];
      for (const message of responses) cluster.deliver(message);
    }
    a.crash();
    expect(a.disk.entries.at(-1)?.kind).to.equal("command");
    cluster.heal();
    a.restart();
    cluster.tick(60);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["b"]);
    // b learns from a that the change is committed, and leads by its own vote. Only a ever had the command.
    expect(cluster.node("b").commands).to.deep.equal([]);
    expect(cluster.node("b").state.configuration.voters).to.deep.equal(["b"]);
  });

  it("a node with the leave no-op on disk knows the change, even if its state was lost and the leader never returns", () => {
    const cluster = new CoreCluster(["a", "b"]);
    cluster.elect("a");
    cluster.change("a", removal("a"));
    // a's handover message is lost, and a never sends again.
    cluster.shouldDrop = ({ kind }) => kind === "timeoutNowRequest";
    cluster.settle();
    const [a, b] = [cluster.node("a"), cluster.node("b")];
    a.crash();
    b.crash(Number.POSITIVE_INFINITY);
    b.disk.applied = [];
    b.disk.appliedIndex = 0;
    b.disk.configuration = configurationOf(["a", "b"]);
    b.restart();
    cluster.tick(40);
    expect(b.state.role).to.equal("leader");
    expect(b.state.configuration.voters).to.deep.equal(["b"]);
  });

  it("a removed leader that reaches no other node steps down, and leads again only to hand over", () => {
    const cluster = removedUnknownToTheOther();
    const a = cluster.node("a");
    cluster.isolate("a");
    cluster.tick(25);
    expect(a.state.role).to.not.equal("leader");
    cluster.heal();
    cluster.tick(60);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["b"]);
    expect(cluster.node("b").state.configuration.voters).to.deep.equal(["b"]);
  });
});

describe("a removed node", () => {
  function removedUnheard(): CoreCluster {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("c");
    cluster.change("a", removal("c"));
    cluster.settle();
    cluster.heal();
    return cluster;
  }

  it("that missed its removal is notified when it campaigns, reports that, and stops campaigning", () => {
    const cluster = removedUnheard();
    const c = cluster.node("c");
    const { currentTerm } = cluster.node("a").state;
    expect(statusOf(c.state).removed).to.equal(false);
    cluster.tick(40);
    expect(statusOf(c.state)).to.deep.include({ removed: true, role: "follower" });

    const campaigns: Message[] = [];
    cluster.shouldDrop = (message) => {
      if (message.from === "c") campaigns.push(message);
      return false;
    };
    cluster.tick(60);
    expect(campaigns).to.deep.equal([]);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["a"]);
    expect(cluster.node("a").state.currentTerm).to.equal(currentTerm);
  });

  it("that was connected during its removal learns of it by applying the change", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.change("a", removal("c"));
    cluster.settle();
    // The last message that it received did not report the change as committed.
    cluster.tick(40);
    expect(statusOf(cluster.node("c").state).removed).to.equal(true);
    expect(statusOf(cluster.node("b").state).removed).to.equal(false);
  });

  it("that is a learner, and never campaigns, is notified when it requests a read", () => {
    const cluster = new CoreCluster(["a", "b"], {}, configurationOf(["a", "b"], ["l"]));
    const l = cluster.add("l", configurationOf(["a", "b"], ["l"]));
    cluster.elect("a");
    cluster.isolate("l");
    cluster.change("a", removal("l"));
    cluster.settle();
    cluster.heal();
    expect(l.state.leaderId).to.equal("a");
    l.step({ kind: "readIndex", readId: 1 });
    cluster.settle();
    expect(statusOf(l.state).removed).to.equal(true);
  });

  it("that is added again is a member again", () => {
    const cluster = removedUnheard();
    cluster.tick(40);
    expect(statusOf(cluster.node("c").state).removed).to.equal(true);
    cluster.change("a", addition("c"), 2);
    cluster.tick(5);
    expect(statusOf(cluster.node("c").state).removed).to.equal(false);
    cluster.node("a").crash();
    cluster.tick(60);
    expect(cluster.leaders).to.have.length(1);
  });

  it("that is added again ignores a late removal notice once it has applied more, even without a leader", () => {
    const cluster = removedUnheard();
    const [a, b, c] = [cluster.node("a"), cluster.node("b"), cluster.node("c")];
    const late: Message[] = [];
    cluster.shouldDrop = (message) => message.kind === "removalNotice" && late.push(message) > 0;
    cluster.tick(40);
    expect(late).to.not.deep.equal([]);
    c.executes = false;
    cluster.change("a", addition("c"), 2);
    cluster.settle();
    expect(b.state.configuration.voters).to.deep.equal(["a", "b", "c"]);
    // b cannot lead, because only c has all committed entries.
    cluster.shouldDrop = ({ kind, to }) => kind === "appendEntriesRequest" && to === "b";
    cluster.propose("a", "by a and c");
    cluster.settle();
    expect(a.commands).to.deep.equal(["by a and c"]);

    a.crash();
    cluster.heal();
    for (const message of late) cluster.deliver(message);
    expect(statusOf(c.state).removed, "as far as it can know").to.equal(true);
    c.executes = true;
    cluster.tick(60);
    expect(cluster.leaders.map(({ id }) => id)).to.deep.equal(["c"]);
    expect(c.commands).to.deep.equal(["by a and c"]);
  });

  it("does not believe a removal notice from a node that has not yet learnt that it joined", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("c");
    const d = cluster.add("d", configurationOf(["a", "b", "c"]));
    cluster.change("a", addition("d"));
    cluster.tick(5);
    expect(d.state.configuration.voters).to.include("d");
    // Only c is reachable, and its configuration is from before d joined.
    cluster.shouldDrop = ({ from, to }) => !["c", "d"].includes(from) || !["c", "d"].includes(to);
    let notices = 0;
    const loses = cluster.shouldDrop;
    cluster.shouldDrop = (message) => {
      if (message.kind === "removalNotice") notices += 1;
      return loses(message);
    };
    cluster.tick(40);
    expect(notices).to.be.greaterThan(0);
    expect(statusOf(d.state).removed).to.equal(false);
  });
});

describe("two joins of one id at two nodes", () => {
  const abc = configurationOf(["a", "b", "c"]);
  const learn: ConfigurationStep = { kind: "addLearner", nodeId: "c", member: memberOf("c") };

  it("do not demote a node that has been promoted meanwhile", () => {
    expect(validateChange(abc, { steps: [learn], transition: "auto" })).to.equal("invalidConfiguration");
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.change("b", { steps: [learn], transition: "auto" });
    cluster.settle();
    expect(cluster.node("b").proposals.refused).to.deep.equal([{ proposalId: 1, reason: "invalidConfiguration" }]);
    expect(cluster.node("a").state.configuration.voters).to.deep.equal(["a", "b", "c"]);
  });

  it("a demotion must be explicit, and makes the voter a permanent learner", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    const steps: ConfigurationStep[] = [
      { kind: "remove", nodeId: "c" },
      { ...learn, member: memberOf("c", "learner") },
    ];
    cluster.change("a", { steps, transition: "jointImplicit" });
    cluster.tick(5);
    const { configuration } = cluster.node("c").state;
    expect(configuration.voters).to.deep.equal(["a", "b"]);
    expect(configuration.learners).to.deep.equal(["c"]);
    expect(configuration.votersOutgoing).to.deep.equal([]);
  });

  it("stops following a leader when another process with the leader's id reports that this node is not a member", () => {
    const cluster = new CoreCluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.settle();
    const b = cluster.node("b");
    expect(b.state.leaderId).to.equal("a");
    const message = { kind: "removalNotice", from: "a", to: "b", term: b.state.currentTerm, appliedIndex: 0 } as const;
    b.step({ kind: "receive", message, incarnation: "a", clusterVersionMax });
    expect(b.state.leaderId).to.equal(null);
  });
});
