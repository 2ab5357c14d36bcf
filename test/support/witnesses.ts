/**
 * @module
 * Clusters of cores that remember each other's disks, and what tests do to those.
 */

import { levelMax } from "../../src/codec/level.ts";
import type { RaftOptions } from "../../src/raft/options.ts";
import { CoreCluster } from "./core-cluster.ts";
import { type CoreDisk, type CoreNode, configurationOf } from "./core-node.ts";

export const ids: readonly string[] = ["a", "b", "c"];
/** A leader tells how far its followers are in less than so many ticks. */
export const noticeTicks = 31;

/** Nodes that remember each other's disks, as they do from level 2 on; a leads, and has written. */
export function clusterOf(
  nodes: readonly string[] = ids,
  level: number = levelMax,
  options: Partial<RaftOptions> = {},
): CoreCluster {
  const cluster = new CoreCluster(nodes, { ...options, levelMax: level }, { ...configurationOf(nodes), level });
  for (const node of cluster.nodes) {
    node.crash();
    node.options = { ...node.options, incarnation: node.id };
    node.disk.witness = null;
    node.restart();
  }
  cluster.elect("a");
  write(cluster, "old");
  return cluster;
}

export function write(cluster: CoreCluster, text: string): void {
  cluster.propose("a", text);
  cluster.settle();
}

export function restart(cluster: CoreCluster, ...nodes: readonly string[]): void {
  for (const id of nodes) cluster.node(id).restart();
  cluster.tick(1);
}

export function copyOf({ disk }: CoreNode): CoreDisk {
  return structuredClone(disk);
}

export function isAsking({ state }: CoreNode): boolean {
  return state.inquiry !== null;
}
