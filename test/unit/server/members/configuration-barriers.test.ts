import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressEffects } from "../../../../src/actors/ingress/outbox.ts";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { IngressInput } from "../../../../src/actors/ingress/step.ts";
import type { IngressToRaft, RaftToIngress } from "../../../../src/actors/protocol/ingress-raft.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { memberAt } from "../../../support/server/fake-node.ts";
import { applied, leadership, raft, Stepper, store } from "../../../support/server/stepper.ts";

const changeIndex = 9;
const members = { n1: memberAt(8091), n2: memberAt(8092), n3: memberAt(8093) };
const all = ["n1", "n2", "n3"] as const;
const withoutThird = ["n1", "n2"] as const;
const joinThird = {
  kind: "changeMembers",
  change: { kind: "join", member: { nodeId: "n3", ...members.n3, joinsAs: "voter" } },
  unreachableMsMax: 5_000,
} as const;
const unknownFourth = { kind: "refused", code: "MEMBER_NOT_FOUND", detail: "no member is called n4" };

type Voters = readonly (keyof typeof members)[];

/**
 * An ingress whose store has applied a membership change that raft has not reported yet. Raft responds to everything
 * else.
 */
class Lagging {
  readonly stepper = new Stepper();
  readonly requested: IngressToRaft[] = [];
  readonly outcomes: IngressEffects["responses"][number]["outcome"][] = [];

  constructor(before: Voters, request: IngressRequest, timeoutMs = 5_000) {
    this.stepper.lead();
    this.show(before, 0);
    this.step(store(applied(1, changeIndex)), this.stepper.request(request, timeoutMs));
  }

  show(voters: Voters, appliedIndex: number): void {
    const shown = Object.fromEntries(voters.map((id) => [id, members[id]]));
    const configuration = { ...emptyConfiguration, voters, members: shown };
    this.step(raft({ ...leadership(1, "n1"), configuration }, { kind: "configurationPublished", appliedIndex }));
  }

  tick(times = 10): void {
    for (let at = 0; at < times; at++) {
      this.stepper.nowMs += 50;
      this.step({ kind: "tick" });
    }
  }

  step(...inputs: readonly IngressInput[]): void {
    const { toRaft, responses } = this.stepper.step(...inputs);
    this.requested.push(...toRaft);
    this.outcomes.push(...responses.map(({ outcome }) => outcome));
    const replies = toRaft.flatMap(replyTo);
    if (replies.length > 0) this.step(raft(...replies));
  }

  get kinds(): readonly string[] {
    return this.requested.map(({ kind }) => kind);
  }
}

function replyTo(message: IngressToRaft): RaftToIngress[] {
  if (message.kind === "readIndex") return [{ kind: "readGranted", readId: message.readId, readIndex: changeIndex }];
  if (message.kind !== "inspect") return [];
  const progress = all.map((id) => ({ id, matchIndex: changeIndex, healthy: true }));
  return [{ kind: "inspected", inspectId: message.inspectId, progress }];
}

describe("ingress: a membership change that the store has applied and raft has not reported", () => {
  it("does not let a removed node's join count as done, however long raft takes", () => {
    const node = new Lagging(all, joinThird);
    expect(node.requested).to.deep.include({ kind: "publishConfiguration", appliedIndex: changeIndex });
    node.tick(40);
    node.show(all, changeIndex - 1);
    expect(node.outcomes).to.deep.equal([]);
    node.show(withoutThird, changeIndex);
    expect(node.outcomes).to.deep.equal([]);
    expect(node.kinds).to.include("proposeConfiguration");
  });

  it("does not make the removal of a new member fail as unknown", () => {
    const node = new Lagging(withoutThird, { ...joinThird, change: { kind: "remove", nodeId: "n3" } });
    node.tick();
    node.show(all, changeIndex);
    node.tick();
    expect(node.outcomes).to.deep.equal([]);
    expect(node.kinds).to.include("proposeConfiguration");
  });

  it("is in the list of members", () => {
    const node = new Lagging(all, { kind: "members" });
    node.tick();
    node.show(withoutThird, changeIndex);
    expect(node.outcomes).to.have.length(1);
    expect(node.outcomes[0]).to.have.nested.property("body.members").with.length(2);
  });

  it("allows a leadership transfer to a new voter", () => {
    const node = new Lagging(withoutThird, { kind: "transfer", nodeId: "n3" });
    node.tick();
    node.show(all, changeIndex);
    expect(node.outcomes).to.deep.equal([]);
    expect(node.requested).to.deep.include({ kind: "transferLeadership", transferee: "n3" });
  });

  it("still rejects a transfer to an unknown id once raft has reported", () => {
    const node = new Lagging(withoutThird, { kind: "transfer", nodeId: "n4" });
    node.show(all, changeIndex);
    expect(node.outcomes).to.deep.equal([unknownFourth]);
  });

  for (const [timeoutMs, ticks] of [
    [5_000, 20],
    [200, 4],
  ] as const) {
    it(`delays a transfer with a timeout of ${timeoutMs} ms by ${ticks} ticks, then the id is unknown`, () => {
      const node = new Lagging(withoutThird, { kind: "transfer", nodeId: "n4" }, timeoutMs);
      node.tick(ticks - 1);
      expect(node.outcomes).to.deep.equal([]);
      node.tick(1);
      expect(node.outcomes).to.deep.equal([unknownFourth]);
    });
  }

  it("does not delay a transfer on a removed node", () => {
    const node = new Lagging(withoutThird, { kind: "transfer", nodeId: "n4" });
    node.step(raft({ ...leadership(1, "n2"), removed: true }));
    expect(node.outcomes).to.deep.equal([unknownFourth]);
  });

  it("gets time to reach the other nodes before a join that is already done completes", () => {
    const node = new Lagging(withoutThird, joinThird);
    node.show(all, changeIndex);
    node.tick(1);
    expect(node.outcomes).to.deep.equal([]);
    node.tick(1);
    expect(node.outcomes[0]).to.include({ kind: "done", created: false });
  });

  it("is not awaited by a request whose client has disconnected", () => {
    const node = new Lagging(all, joinThird);
    node.step(node.stepper.cancel(1));
    node.show(withoutThird, changeIndex);
    expect(node.kinds).not.to.include("proposeConfiguration");
  });
});
