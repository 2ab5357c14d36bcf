/**
 * @module
 * The configuration of the in-memory node: a real node's defaults, except where they depend on time passing.
 */

import { randomBytes } from "node:crypto";
import type { IngressConfig, RaftConfig } from "../actors/protocol/config.ts";
import type { StoreOptions } from "../actors/store/state.ts";
import { defaults, nodeLimits, raftOptions, stateAgeMsMax } from "../cluster/options/defaults.ts";
import { historyAgeMax, historyRevisionsMin } from "../kv/machine/trim.ts";
import { itemsPerStep } from "../kv/rows/steps.ts";

/** The node's address in URLs and messages. Nothing listens on it, and nothing connects to it. */
export const memoryAddress = "localhost:1";

const origin = 1;
const connectionsMax = 100_000;
const withoutTls = { mode: "off" } as const;

export interface MemoryConfig {
  readonly raft: RaftConfig;
  readonly store: StoreOptions;
  readonly ingress: IngressConfig;
}

export function memoryConfig(nowMs: number, valueBytesMax: number = defaults.valueBytesMax): MemoryConfig {
  const { historyBytesMax, snapshotLogBytes } = defaults;
  const clusterId = randomBytes(16).toString("hex");
  const incarnation = randomBytes(16).toString("hex");
  const identity = { nodeId: "memory", clusterId, incarnation };
  const addresses = {
    httpListen: memoryAddress,
    httpAdvertise: memoryAddress,
    raftListen: "localhost:2",
    raftAdvertise: "localhost:2",
  };
  const shared = { ...nodeLimits, identity, addresses, peerTls: withoutTls };
  const limits = { bytesMax: historyBytesMax, ageMax: historyAgeMax, revisionsMin: historyRevisionsMin };
  return {
    raft: {
      ...shared,
      // With ticks of 1 ms, leases expire exactly.
      options: raftOptions(identity.nodeId, 1, { ...defaults, tickMs: 1, leaseReads: false }),
      bootstrap: true,
      snapshotLogBytes,
      usesLogAllowance: false,
      peerConnectionsMax: 0,
      unidentifiedConnectionsMax: 0,
    },
    store: { origin, limits, batchEntriesMax: 512, itemsPerStep, dueRowsMax: 256, redoBytesMax: 0 },
    ingress: {
      ...shared,
      httpTls: withoutTls,
      origin,
      version: "memory",
      startedAtMs: nowMs,
      valueBytesMax,
      bodyBytesMax: 2 * Math.max(valueBytesMax, defaults.valueBytesMax),
      connectionsMax,
      refusedConnectionsMax: 0,
      watchesMax: connectionsMax,
      allowedHosts: [],
      corsOrigins: [],
      tokens: "accepted",
      cacheOrigins: [],
      programCaches: [],
      localTokenHash: randomBytes(32),
      hasProgram: false,
      cacheConnectionsMax: 0,
      stateAgeMsMax: stateAgeMsMax(defaults),
      slowRequestMs: 0,
      leaseReads: false,
      peersAwaited: 0,
    },
  };
}
