/**
 * @module
 * Builds each actor's config from the node's options.
 */

import type {
  Addresses,
  Identity,
  IngressConfig,
  LogConfig,
  RaftConfig,
  StoreConfig,
} from "../actors/protocol/config.ts";
import type { ActorName } from "../actors/runtime/context.ts";
import { originUrl } from "../base/cache/group-rules.ts";
import type { Beginning, DataDirectory } from "../storage/directory/data-directory.ts";
import type { NodeCredentials } from "./host/node-credentials.ts";
import type { ConnectionBounds } from "./host/open-files.ts";
import type { NodeCalls } from "./join/node-calls.ts";
import { defaults, nodeLimits, raftOptions, stateAgeMsMax } from "./options/defaults.ts";
import type { NodeOptions } from "./options/options.ts";
import { programCachesOf } from "./options/program-caches.ts";
import { packageVersion, threadEntry } from "./package-files.ts";

export interface NodeMakings {
  readonly options: NodeOptions;
  readonly addresses: Addresses;
  readonly directory: DataDirectory;
  readonly identity: Identity;
  readonly begin: Beginning;
  readonly origin: number;
  readonly seed: number;
  readonly localTokenHash: Uint8Array;
  readonly hasProgram: boolean;
  readonly nodeTokenFile?: string | undefined;
  readonly connections: ConnectionBounds;
  readonly calls: NodeCalls;
  readonly credentials: NodeCredentials;
}

export function actorsOf(makings: NodeMakings): Record<ActorName, { readonly entry: URL; readonly config: unknown }> {
  return {
    log: { entry: threadEntry("log"), config: logConfig(makings) },
    store: { entry: threadEntry("store"), config: storeConfig(makings) },
    raft: { entry: threadEntry("raft"), config: raftConfig(makings) },
    ingress: { entry: threadEntry("ingress"), config: ingressConfig(makings) },
  };
}

function logConfig({ identity, directory }: NodeMakings): LogConfig {
  const { path: dataDirectory, logDirectory, watermarkFile } = directory;
  return { identity, dataDirectory, directory: logDirectory, watermarkFile };
}

function storeConfig({ identity, directory, origin, options }: NodeMakings): StoreConfig {
  return {
    identity,
    stateDirectory: directory.stateDirectory,
    snapshotDirectory: directory.snapshotDirectory,
    logDirectory: directory.logDirectory,
    jobEntry: threadEntry("job").href,
    origin,
    historyBytesMax: options.historyBytesMax,
  };
}

function raftConfig({ identity, begin, addresses, options, seed, connections, credentials }: NodeMakings): RaftConfig {
  const { snapshotLogBytes = defaults.snapshotLogBytes } = options;
  return {
    identity,
    addresses,
    peerTls: credentials.of("peer"),
    options: raftOptions(identity.nodeId, seed, { ...options, snapshotLogBytes }),
    bootstrap: begin.kind === "bootstrap",
    snapshotLogBytes,
    usesLogAllowance: options.snapshotLogBytes === undefined,
    peerQueueBytesMax: nodeLimits.peerQueueBytesMax,
    frameBytesMax: nodeLimits.frameBytesMax,
    peerConnectionsMax: connections.peerConnectionsMax,
    peerStrangersMax: connections.peerStrangersMax,
  };
}

function ingressConfig(makings: NodeMakings): IngressConfig {
  const { identity, begin, addresses, options, origin, connections, credentials } = makings;
  return {
    identity,
    addresses,
    httpTls: credentials.of("http"),
    peerTls: credentials.of("peer"),
    origin,
    version: packageVersion(),
    startedAtMs: Date.now(),
    keyBytesMax: nodeLimits.keyBytesMax,
    valueBytesMax: options.valueBytesMax,
    bodyBytesMax: Math.max(options.valueBytesMax, defaults.valueBytesMax) * 2,
    headerBytesMax: nodeLimits.headerBytesMax,
    connectionsMax: connections.connectionsMax,
    refusedConnectionsMax: connections.refusedConnectionsMax,
    watchesMax: connections.watchesMax,
    pendingRequestsMax: nodeLimits.pendingRequestsMax,
    proposalsInFlightMax: nodeLimits.proposalsInFlightMax,
    allowedHosts: options.allowedHosts,
    corsOrigins: options.corsOrigins,
    tokens: options.tokens ?? "off",
    cacheOrigins: (options.cacheOrigins ?? []).map((url) => originUrl(url) ?? url),
    programCaches: programCachesOf(options.caches ?? {}),
    localTokenHash: makings.localTokenHash,
    hasProgram: makings.hasProgram,
    ...(options.nodeToken === undefined ? {} : { nodeToken: options.nodeToken }),
    nodeTokenFile: makings.nodeTokenFile,
    cacheConnectionsMax: connections.cacheConnectionsMax,
    stateAgeMsMax: stateAgeMsMax(options),
    defaultTimeoutMs: nodeLimits.defaultTimeoutMs,
    slowRequestMs: options.slowRequestMs,
    leaseReads: options.leaseReads,
    peersAwaited: begin.kind === "bootstrap" ? (options.peers ?? []).length : 0,
  };
}
