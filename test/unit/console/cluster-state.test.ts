/**
 * @module
 * What the Cluster view concludes from the members' statuses: leader, links, events, alarms and layout.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { shownAlarms } from "../../../src/console/views/cluster/alarms.ts";
import {
  type ClusterState,
  healthOf,
  logCells,
  type MemberReport,
  nextState,
  quorumOf,
  type StatusBody,
} from "../../../src/console/views/cluster/cluster-state.ts";
import { eventsBetween } from "../../../src/console/views/cluster/events.ts";
import { cardHeight, layOutDiagram, linkBetween } from "../../../src/console/views/cluster/layout.ts";

type Given = Partial<StatusBody> | "stopped" | "silent" | "failed";

const members = ["n1", "n2", "n3", "n4"].map((id) => ({ id, role: id === "n4" ? "learner" : "voter" }) as const);
const at = (index: number): Partial<StatusBody> => ({ lastLogIndex: index, commitIndex: index, appliedIndex: index });
const follows = (id: string, term = 1, index = 10): Partial<StatusBody> => ({ leader: { id }, term, ...at(index) });
const leads = (id: string, term = 1, index = 10): Partial<StatusBody> => ({
  ...follows(id, term, index),
  role: "leader",
});
const campaigns: Partial<StatusBody> = { role: "preCandidate" };

function reportOf(given: Given, position: number): MemberReport {
  const member = { id: `n${position + 1}`, httpAddr: `host${position + 1}:80` };
  if (typeof given === "string") return { ...member, error: { kind: given, detail: "it failed" } };
  const defaults = { role: "follower", leader: null, members, version: "1", term: 1, uptimeMs: 60_000 } as const;
  return { ...member, status: { ...defaults, ...at(10), ...given } };
}

describe("console: the state of the cluster", () => {
  let last: ClusterState | undefined;
  let events: string[];

  beforeEach(() => {
    last = undefined;
  });

  /** One poll at n2, a second after the previous one. */
  function poll(...given: Given[]): ClusterState {
    const state = nextState(last, { id: "n2", members: given.map(reportOf) }, (last?.atMs ?? 0) + 1_000);
    events = eventsBetween(last, state).map(({ text }) => text);
    last = state;
    return state;
  }

  const linksOf = ({ nodes }: ClusterState): string[] => nodes.map(({ link }) => link);
  const titlesOf = (state: ClusterState): string[] => shownAlarms(state).map(({ text }) => text);

  it("shows an election after the leader was killed, whose lag is then unknown", () => {
    expect(healthOf(poll(leads("n1"), follows("n1"), follows("n1")))).to.equal("healthy");
    expect(healthOf(poll("stopped", follows("n1"), campaigns))).to.equal("electing");
    expect(events).to.deep.equal(["n1 is down", "n3 asks for votes", "The cluster has no leader"]);
    const state = poll("stopped", follows("n3", 2, 15), leads("n3", 2, 15));
    expect(events).to.deep.equal(["n3 leads in term 2"]);
    expect(healthOf(state)).to.equal("degraded");
    expect(state.nodes[0]).to.include({ role: "stopped", link: "cut", lag: undefined });
  });

  it("reports a new term of the same leader", () => {
    poll(leads("n1"), follows("n1"));
    poll(leads("n1", 3), follows("n1", 3));
    expect(events).to.deep.equal(["n1 leads in term 3"]);
  });

  it("prefers the newest leader to a deposed one, and ignores the deposed one's alarms", () => {
    const deposed = { ...leads("n1"), alarms: [{ kind: "voter-unreachable", nodes: ["n2"], detail: "x" }] };
    const given = [deposed, follows("n3", 2), leads("n3", 2)];
    expect(linksOf(poll(...given))).to.deep.equal(["connecting", "in-sync", "none"]);
    const state = poll(...given);
    expect(events).to.deep.equal(["n1 is cut off from the leader"]);
    expect(state.leaderId).to.equal("n3");
    expect(titlesOf(state)).to.deep.equal(["n1 is unreachable"]);
  });

  it("believes a voter that follows a leader without a status, but not a learner", () => {
    const state = poll("failed", follows("n1"), follows("n1"));
    expect(state.leaderId).to.equal("n1");
    expect(titlesOf(state)).to.deep.equal(["No status from n1"]);
    expect(poll("silent", campaigns, "silent", follows("n1")).leaderId).to.equal(null);
  });

  it("takes links from the leader, but not the lag of a node without a status", () => {
    const progress = ["n3", "n4"].map((id) => ({ id, fault: "unreachable", lagEntries: 7 }));
    const given: Given[] = [{ ...leads("n1"), progress }, follows("n1"), "silent", follows("n1")];
    poll(...given);
    const { nodes } = poll(...given);
    expect(nodes[2]).to.include({ link: "cut", lag: undefined });
    expect(nodes[3]).to.include({ role: "learner", link: "cut" });
    expect(quorumOf(poll({ ...leads("n1"), progress }, follows("n1"), "failed")).missing).to.deep.equal(["n3"]);
    expect(quorumOf(poll(leads("n1"), follows("n1"), "failed")).missing).to.deep.equal([]);
  });

  it("does not mistake entries in flight for a catch-up", () => {
    poll(leads("n1", 1, 1_000), follows("n1", 1, 990));
    expect(linksOf(poll(leads("n1", 1, 2_000), follows("n1", 1, 1_900)))).to.deep.equal(["none", "in-sync"]);
    expect(events).to.deep.equal([]);
  });

  it("does not call it a catch-up while a follower loses ground", () => {
    const linkAt = (leader: number, own: number): unknown =>
      poll(leads("n1", 1, leader), follows("n1", 1, own)).nodes[1]?.link;
    const links = [linkAt(10, 10), linkAt(50, 10), linkAt(90, 10), linkAt(130, 20), linkAt(130, 100), linkAt(130, 130)];
    expect(links).to.deep.equal(["in-sync", "in-sync", "behind", "behind", "catching-up", "in-sync"]);
  });

  it("shows a catch-up on a scale that stays until it ends", () => {
    const pollWith = (n3: Given): ClusterState => poll(leads("n1", 1, 1_010), follows("n1", 1, 1_010), n3);
    expect(poll(leads("n1"), follows("n1"), follows("n1")).span).to.equal(10);
    expect(pollWith("stopped").span).to.equal(logCells);
    pollWith({ uptimeMs: 100 });
    expect(events).to.deep.equal(["n3 has restarted"]);
    expect(pollWith({ ...follows("n1", 1, 610), uptimeMs: 200 }).span).to.equal(1_000);
    expect(events).to.deep.equal(["n3 catches up on 400 entries"]);
    pollWith({ ...follows("n1", 1, 610), repairs: [{ kind: "snapshot-install", detail: "" }] });
    expect(events).to.deep.equal(["n3 installs a snapshot"]);
    expect(pollWith(follows("n1", 1, 1_010)).span).to.equal(logCells);
    expect(events).to.deep.equal(["n3 is in sync"]);
  });

  it("names the nodes to start when a majority is down", () => {
    const state = poll("stopped", campaigns, "silent", {});
    expect(healthOf(state)).to.equal("no-quorum");
    expect(shownAlarms(state)[0]?.detail).to.include("needs 2 of 3 voters. Start n1, n3");
  });

  it("raises an alarm for a node that is down, silent or cut off, until the leader's replaces it", () => {
    expect(titlesOf(poll(leads("n1"), follows("n1"), follows("n1"), "stopped"))).to.deep.equal(["n4 is unreachable"]);
    expect(titlesOf(poll(leads("n1"), follows("n1"), "silent"))).to.deep.equal(["n3 is unreachable"]);
    expect(titlesOf(poll(leads("n1"), follows("n1"), campaigns))).to.deep.equal([]);
    expect(shownAlarms(poll(leads("n1"), follows("n1"), campaigns))[0]?.detail).to.include("no link to the leader");
    const alarms = [{ kind: "voter-unreachable", nodes: ["n3"], detail: "the leader's advice" }];
    const state = poll({ ...leads("n1"), alarms }, follows("n1"), "stopped");
    expect(shownAlarms(state).map(({ detail }) => detail)).to.deep.equal(["The leader's advice."]);
    expect(titlesOf(poll("stopped", campaigns, "silent"))).to.deep.equal(["A majority is down"]);
  });

  it("raises an alarm only for an election that lasts", () => {
    const titles = Array.from({ length: 6 }, () => titlesOf(poll(campaigns, campaigns, campaigns)));
    expect(titles).to.deep.equal([[], [], [], [], [], ["The election does not end"]]);
  });

  it("points to the leader if the page's own node is cut off, or was removed", () => {
    poll(leads("n1"), campaigns, follows("n1"));
    expect(shownAlarms(poll(leads("n1"), campaigns, follows("n1")))[0]?.detail).to.include("use n1 at host1:80");
    expect(titlesOf(poll(leads("n1")))).to.deep.equal(["n2 is not a member"]);
    expect(events).to.deep.equal(["n2 was removed", "n3 was removed"]);
  });

  it("lists each alarm of the other nodes once, with advice, and the severe ones first", () => {
    const full = { kind: "storage-full", nodes: ["n3"], detail: "the disks are nearly full" };
    const unknown = { kind: "constructor", nodes: [], detail: "n1 has a newer release" };
    const state = poll({ ...leads("n1"), alarms: [unknown, full] }, { ...follows("n1"), alarms: [full] });
    expect(titlesOf(state)).to.deep.equal(["Disk nearly full on n3", "constructor"]);
    expect(shownAlarms(state)[0]?.detail).to.match(/^The disks are nearly full\. Free space/);
  });
});

describe("console: the layout of the cluster's picture", () => {
  it("keeps every card inside the picture and apart from the others", () => {
    for (let count = 1; count <= 12; count++) {
      for (const width of [280, 343, 570, 700, 900, 1_600]) {
        const layout = layOutDiagram(count, width);
        const { centres, cardWidth, height } = layout;
        const fits = centres.every(
          (a) =>
            Math.abs(a.x - width / 2) <= (width - cardWidth) / 2 &&
            Math.abs(a.y - height / 2) <= (height - cardHeight) / 2 &&
            centres.every(
              (b) =>
                a === b ||
                ((Math.abs(a.x - b.x) > cardWidth || Math.abs(a.y - b.y) > cardHeight) &&
                  !/NaN|Infinity/.test(linkBetween(layout, a, b).path)),
            ),
        );
        expect(fits, `${count} nodes in ${width} px`).to.equal(true);
      }
    }
  });

  it("uses a ring for usual clusters on a wide screen, and a column on a phone", () => {
    for (const count of [1, 2, 3, 4, 5, 7]) {
      expect([layOutDiagram(count, 840).kind, layOutDiagram(count, 310).kind], `${count}`).to.deep.equal([
        "ring",
        "column",
      ]);
    }
  });
});
