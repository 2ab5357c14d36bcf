/**
 * @module
 * Starts the core once the log and the store have opened and this node's addresses are known.
 */

import { StartError } from "../../../base/errors/balsa-error.ts";
import { clusterVersionOf } from "../../../raft/members/configuration.ts";
import { bootstrap, createRaft, found } from "../../../raft/start.ts";
import type { Configuration } from "../../../raft/types.ts";
import { bootFrom, isPristine } from "../boot.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/**
 * Creates the core once both have reported their contents. If a snapshot must be installed first, requests that
 * instead.
 */
export function bootWhenOpened(state: RaftActorState, effects: RaftActorEffects): void {
  const { config, advertised, logOpened, storeOpened } = state;
  if (advertised === null || logOpened === null || storeOpened === null || state.core !== null) return;
  const next = bootFrom(logOpened, storeOpened);
  if (next.kind === "install") {
    effects.toStore.push({ kind: "installSnapshot", snapshot: next.snapshot });
    return;
  }
  checkClusterVersion(next.boot.configuration, config.options.clusterVersionMax);
  state.core = createRaft({ ...config.options, incarnation: config.identity.incarnation }, next.boot);
  state.appliedIndex = next.boot.appliedIndex;
  state.emittedConfiguration = next.boot.configuration;
  state.newestSnapshot = logOpened.snapshot;
  effects.toStore.push({ kind: "keepSnapshot", snapshot: logOpened.snapshot });
  if (logOpened.logStart.index > 0) state.obsoleteBelow = logOpened.logStart.index;
  if (!isPristine(logOpened)) return;
  if (config.founding !== undefined) return found(state.core, config.founding);
  if (!config.bootstrap) return;
  bootstrap(state.core, {
    httpAddr: advertised.httpAdvertise,
    raftAddr: advertised.raftAdvertise,
    incarnation: config.identity.incarnation,
    standing: "voter",
  });
}

/** Throws a `StartError` if a configuration in this node's log or state has a cluster version above this release's. */
export function checkClusterVersion(configuration: Configuration, clusterVersionMax: number): void {
  const clusterVersion = clusterVersionOf(configuration);
  if (clusterVersion <= clusterVersionMax) return;
  throw new StartError(
    `this node's data has cluster version ${clusterVersion}, and this release reads up to cluster version ${clusterVersionMax}: ` +
      "start the node with the later release that it had",
  );
}
