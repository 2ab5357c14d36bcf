/**
 * @module
 * Describes the state of the playground's nodes, and its changes, in sentences.
 */

import type { PlaygroundNode, ProcessState } from "../../../base/playground.ts";

/** A node that another has replaced may still report itself as leader, in an older term. */
export function leaderOf(nodes: readonly PlaygroundNode[]): PlaygroundNode | undefined {
  const term = Math.max(...nodes.map(({ status }) => status?.term ?? 0));
  return nodes.find(({ status }) => status?.role === "leader" && status.term === term);
}

export function summaryOf(nodes: readonly PlaygroundNode[]): string {
  const leader = leaderOf(nodes);
  const connected = nodes.filter(
    ({ state, partitioned }) => (state === "running" || state === "starting") && (!partitioned || nodes.length === 1),
  );
  const head = leader?.status ? `The leader is ${leader.id}, in term ${leader.status.term}` : "There is no leader";
  return `${head}. Nodes that are up and connected: ${connected.length} of ${nodes.length}.`;
}

const stateTexts: Readonly<Record<ProcessState, string>> = {
  starting: "is starting",
  running: "is running",
  paused: "is paused",
  stopping: "is stopping",
  down: "is down",
};

export function changesBetween(before: readonly PlaygroundNode[], after: readonly PlaygroundNode[]): string[] {
  return after.flatMap((node) => {
    const last = before.find(({ id }) => id === node.id) ?? node;
    const { state, status, partitioned } = node;
    const isNewProcess = node.pid !== null && node.pid !== last.pid;
    const isNewRole = status !== null && (status.role !== last.status?.role || status.term !== last.status.term);
    const changes = [
      isNewProcess && "has restarted",
      !isNewProcess && state !== last.state && stateTexts[state],
      partitioned !== last.partitioned && (partitioned ? "is cut off from the others" : "is connected again"),
      isNewRole && `is ${status.role} in term ${status.term}`,
    ];
    return changes.filter((change) => change !== false).map((change) => `${node.id} ${change}`);
  });
}
