import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { IngressEffects } from "../../../../src/actors/ingress/outbox.ts";
import type { IngressInput } from "../../../../src/actors/ingress/step.ts";
import type { MemberProgress, RaftToIngress } from "../../../../src/actors/protocol/ingress-raft.ts";
import { emptyConfiguration, type Member } from "../../../../src/raft/types.ts";
import { raft, Stepper } from "../../../support/server/stepper.ts";

const ids = ["n1", "n2", "n3"];
const member: Member = { httpAddr: "h:1", raftAddr: "h:2", incarnation: "", standing: "voter" };
const configuration = {
  ...emptyConfiguration,
  voters: ids,
  members: Object.fromEntries(ids.map((id) => [id, member])),
};
const done = { kind: "done", body: { leader: "n2" }, created: false };

/** n1 gets the request to transfer leadership from n3 to n2. */
describe("ingress: a transfer of leadership", () => {
  let stepper: Stepper;
  let requested: string[];
  let responses: unknown[];
  let progress: MemberProgress[];

  function note({ toRaft, responses: given }: IngressEffects): readonly RaftToIngress[] {
    responses.push(...given.map(({ outcome }) => outcome));
    requested.push(...toRaft.map(({ kind }) => kind));
    return toRaft.flatMap((message): RaftToIngress[] => {
      if (message.kind === "inspect") return [{ kind: "inspected", inspectId: message.inspectId, progress }];
      if (message.kind === "readIndex" && isConfirmed) {
        return [{ kind: "readGranted", readId: message.readId, readIndex: 0 }];
      }
      return [];
    });
  }
  let isConfirmed: boolean;

  /** Runs steps until raft has responded to everything. */
  function step(...inputs: readonly IngressInput[]): void {
    let replies = note(stepper.step(...inputs));
    while (replies.length > 0) replies = note(stepper.step(raft(...replies)));
  }

  function tick(times = 1): void {
    for (let at = 0; at < times; at++) {
      stepper.nowMs += 50;
      step({ kind: "tick" });
    }
  }

  function lead(leaderId: string, term: number): void {
    step(raft({ kind: "leadershipChanged", role: "follower", term, leaderId, configuration, removed: false }));
  }

  function known(...matchIndices: readonly number[]): void {
    progress = ids.map((id, at) => ({ id, matchIndex: matchIndices[at] ?? 0, healthy: (matchIndices[at] ?? 0) > 0 }));
  }

  beforeEach(() => {
    stepper = new Stepper();
    requested = [];
    responses = [];
    isConfirmed = false;
    known(7, 7, 7);
    step({ kind: "viewOpened", generation: 1 });
    lead("n3", 1);
    step(stepper.request({ kind: "transfer", nodeId: "n2" }, 5_000));
    tick();
    expect(requested).to.include("transferLeadership");
    known(0, 7, 0);
  });

  it("completes once the new leader has confirmed a read and all live voters have acknowledged it", () => {
    lead("n2", 2);
    tick();
    expect(responses, "it may call itself a candidate still").to.deep.equal([]);
    isConfirmed = true;
    tick(25);
    expect(responses).to.deep.equal([done]);
  });

  it("waits for an old leader that has not learned of it", () => {
    isConfirmed = true;
    known(8, 8, 0);
    lead("n2", 2);
    tick();
    expect(responses).to.deep.equal([]);
    known(8, 8, 8);
    tick();
    expect(responses).to.deep.equal([done]);
  });

  it("waits no longer than a second for a voter that is gone", () => {
    isConfirmed = true;
    known(8, 8, 0);
    lead("n2", 2);
    tick(19);
    expect(responses).to.deep.equal([]);
    tick();
    expect(responses).to.deep.equal([done]);
  });

  it("starts again when another node becomes leader meanwhile", () => {
    lead("n2", 2);
    lead("n3", 3);
    isConfirmed = true;
    known(8, 8, 8);
    tick(20);
    expect(responses).to.deep.equal([]);
    lead("n2", 4);
    tick();
    expect(responses).to.deep.equal([done]);
  });
});
