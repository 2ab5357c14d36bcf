/**
 * @module
 * The alarms of all nodes, and those that only the whole picture shows, each with what to do.
 */

import { type ClusterState, healthOf, quorumOf, type StatusAlarm } from "./cluster-state.ts";
import type { Label } from "./labels.ts";

export interface ShownAlarm extends Label {
  /** What is wrong, then what to do. */
  readonly detail: string;
}

/** An election that takes longer than this has a cause. */
const electionMsMax = 5_000;

/** By kind. `advice` is for alarms whose own detail has none. */
const kinds: Readonly<Record<string, { title: (nodes: string) => string; isSevere?: true; advice?: string }>> = {
  "voter-unreachable": { title: unreachableTitle },
  "voter-stalled": { title: (id) => `${id} is stalled` },
  "voter-lagging": { title: (id) => `${id} is lagging` },
  "clock-skew": { title: () => "The clocks differ" },
  "storage-full": {
    title: (ids) => `Disk nearly full on ${ids}`,
    isSevere: true,
    advice: "Free space or enlarge the disk. Or delete keys, then drop their history with balsa compact.",
  },
  "state-mismatch": {
    title: (ids) => `The states of ${ids} differ`,
    isSevere: true,
    advice:
      "Restart these nodes, one at a time: a restart checks a node's state. If the alarm stays and one member differs, " +
      "it is wrong. If all do, the leader is: transfer leadership first. Then replace the wrong node with an empty " +
      "directory.",
  },
  "two-clusters": { title: () => "Two clusters have one name", isSevere: true },
  "unrestored-backup": { title: () => "A backup may have writes that this cluster lacks", isSevere: true },
  "backup-lag": { title: () => "Recent changes are not backed up" },
};

/** Severe alarms come first. */
export function shownAlarms(state: ClusterState): ShownAlarm[] {
  const reported = reportedAlarms(state);
  const unreported = unreachableAlarms(state).filter(({ text }) => !reported.some((alarm) => alarm.text === text));
  const all = [...leaderAlarms(state), ...reported, ...unreported, ...nodeAlarms(state)];
  return all.toSorted((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
}

function leaderAlarms(state: ClusterState): ShownAlarm[] {
  const { voters, needed, missing } = quorumOf(state);
  const health = healthOf(state);
  if (health === "no-quorum") {
    const detail =
      `A leader needs ${needed} of ${voters} voters. Start ${missing.join(", ")}, or check the network. ` +
      "If a majority is lost for good, balsa recover continues with one node.";
    return [{ text: "A majority is down", tone: "bad", detail }];
  }
  if (health !== "electing" || state.atMs - (state.leaderlessSinceMs ?? state.atMs) < electionMsMax) return [];
  const detail =
    "Enough voters run, but none wins a majority. Check the network between their Raft ports, their disks and their logs.";
  return [{ text: "The election does not end", tone: "bad", detail }];
}

/** Several nodes may report one alarm. What a deposed leader reports about voters is outdated. */
function reportedAlarms({ nodes, leaderId }: ClusterState): ShownAlarm[] {
  const reported = nodes.flatMap(({ id, status }) =>
    (status?.alarms ?? []).filter(({ kind }) => id === leaderId || !kind.startsWith("voter-")),
  );
  return [...new Map(reported.map(describe).map((alarm) => [alarm.text, alarm])).values()];
}

function unreachableTitle(id: string): string {
  return `${id} is unreachable`;
}

/** A leader reports a voter only after some seconds, and never a learner or a closed HTTP port. */
function unreachableAlarms(state: ClusterState): ShownAlarm[] {
  if (healthOf(state) === "no-quorum") return [];
  const { voters, needed, missing } = quorumOf(state);
  return state.nodes.flatMap(({ id, httpAddr, role, link, isVoter }): ShownAlarm[] => {
    const isLastLoss = isVoter && link === "cut" && voters - missing.length === needed;
    const risk = isLastLoss ? " One more failure stops the cluster." : "";
    const alarm = (detail: string): ShownAlarm[] => [
      { text: unreachableTitle(id), tone: "warn", detail: detail + risk },
    ];
    if (role === "stopped") return alarm(`Nothing listens on ${httpAddr}. Start it, or check that address.`);
    if (role === "silent") return alarm(`It does not respond at ${httpAddr}. Check its process and its network.`);
    if (link !== "cut" || id === state.selfId || role === "repairing") return [];
    return alarm("It has no link to the leader. Check the network between their Raft ports.");
  });
}

function describe({ kind, nodes, detail }: StatusAlarm): ShownAlarm {
  const known = Object.hasOwn(kinds, kind) ? kinds[kind] : undefined;
  return {
    text: known?.title(nodes.join(", ")) ?? kind,
    tone: known?.isSevere ? "bad" : "warn",
    detail: `${sentence(detail)} ${known?.advice ?? ""}`.trim(),
  };
}

function nodeAlarms({ nodes, selfId, leaderId }: ClusterState): ShownAlarm[] {
  const alarms: ShownAlarm[] = [];
  const self = nodes.find(({ id }) => id === selfId);
  const leader = nodes.find(({ id }) => id === leaderId);
  if (self === undefined && nodes.length > 0) {
    const detail = `Its data is outdated. Open the console of a member, such as ${(leader ?? nodes[0])?.httpAddr}.`;
    alarms.push({ text: `${selfId} is not a member`, tone: "bad", detail });
  } else if (self?.link === "cut" && leader !== undefined) {
    const detail = `It serves this page, but no reads or writes. Check its network, or use ${leader.id} at ${leader.httpAddr}.`;
    alarms.push({ text: `${selfId} is cut off from the leader`, tone: "bad", detail });
  }
  for (const { id, httpAddr, status, error } of nodes) {
    if (error?.kind === "failed") {
      const detail = `${sentence(error.detail)} Check that ${selfId} can reach it at ${httpAddr}.`;
      alarms.push({ text: `No status from ${id}`, tone: "warn", detail });
    }
    for (const { kind, detail } of status?.repairs ?? []) {
      const advice = "Keep the other voters running until it ends.";
      alarms.push({ text: `${id} runs a repair: ${kind}`, tone: "info", detail: `${sentence(detail)} ${advice}` });
    }
  }
  return alarms;
}

/** A node's id at the start keeps its case. */
function sentence(text: string): string {
  const started = text.replace(
    /^(?:the|this|it|after|another|status)\b/,
    (word) => word[0]?.toUpperCase() + word.slice(1),
  );
  return started.endsWith(".") ? started : `${started}.`;
}
