/**
 * @module
 * Builds each actor's config from the node's options.
 */

import type {
  Addresses,
  IngressConfig,
  LogConfig,
  RaftConfig,
  StoreConfig,
  StoredIdentity,
} from "../actors/protocol/config.ts";
import type { ThreadsOptions } from "../actors/runtime/threads.ts";
import { originUrl } from "../base/cache/group-rules.ts";
import type { DataDirectory, NodeOrigin } from "../storage/directory/data-directory.ts";
import type { DirectoryWatch } from "../storage/directory/directory-watch.ts";
import { memoryScaleOf, resourceLimitsOf } from "./host/container-memory.ts";
import type { NodeCredentials } from "./host/node-credentials.ts";
import type { ConnectionBounds } from "./host/open-files.ts";
import type { ManagedOptions } from "./join/managed-member.ts";
import type { NodeCalls } from "./join/node-calls.ts";
import { defaults, nodeLimits, raftOptions, stateAgeMsMax } from "./options/defaults.ts";
import type { NodeOptions } from "./options/options.ts";
import { programCachesOf } from "./options/program-caches.ts";
import { consoleDirectory, packageVersion, type ThreadName, threadEntry } from "./package-files.ts";

export interface NodeConfig {
  readonly options: NodeOptions;
  readonly addresses: Addresses;
  readonly directory: DataDirectory;
  readonly directoryWatch: DirectoryWatch;
  readonly identity: StoredIdentity;
  readonly begin: NodeOrigin;
  readonly origin: number;
  readonly seed: number;
  readonly localTokenHash: Uint8Array;
  readonly hasProgram: boolean;
  readonly isPrivate?: boolean;
  readonly nodeTokenFile?: string | undefined;
  readonly connections: ConnectionBounds;
  /** The container's memory limit, or Infinity. */
  readonly containerBytes: number;
  readonly nodesInProcess: number;
  readonly calls: NodeCalls;
  readonly credentials: NodeCredentials;
  readonly managed?: ManagedOptions | undefined;
}

export function actorSpecsOf(config: NodeConfig): ThreadsOptions["actors"] {
  // Only the second entry has the code of etcd's API.
  const ingress = config.addresses.etcdListen === undefined ? "ingress" : "ingress-etcd";
  const threadOf = (actor: keyof ThreadsOptions["actors"], entry: ThreadName = actor) => ({
    entry: threadEntry(entry),
    limits: resourceLimitsOf(actor, config.containerBytes),
  });
  return {
    log: { ...threadOf("log"), config: logConfig(config) },
    store: { ...threadOf("store"), config: storeConfig(config) },
    raft: { ...threadOf("raft"), config: raftConfig(config) },
    ingress: { ...threadOf("ingress", ingress), config: ingressConfig(config) },
  };
}

function logConfig({ identity, directory, directoryWatch }: NodeConfig): LogConfig {
  const { path: dataDirectory, logDirectory, watermarkFile } = directory;
  return { identity, dataDirectory, directory: logDirectory, watermarkFile, held: directoryWatch.held };
}

function storeConfig({ identity, directory, origin, options }: NodeConfig): StoreConfig {
  return {
    identity,
    stateDirectory: directory.stateDirectory,
    snapshotDirectory: directory.snapshotDirectory,
    logDirectory: directory.logDirectory,
    jobEntry: threadEntry("job").href,
    origin,
    historyBytesMax: options.historyBytesMax ?? defaults.historyBytesMax,
    historyYields: options.historyBytesMax === undefined,
  };
}

function raftConfig(config: NodeConfig): RaftConfig {
  const { identity, begin, addresses, options, seed, connections, credentials, managed } = config;
  const { snapshotLogBytes = defaults.snapshotLogBytes } = options;
  const { peerQueueBytesMax, frameBytesMax } = nodeLimits;
  const memoryScale = memoryScaleOf(config.containerBytes, config.nodesInProcess);
  return {
    identity,
    addresses,
    peerTls: credentials.of("peer"),
    options: { ...raftOptions(identity.nodeId, seed, { ...options, snapshotLogBytes }), ...managed?.limits },
    bootstrap: begin.kind === "bootstrap",
    ...(begin.kind === "found" ? { founding: begin } : {}),
    snapshotLogBytes,
    usesLogAllowance: options.snapshotLogBytes === undefined,
    // The clients of etcd's API expect to decide on compactions themselves.
    shortensHistory:
      managed !== undefined && options.historyBytesMax === undefined && addresses.etcdListen === undefined,
    successorWaitMs: managed?.successorWaitMs,
    // The queue must hold the largest frame with its length field.
    peerQueueBytesMax: Math.max(frameBytesMax + 4, memoryScale * peerQueueBytesMax),
    frameBytesMax,
    takesPeers: config.isPrivate !== true,
    peerConnectionsMax: connections.peerConnectionsMax,
    unidentifiedConnectionsMax: connections.unidentifiedConnectionsMax,
  };
}

function ingressConfig(config: NodeConfig): IngressConfig {
  const { identity, begin, addresses, options, origin, connections, credentials } = config;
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
    refusedConnectionsMax: connections.overflowConnectionsMax,
    watchesMax: connections.watchesMax,
    memoryScale: memoryScaleOf(config.containerBytes, config.nodesInProcess),
    pendingRequestsMax: nodeLimits.pendingRequestsMax,
    proposalsInFlightMax: nodeLimits.proposalsInFlightMax,
    allowedHosts: options.allowedHosts,
    corsOrigins: options.corsOrigins,
    consoleDirectory: options.ui === false ? undefined : consoleDirectory(),
    playgroundUrl: process.env["BALSA_PARENT_CONSOLE"],
    tokens: options.tokens ?? "off",
    auditPrefixes: options.auditPrefixes,
    cacheOrigins: (options.cacheOrigins ?? []).map((url) => originUrl(url) ?? url),
    programCaches: programCachesOf(options.caches ?? {}),
    localTokenHash: config.localTokenHash,
    hasProgram: config.hasProgram,
    privateDirectory: config.isPrivate === true ? config.directory.path : undefined,
    ...(options.nodeToken === undefined ? {} : { nodeToken: options.nodeToken }),
    nodeTokenFile: config.nodeTokenFile,
    cacheConnectionsMax: connections.cacheConnectionsMax,
    stateAgeMsMax: stateAgeMsMax(options),
    tickMs: options.tickMs,
    electionTimeoutTicks: options.electionTimeoutTicks,
    historyBytesMax: options.historyBytesMax ?? defaults.historyBytesMax,
    defaultTimeoutMs: nodeLimits.defaultTimeoutMs,
    slowRequestMs: options.slowRequestMs,
    leaseReads: options.leaseReads,
    peersAwaited: begin.kind === "bootstrap" ? (options.peers ?? []).length : 0,
  };
}
