/**
 * @module
 * Clusters of cores that remember each other's disks, and what tests do to those.
 */

import type { RaftOptions } from "../../src/raft/options.ts";
import { levelMax } from "../../src/storage/format/level.ts";
import { CoreCluster } from "./core-cluster.ts";
import { type CoreDisk, type CoreNode, configurationOf, memberOf } from "./core-node.ts";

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
  giveDirectories(cluster);
  cluster.elect("a");
  write(cluster, "old");
  return cluster;
}

/** The configuration does not name these voters' directories: an older release has promoted them. */
export function clusterWithUnnamed(...unnamed: readonly string[]): CoreCluster {
  const configuration = configurationOf(ids);
  const members = { ...configuration.members };
  for (const id of unnamed) members[id] = { ...memberOf(id), incarnation: "" };
  const cluster = new CoreCluster(ids, { levelMax }, { ...configuration, members });
  giveDirectories(cluster);
  return cluster;
}

function giveDirectories(cluster: CoreCluster): void {
  for (const node of cluster.nodes) {
    node.crash();
    node.options = { ...node.options, incarnation: node.id };
    node.disk.witness = null;
    node.restart();
  }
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
