/**
 * @module
 * Finds the launcher's nodes that were removed from their cluster, and still have a directory.
 */

import { join } from "node:path";
import { openDataDirectory } from "../../storage/directory/data-directory.ts";
import { type AppliedMembership, readMembership } from "../heal/known-members.ts";
import { withStoppedNode } from "../host/directory-claim.ts";

interface StoppedNode extends AppliedMembership {
  readonly id: string;
  readonly clusterId: string;
}

/**
 * Returns those of the nodes under `data` that the most recent member of their cluster does not list. A node's own state
 * proves nothing: it may have missed its removal, or the others may still need its vote to learn of it.
 */
export async function findRemoved(data: string, ids: readonly string[]): Promise<readonly string[]> {
  if (ids.length < 2) return [];
  const nodes = (await Promise.all(ids.map((id) => readNode(join(data, id), id)))).filter((node) => node !== null);
  const members = nodes.filter((node) => lists(node, node.id)).sort((a, b) => b.appliedIndex - a.appliedIndex);
  return nodes.flatMap(({ id, clusterId }) => {
    const latest = members.find((member) => member.clusterId === clusterId);
    return latest === undefined || lists(latest, id) ? [] : [id];
  });
}

function lists({ members }: StoppedNode, id: string): boolean {
  return Object.hasOwn(members, id);
}

/** Null if the node has not joined yet, or its directory is damaged or in use. The node reports that when it starts. */
function readNode(directory: string, id: string): Promise<StoppedNode | null> {
  return withStoppedNode(directory, async (root) => {
    const { identity, stateDirectory } = await openDataDirectory(root, { nodeId: id });
    if (identity === null) return null;
    const membership = await readMembership(stateDirectory);
    return membership && { ...membership, id, clusterId: identity.clusterId };
  }).catch(() => null);
}
