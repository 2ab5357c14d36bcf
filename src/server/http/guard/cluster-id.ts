/**
 * @module
 * `Balsa-Cluster-Id`: a response names its cluster, and a request may name the cluster that it is meant for.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Exchange } from "../exchange/exchange.ts";

/**
 * The id of this node's cluster. Null while the node is bootstrapping one: it may only have lost its directory, and
 * clients must not mistake that for a replaced cluster.
 */
export type CurrentClusterId = () => string | null;

/**
 * Adds the id to the response. Throws COMPACTED if the request names another cluster: its revisions and lease ids mean
 * something else here. Throws NO_LEADER if that is not decided yet.
 */
export function identifyCluster(exchange: Exchange, current: CurrentClusterId): void {
  exchange.clusterId = current;
  const expected = exchange.request.headers["balsa-cluster-id"];
  if (expected === undefined) return;
  const clusterId = current();
  if (clusterId === null) throw new BalsaError("NO_LEADER", "this node does not know yet which cluster it belongs to");
  if (expected === clusterId) return;
  throw new BalsaError(
    "COMPACTED",
    `the request names another cluster in Balsa-Cluster-Id; this is cluster ${clusterId}: read the state again`,
  );
}
