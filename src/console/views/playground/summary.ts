/**
 * @module
 * Sums up what the playground's nodes report about themselves.
 */

import type { PlaygroundNode } from "../../../base/playground.ts";

/** A node that another has replaced may still report itself as leader, in an older term. */
export function newestLeaderOf(nodes: readonly PlaygroundNode[]): PlaygroundNode | undefined {
  const term = Math.max(...nodes.map(({ status }) => status?.term ?? 0));
  return nodes.find(({ status }) => status?.role === "leader" && status.term === term);
}

export function summaryOf(nodes: readonly PlaygroundNode[]): string {
  const leader = newestLeaderOf(nodes);
  // A process that has just started takes no part in the cluster until it responds.
  const isUp = ({ state, status }: PlaygroundNode): boolean =>
    state === "running" || (state === "starting" && status !== null);
  const connected = nodes.filter((node) => isUp(node) && (!node.partitioned || nodes.length === 1));
  const head = leader?.status ? `The leader is ${leader.id}, in term ${leader.status.term}` : "There is no leader";
  return `${head}. Nodes that are up and connected: ${connected.length} of ${nodes.length}.`;
}
