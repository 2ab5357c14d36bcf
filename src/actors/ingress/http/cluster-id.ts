/**
 * @module
 * `Balsa-Cluster-Id`: a response names its cluster, and a request may name the cluster that it is meant for.
 */

import { BalsaError } from "../../../errors/balsa-error.ts";
import type { Exchange } from "./exchange.ts";

/**
 * Adds the id to the response. Throws COMPACTED if the request names another cluster: its revisions and lease ids mean
 * something else here.
 */
export function identifyCluster(exchange: Exchange, clusterId: string): void {
  exchange.clusterId = clusterId;
  const expected = exchange.request.headers["balsa-cluster-id"];
  if (expected === undefined || expected === clusterId) return;
  throw new BalsaError(
    "COMPACTED",
    `the request names another cluster in Balsa-Cluster-Id; this is cluster ${clusterId}: read the state again`,
  );
}
