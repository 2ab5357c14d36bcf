/**
 * @module
 * Helpers for the rollback tests: operations on a cluster, and expectations for all its nodes.
 */

import { expect } from "chai";
import type { Configuration } from "../../../../src/raft/types.ts";
import type { CoreCluster } from "../../../support/core-cluster.ts";
import { type CoreDisk, type CoreNode, memberOf } from "../../../support/core-node.ts";
import { copyOf } from "../../../support/peer-records.ts";

/** Runs `meanwhile`, then stops the node and restores its earlier disk. */
export function rollBack(cluster: CoreCluster, id: string, meanwhile: () => void): CoreNode {
  const node = cluster.node(id);
  const copy = copyOf(node);
  meanwhile();
  node.crash();
  node.disk = copy;
  return node;
}

/** Runs another process under the node's id, on the given disk. */
export function runAs(node: CoreNode, incarnation: string, disk: CoreDisk): void {
  node.crash();
  node.options = { ...node.options, incarnation };
  node.disk = disk;
  node.restart();
}

export function crashAll(cluster: CoreCluster): void {
  for (const node of cluster.nodes) node.crash();
}

/** Leader a adds a new voter, which knows this configuration and has peer records of the others. */
export function addVoter(cluster: CoreCluster, id: string, configuration: Configuration): CoreNode {
  const node = cluster.add(id, configuration);
  node.options = { ...node.options, incarnation: id };
  node.disk.witness = null;
  node.restart();
  cluster.change("a", { steps: [{ kind: "addVoter", nodeId: id, member: memberOf(id) }], transition: "auto" });
  cluster.settle();
  return node;
}

/** Every node has executed these commands, in this order, and no others. */
export function expectEverywhere(cluster: CoreCluster, commands: readonly string[]): void {
  for (const node of cluster.nodes) expect(node.commands, node.id).to.deep.equal(commands);
}
