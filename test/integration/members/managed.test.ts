import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { freePorts } from "../../../scripts/stage/ports.ts";
import type { ManagedMember, ManagedOptions } from "../../../src/cluster/join/managed-member.ts";
import type { Observation } from "../../../src/cluster/join/observation.ts";
import { recover } from "../../../src/cluster/offline/recover.ts";
import type { RunningNode } from "../../../src/cluster/running-node.ts";
import { singleNodeEnvironment, startNodeIn } from "../../../src/cluster/start-node-in.ts";
import type { FoundingVoter, Policy } from "../../../src/raft/types.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

const clusterId = "c".repeat(32);
const policy: Policy = { expect: 3, dropAfterMs: 600_000 };

describe("a managed cluster", function () {
  this.timeout(90_000);
  let root = "";
  const running = new Map<string, RunningNode>();

  beforeEach(() => {
    root = temporaryDirectory();
  });

  afterEach(async () => {
    await Promise.all([...running.values()].map((node) => node.crash()));
    running.clear();
  });

  async function place(nodeId: string): Promise<FoundingVoter> {
    const [http, raft] = await freePorts(2);
    return { nodeId, incarnation: nodeId.repeat(32), httpAddr: `127.0.0.1:${http}`, raftAddr: `127.0.0.1:${raft}` };
  }

  async function start(
    { nodeId, incarnation, httpAddr, raftAddr }: FoundingVoter,
    begin?: NonNullable<ManagedOptions["identity"]>["begin"],
  ): Promise<void> {
    const managed = {
      ...(begin === undefined ? {} : { identity: { clusterId, incarnation, begin } }),
      peerUrls: () => [...running.values()].map(({ httpUrl }) => httpUrl),
    };
    const options = { id: nodeId, data: join(root, nodeId), http: httpAddr, raft: raftAddr, log: () => undefined };
    running.set(nodeId, await startNodeIn({ ...singleNodeEnvironment, managed }, options));
  }

  function nodeOf(id: string): RunningNode & { readonly managed: ManagedMember } {
    const node = running.get(id);
    if (node === undefined || node.managed === null) throw new RangeError(`${id} does not run`);
    return node as RunningNode & { readonly managed: ManagedMember };
  }

  async function crash(id: string): Promise<void> {
    await nodeOf(id).crash();
    running.delete(id);
  }

  async function observed(id: string, what: string, holds: (observation: Observation) => boolean): Promise<void> {
    await until(`${id}: ${what}`, async () => holds(await nodeOf(id).managed.observe()) || undefined);
  }

  function hasMembers(id: string, ids: string): Promise<void> {
    return observed(
      id,
      ids,
      ({ members, toleratesLoss }) => toleratesLoss && members.map((one) => one.id).join("") === ids,
    );
  }

  it("is founded by a majority, and keeps its data through a replacement, a leave, a move and a recovery", async () => {
    const [a, b, c] = [await place("a"), await place("b"), await place("c")];
    const founding = { kind: "found", voters: [a, b, c], policy } as const;
    await Promise.all([start(a, founding), start(b, { ...founding, voters: [c, b, a] })]);
    await nodeOf("a").client.put("key", "value");
    expect(await nodeOf("a").managed.observe()).to.deep.include({ state: "voter", toleratesLoss: false, policy });
    await start(c, founding);
    await hasMembers("c", "abc");

    // A newcomer at the addresses of a dead voter, whose join URL is dead too.
    await crash("c");
    const joining = { kind: "join", url: `http://${c.httpAddr}`, learner: false } as const;
    await start({ ...c, nodeId: "d", incarnation: "d".repeat(32) }, joining);
    await hasMembers("d", "abd");
    await start(await place("c"));
    await observed("c", "dropped", ({ state }) => state === "dropped");
    await crash("c");

    // The leader may leave only once another instance can take its place.
    const leaderId = [...running.values()].find(({ standing }) => standing.role === "leader")?.id ?? "a";
    const left = nodeOf(leaderId).managed.leave(new AbortController().signal);
    await observed(
      "d",
      "leaving",
      ({ members, freeSlots }) => members.some(({ leaving }) => leaving) && freeSlots === 3,
    );
    await start(await place("e"), joining);
    expect(await left).to.equal(true);
    await crash(leaderId);
    const ids = [...running.keys()].sort();
    await hasMembers("e", ids.join(""));

    // All restart at new addresses, one of them after it has failed to leave.
    const giveUp = new AbortController();
    const stayed = nodeOf("e").managed.leave(giveUp.signal);
    await observed("e", "leaving", ({ members }) => members.some(({ leaving }) => leaving));
    giveUp.abort();
    expect(await stayed).to.equal(false);
    await Promise.all(ids.map(crash));
    const moved = await Promise.all(ids.map(place));
    await Promise.all(moved.map((voter) => start(voter)));
    await observed("e", "moved and staying", ({ members }) => {
      return moved.every(({ raftAddr }, at) => members[at]?.raftAddr === raftAddr && !members[at].leaving);
    });

    await Promise.all(ids.map(crash));
    await recover({ data: join(root, "e"), nodeId: "e", shouldProceed: async () => true, onRead: () => undefined });
    await start(await place("e"));
    expect(Buffer.from((await nodeOf("e").client.get("key"))?.value ?? []).toString()).to.equal("value");
    expect(await nodeOf("e").managed.observe()).to.deep.include({ state: "voter", policy });
  });
});
