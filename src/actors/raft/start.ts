/**
 * @module
 * Starts the raft actor on its thread, with its peer links, channels and tick timer.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { ownCertificateFault } from "../../base/tls/node-identity.ts";
import type { RaftConfig } from "../protocol/config.ts";
import { monotonicMs } from "../runtime/clock.ts";
import type { ActorContext, RunningActor } from "../runtime/context.ts";
import { RaftRunner } from "./run-raft.ts";

/**
 * Resolves once peers can connect. The core starts when the log and the store have opened.
 *
 * Throws a `StartError` if the peer address cannot be bound, or the certificate belongs to another node.
 */
export async function startRaft(context: ActorContext<RaftConfig>): Promise<RunningActor> {
  const { peerTls, identity } = context.config;
  const own = peerTls.mode === "off" ? undefined : peerTls.credentials;
  const fault = own && ownCertificateFault(identity.nodeId, own.cert, own.admitsAnyNode);
  if (fault !== undefined) throw new StartError(fault);
  const runner = new RaftRunner(context, monotonicMs);
  await runner.start();
  return {
    stop: () => runner.stop(),
    setCuts: (cuts) => runner.setCuts(cuts),
    setAddresses: (advertised) => runner.setAddresses(advertised),
    setCredentials: (port, credentials) => {
      if (port === "peer") runner.setCredentials(credentials);
    },
    setInstance: ({ clusterVersionLimit }) => runner.limitClusterVersion(clusterVersionLimit),
    expectPeers: (peers) => runner.expectPeers(peers),
  };
}
