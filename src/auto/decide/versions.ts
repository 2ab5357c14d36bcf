/**
 * @module
 * The cluster versions of the listed instances. A client must be able to take a voter's slot at any time, so it holds
 * the cluster version back as a member does.
 */

import { clusterVersionMin } from "../../storage/format/cluster-version.ts";
import { addressOf, latestStatus, nodesOf, outdatedPeers, processesOf } from "./survey.ts";
import type { Situation } from "./types.ts";

/** The highest cluster version that every listed instance supports. */
export function clusterVersionLimit({ polls, process, options, record }: Situation): number {
  if (polls.length === 0) return clusterVersionMin;
  const versions = polls.flatMap((poll) => {
    const status = latestStatus(poll);
    if (status === undefined) return poll.address === options.httpAddr ? [] : [clusterVersionMin];
    return status.name === record.name ? [status.clusterVersionMax] : [];
  });
  return Math.min(process.clusterVersionMax, ...versions);
}

/** The error to log if listed instances cannot share a cluster with this one, as after a rollback. */
export function versionError(situation: Situation): string | null {
  const outdated = outdatedPeers(situation).map(({ address }) => address);
  if (outdated.length > 0) {
    return (
      `the Balsa at ${outdated.sort().join(", ")} is too old to share a cluster with this one. Stop this deploy, and ` +
      "keep the instances that hold the data running. Then upgrade by way of Balsa 0.15: see docs/operate/upgrade.md"
    );
  }
  const { stage } = situation.record;
  if (stage.kind !== "settled") return null;
  const nodes = [situation.node, ...nodesOf(situation, stage.clusterId).map(({ node }) => node)];
  const version = Math.max(...nodes.map((node) => node?.clusterVersion ?? 0));
  const older = processesOf(situation).filter(({ clusterVersionMax }) => clusterVersionMax < version);
  if (older.length === 0) return null;
  const addresses = older.map((peer) => addressOf(situation, peer)).sort();
  return (
    `the Balsa at ${addresses.join(", ")} is too old for cluster version ${version}, and cannot hold the data. ` +
    "Stop this deploy: if such instances replace the newer ones, the cluster is lost"
  );
}
