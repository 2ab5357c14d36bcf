/**
 * @module
 * How many connections a node takes, by how many files its process may have open: when none is left, LevelDB cannot
 * write, and the node ends.
 */

import { readdirSync, readFileSync } from "node:fs";
import type { NodeOptions } from "../options/options.ts";

/** What of each kind a node has open at the same time at most. */
export interface ConnectionBounds {
  /** HTTP connections that are served. */
  readonly connectionsMax: number;
  /** HTTP connections beyond those: each may send one request, which is refused unless it asks how the node is. */
  readonly refusedConnectionsMax: number;
  readonly watchesMax: number;
  readonly peerConnectionsMax: number;
  /** Of peers that have not said yet who they are. */
  readonly peerStrangersMax: number;
  /** That it makes itself, for cache groups: to their owners and to HTTP origins. */
  readonly cacheConnectionsMax: number;
}

export interface OpenFiles {
  /** Of the process; infinite where there is none. */
  readonly limit: number;
  /** Before the node is started. */
  readonly open: number;
  /** Nodes that share the limit. */
  readonly nodes: number;
}

/** The bounds where no limit is in the way. */
export const fullBounds: ConnectionBounds = {
  connectionsMax: 12_000,
  refusedConnectionsMax: 1_000,
  watchesMax: 10_000,
  peerConnectionsMax: 64,
  peerStrangersMax: 32,
  cacheConnectionsMax: 512,
};

/** Threads, two databases while they compact, a snapshot on its way in and one on its way out. */
const ownFiles = 72;
/** LevelDB keeps that share of the limit for tables that it reads (`MaxOpenFiles` in its env_posix.cc). */
const tablesShare = 1 / 5;
/** Of connections that may send one request each, if there is no room for more beside those that are served. */
const refusedConnectionsMin = 64;
/** With fewer nobody could use the node. */
const connectionsMin = 16;
const peerConnectionsMin = 8;
const cacheConnectionsMin = 4;
/** Of the room that there is. */
const cacheShare = 1 / 20;

/** As many as there is room for beside the files that the node needs for itself. */
export function boundsWithin({ limit, open, nodes }: OpenFiles): ConnectionBounds {
  const room = ((1 - tablesShare) * limit - open) / nodes - ownFiles;
  const { connectionsMax, refusedConnectionsMax, watchesMax, peerConnectionsMax, peerStrangersMax } = fullBounds;
  // Peers are dialled as well, so that each may have two connections.
  const peerShare = Math.min(1, room / 4 / (2 * peerConnectionsMax + peerStrangersMax));
  const peers = Math.max(peerConnectionsMin, Math.floor(peerConnectionsMax * peerShare));
  const strangers = Math.max(peerConnectionsMin / 2, Math.floor(peerStrangersMax * peerShare));
  const caches = Math.max(cacheConnectionsMin, Math.min(fullBounds.cacheConnectionsMax, Math.floor(room * cacheShare)));
  const httpRoom = room - 2 * peers - strangers - caches;
  const refusedMin = Math.max(connectionsMin / 4, Math.min(refusedConnectionsMin, Math.floor(httpRoom / 10)));
  // Twice, since some that were refused are being closed while others come.
  const served = Math.max(connectionsMin, Math.min(connectionsMax, Math.floor(httpRoom - 2 * refusedMin)));
  const refused = Math.max(refusedMin, Math.min(refusedConnectionsMax, Math.floor((httpRoom - served) / 2)));
  return {
    connectionsMax: served,
    refusedConnectionsMax: refused,
    watchesMax: Math.floor((watchesMax / connectionsMax) * served),
    peerConnectionsMax: peers,
    peerStrangersMax: strangers,
    cacheConnectionsMax: caches,
  };
}

/** The bounds of one of `nodes` nodes that this process is to have; logs when its limit is in the way. */
export function chooseBounds(nodes: number, log: NodeOptions["log"]): ConnectionBounds {
  const files = readOpenFiles(nodes);
  const bounds = boundsWithin(files);
  const message = describeShortage(files, bounds);
  const fields = { openFilesMax: files.limit, connectionsMax: bounds.connectionsMax, watchesMax: bounds.watchesMax };
  if (message !== null) log({ level: "warn", actor: "main", message, fields });
  return bounds;
}

/** What an operator is told when the limit is in the way; null when it is not. */
export function describeShortage({ limit }: OpenFiles, bounds: ConnectionBounds): string | null {
  if (bounds.connectionsMax >= fullBounds.connectionsMax) return null;
  return (
    `this process may open ${limit} files, so this node takes ${bounds.connectionsMax} HTTP connections and ` +
    `${bounds.watchesMax} watches, not ${fullBounds.connectionsMax} and ${fullBounds.watchesMax}. For more, raise the ` +
    "limit: ulimit -n 32768, LimitNOFILE= of systemd, --ulimit nofile= of Docker"
  );
}

/** As it is now. `nodes` are to share it. */
export function readOpenFiles(nodes: number): OpenFiles {
  const { platform } = process;
  if (platform === "win32") return { limit: Number.POSITIVE_INFINITY, open: 0, nodes };
  return { limit: platform === "linux" ? limitInProc() : limitInReport(), open: readdirSync("/dev/fd").length, nodes };
}

/** The soft limit; Node.js has raised it to the hard one when it started. */
function limitInProc(): number {
  const [, soft = ""] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
  return soft === "" ? Number.POSITIVE_INFINITY : Number(soft);
}

/** The same as Node.js reports it, on every system but Windows. */
export function limitInReport(): number {
  const { report } = process; // Not imported: Deno's node:process lacks this export.
  if (report === undefined) return Number.POSITIVE_INFINITY;
  // It would look up the names of all whom the process is connected to, one after the other.
  const settings: typeof report & { excludeNetwork?: boolean } = report;
  const { excludeNetwork = false } = settings;
  settings.excludeNetwork = true;
  const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
  settings.excludeNetwork = excludeNetwork;
  const soft = userLimits?.open_files?.soft;
  return typeof soft === "number" ? soft : Number.POSITIVE_INFINITY;
}
