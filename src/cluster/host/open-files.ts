/**
 * @module
 * Derives a node's connection limits from the process's file descriptor limit. Without a free descriptor, LevelDB
 * cannot write and the node stops.
 *
 * The full bounds need about 16 200 descriptors, or 18 500 with all overflow connections. A limit of 1 024 allows about
 * 420 connections and 350 watches.
 */

import { readdirSync, readFileSync } from "node:fs";
import { type Logger } from "../../base/logger.ts";

/** The maximum number of concurrent connections of each kind. */
export interface ConnectionBounds {
  /** HTTP connections that are served. */
  readonly connectionsMax: number;
  /**
   * HTTP connections beyond `connectionsMax`. Each may send one request, which is rejected unless it asks for the
   * node's health or status.
   */
  readonly overflowConnectionsMax: number;
  readonly watchesMax: number;
  readonly peerConnectionsMax: number;
  /** Peer connections that have not completed the handshake. */
  readonly unidentifiedConnectionsMax: number;
  /** Outgoing connections of cache groups, to key owners and HTTP origins. */
  readonly cacheConnectionsMax: number;
}

export interface OpenFiles {
  /** The process's limit. Infinity if it has none. */
  readonly limit: number;
  /** Descriptors in use before the node starts. */
  readonly open: number;
  /** The number of nodes that share the limit. */
  readonly nodes: number;
}

/** The bounds when the descriptor limit is high enough. */
export const fullBounds: ConnectionBounds = {
  connectionsMax: 12_000,
  overflowConnectionsMax: 1_000,
  watchesMax: 10_000,
  peerConnectionsMax: 64,
  unidentifiedConnectionsMax: 32,
  cacheConnectionsMax: 512,
};

/** Descriptors for threads, two compacting databases, one incoming and one outgoing snapshot. */
const reservedFiles = 72;
/** LevelDB uses this share of the limit for open tables (`MaxOpenFiles` in its env_posix.cc). */
const tablesShare = 1 / 5;
/** Overflow connections that are reserved before served connections are allotted. */
const overflowConnectionsMin = 64;
/** With fewer connections the node would be unusable. */
const connectionsMin = 16;
const peerConnectionsMin = 8;
const cacheConnectionsMin = 4;
/** The share of the available descriptors for cache connections. */
const cacheShare = 1 / 20;

/** Returns the largest bounds that leave the node enough descriptors for its own files. */
export function boundsWithin({ limit, open, nodes }: OpenFiles): ConnectionBounds {
  const capacity = ((1 - tablesShare) * limit - open) / nodes - reservedFiles;
  const { connectionsMax, overflowConnectionsMax, watchesMax, peerConnectionsMax, unidentifiedConnectionsMax } =
    fullBounds;
  // Each peer may have two connections: one accepted and one dialled.
  const peerShare = Math.min(1, capacity / 4 / (2 * peerConnectionsMax + unidentifiedConnectionsMax));
  const peers = Math.max(peerConnectionsMin, Math.floor(peerConnectionsMax * peerShare));
  const unidentified = Math.max(peerConnectionsMin / 2, Math.floor(unidentifiedConnectionsMax * peerShare));
  const caches = Math.max(
    cacheConnectionsMin,
    Math.min(fullBounds.cacheConnectionsMax, Math.floor(capacity * cacheShare)),
  );
  const httpCapacity = capacity - 2 * peers - unidentified - caches;
  const overflowMin = Math.max(connectionsMin / 4, Math.min(overflowConnectionsMin, Math.floor(httpCapacity / 10)));
  // Counted twice, because some overflow connections are still closing while new ones arrive.
  const served = Math.max(connectionsMin, Math.min(connectionsMax, Math.floor(httpCapacity - 2 * overflowMin)));
  const overflow = Math.max(overflowMin, Math.min(overflowConnectionsMax, Math.floor((httpCapacity - served) / 2)));
  return {
    connectionsMax: served,
    overflowConnectionsMax: overflow,
    watchesMax: Math.floor((watchesMax / connectionsMax) * served),
    peerConnectionsMax: peers,
    unidentifiedConnectionsMax: unidentified,
    cacheConnectionsMax: caches,
  };
}

/** Returns the bounds for one of `nodes` nodes in this process. Logs a warning if the descriptor limit reduces them. */
export function chooseBounds(nodes: number, log: Logger): ConnectionBounds {
  const files = readOpenFiles(nodes);
  const bounds = boundsWithin(files);
  const message = describeShortage(files, bounds);
  const fields = { openFilesMax: files.limit, connectionsMax: bounds.connectionsMax, watchesMax: bounds.watchesMax };
  if (message !== null) log.warn(message, fields);
  return bounds;
}

/** The warning for the operator, or null if the descriptor limit is high enough. */
export function describeShortage({ limit }: OpenFiles, bounds: ConnectionBounds): string | null {
  if (bounds.connectionsMax >= fullBounds.connectionsMax) return null;
  return (
    `this process may open ${limit} files, so this node takes ${bounds.connectionsMax} HTTP connections and ` +
    `${bounds.watchesMax} watches, not ${fullBounds.connectionsMax} and ${fullBounds.watchesMax}. For more, raise the ` +
    "limit: ulimit -n 32768, LimitNOFILE= of systemd, --ulimit nofile= of Docker"
  );
}

/** Reads the current limit and usage. `nodes` nodes will share them. */
export function readOpenFiles(nodes: number): OpenFiles {
  const { platform } = process;
  if (platform === "win32") return { limit: Number.POSITIVE_INFINITY, open: 0, nodes };
  return { limit: platform === "linux" ? limitInProc() : limitInReport(), open: readdirSync("/dev/fd").length, nodes };
}

/** The soft limit, which Node.js raised to the hard limit at startup. */
function limitInProc(): number {
  const [, soft = ""] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
  return soft === "" ? Number.POSITIVE_INFINITY : Number(soft);
}

/** The soft limit from Node's diagnostic report, which has it on all systems except Windows. */
export function limitInReport(): number {
  const { report } = process;
  if (report === undefined) return Number.POSITIVE_INFINITY;
  // Otherwise the report does a sequential reverse DNS lookup for every connection.
  const settings: typeof report & { excludeNetwork?: boolean } = report;
  const { excludeNetwork = false } = settings;
  settings.excludeNetwork = true;
  const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
  settings.excludeNetwork = excludeNetwork;
  const soft = userLimits?.open_files?.soft;
  return typeof soft === "number" ? soft : Number.POSITIVE_INFINITY;
}
