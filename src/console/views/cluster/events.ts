/**
 * @module
 * Describes what changed between two states of the cluster.
 */

import { plural } from "../../../client/inspect/format.ts";
import type { ClusterState, ShownNode } from "./cluster-state.ts";
import { isCampaigning, type Label } from "./labels.ts";

export interface ClusterEvent extends Label {
  /** When the page learned of it. */
  readonly atMs: number;
  /** Whether the page was watching when it happened. Otherwise its time is unknown. */
  readonly isObserved: boolean;
}

/** A longer gap between two states is an outage, or a computer that slept. */
const gapMsMax = 5_000;

/** Causes come before their effects. The first state yields only its leader. `wasPolling` is false after a break. */
export function eventsBetween(
  before: ClusterState | undefined,
  after: ClusterState,
  wasPolling = true,
): ClusterEvent[] {
  const labels = before === undefined ? [] : memberEvents(before, after);
  const { leaderId, atMs } = after;
  if (leaderId === null) {
    if (before?.leaderId !== null) labels.push({ text: "The cluster has no leader", tone: "warn" });
  } else if (leaderId !== before?.leaderId || leaderTermOf(after) !== leaderTermOf(before)) {
    labels.push({ text: `${leaderId} leads in term ${leaderTermOf(after)}`, tone: "accent" });
  }
  const isObserved = wasPolling && before !== undefined && atMs - before.atMs <= gapMsMax;
  return labels.map((label) => ({ ...label, atMs, isObserved }));
}

function leaderTermOf({ nodes, leaderId }: ClusterState): number {
  return Math.max(0, ...nodes.map(({ status }) => (status?.leader?.id === leaderId ? (status.term ?? 0) : 0)));
}

function memberEvents(before: ClusterState, after: ClusterState): Label[] {
  const removed = before.nodes.filter(({ id }) => !after.nodes.some((node) => node.id === id));
  return [
    ...removed.map(({ id }): Label => ({ text: `${id} was removed`, tone: "neutral" })),
    ...after.nodes.flatMap((node): Label[] => {
      const old = before.nodes.find(({ id }) => id === node.id);
      if (old === undefined) return [{ text: `${node.id} was added`, tone: "info" }];
      const changes = [reachChange(old, node), roleChange(old, node), linkChange(old, node)];
      return changes.flatMap((change) => (change ? { ...change, text: `${node.id} ${change.text}` } : []));
    }),
  ];
}

function reachChange(old: ShownNode, { status, role }: ShownNode): Label | undefined {
  if (status === undefined) {
    if (role === "stopped") return old.role === role ? undefined : { text: "is down", tone: "bad" };
    return old.status === undefined ? undefined : { text: "does not respond", tone: "bad" };
  }
  if ((status.uptimeMs ?? Number.POSITIVE_INFINITY) < (old.known?.uptimeMs ?? 0))
    return { text: "has restarted", tone: "good" };
  return old.status === undefined ? { text: "responds again", tone: "good" } : undefined;
}

function roleChange(old: ShownNode, node: ShownNode): Label | undefined {
  if (node.isVoter && !old.isVoter) return { text: "became a voter", tone: "good" };
  if (node.role === "repairing" && old.role !== "repairing") return { text: "waits for its resync", tone: "warn" };
  return isCampaigning(node) && !isCampaigning(old) ? { text: "asks for votes", tone: "warn" } : undefined;
}

function linkChange(old: ShownNode, { link, lag = 0, status }: ShownNode): Label | undefined {
  if (link === old.link || status === undefined) return undefined;
  if (link === "cut") return { text: "is cut off from the leader", tone: "bad" };
  if (link === "behind") return { text: "falls behind", tone: "warn" };
  if (link === "snapshot") return { text: "installs a snapshot", tone: "info" };
  if (link === "catching-up") return { text: `catches up on ${plural(lag, "entry", "entries")}`, tone: "info" };
  return link === "in-sync" && old.link !== "none" ? { text: "is in sync", tone: "good" } : undefined;
}
