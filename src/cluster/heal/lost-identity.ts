/**
 * @module
 * Recovers a directory whose `identity.json` is missing or damaged.
 */

import { readFile, realpath } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { loggerOf } from "../../base/logger.ts";
import {
  type DataDirectory,
  type NodeOrigin,
  newIncarnation,
  resolveLayout,
} from "../../storage/directory/data-directory.ts";
import { requireReadable } from "../../storage/directory/readable.ts";
import { findLostIdentity, isIdentityLost, restoreLostIdentity } from "../../storage/log/lost-identity.ts";
import { seedUrlsOf } from "../join/join.ts";
import type { NodeCalls } from "../join/node-calls.ts";
import { findCluster, rejoinPlan } from "../join/other-cluster.ts";
import { addressesOf } from "../options/addresses.ts";
import type { NodeOptions } from "../options/options.ts";
import { knownEndpoints } from "./known-members.ts";
import { keepIntactLog, resetDirectory } from "./set-aside.ts";

const pollMs = 500;

/**
 * Restores `identity.json` from the watermark. If that is lost too, the directory is unusable. Its data is then set
 * aside, once a cluster with a leader lists this node at the same addresses, and the node rejoins. Returns true only in
 * that case.
 *
 * Other damage is left to `openDataDirectory`, which reports it with advice.
 */
export async function healIdentity(options: NodeOptions, calls: NodeCalls): Promise<boolean> {
  const { id, data, heal: mayHeal } = options;
  if (!(await isIdentityLost(data))) return false;
  requireReadable(data); // Files that belong to another user are unreadable, not lost.
  const log = loggerOf(options.log);
  const problem = `identity.json in ${data} is missing or damaged`;
  if (!mayHeal) {
    if ((await findLostIdentity(data)) === null) return false;
    throw new StartError(`${problem}. Without --no-heal (heal: false) the node would restore it`);
  }
  if (await restoreLostIdentity(data)) {
    log.warn(`${problem}: it was restored from the watermark`);
    return false;
  }
  if (await belongsToOtherNode(data, id)) return false;
  const directory = await resolveLayout(await realpath(data), null);
  const found = await findMembership(directory, options, calls, () =>
    log.warn(`${problem}: waiting for a leader of its cluster`),
  );
  if (found === null) return false;
  await requireUnused(directory);
  await keepIntactLog(directory, log);
  await resetDirectory(directory, { nodeId: id, incarnation: newIncarnation(), ...found });
  log.error(
    `${problem}, and so is the watermark: ${id} joins as a new member; what was damaged is kept as *.damaged until it is ready`,
  );
  return true;
}

/** Whether the readable part of the file shows that the directory belongs to another node. */
async function belongsToOtherNode(data: string, id: string): Promise<boolean> {
  const text = await readFile(join(data, "identity.json"), "utf8").catch(() => "");
  const named = /"nodeId": "([^"]+)"/.exec(text)?.[1];
  return named !== undefined && named !== id;
}

/**
 * Returns null if no endpoint is known, or the cluster does not list this node at these addresses. Waits while no node
 * responds or there is no leader.
 */
async function findMembership(
  directory: DataDirectory,
  options: NodeOptions,
  calls: NodeCalls,
  onWait: () => void,
): Promise<{ readonly clusterId: string; readonly begin: NodeOrigin } | null> {
  const { id, peers = [], signal } = options;
  const identity = { nodeId: id, clusterId: "", incarnation: "", begin: { kind: "bootstrap" } } as const;
  const endpoints = await knownEndpoints(directory, identity, [...peers, ...seedUrlsOf(options.begin)]);
  const { httpAdvertise: httpAddr, raftAdvertise: raftAddr } = addressesOf(options);
  for (let isLogged = false; endpoints.length > 0; isLogged = true) {
    signal?.throwIfAborted();
    const found = await findCluster(calls, endpoints, null);
    if (found?.hasLeader === true && found.members.length > 0) {
      const begin = rejoinPlan(found, { id, httpAddr, raftAddr });
      return begin && { clusterId: found.clusterId, begin };
    }
    if (!isLogged) onWait();
    await sleep(pollMs, signal);
  }
  return null;
}

/** Throws a StartError if another process has the log open: the file may have been lost while that node runs. */
async function requireUnused({ path, logDirectory }: DataDirectory): Promise<void> {
  // Imported lazily: it loads LevelDB, whose absence must cause a clear error instead of breaking the import of Balsa.
  const { lockDirectory } = await import("../../storage/log/directory-lock.ts");
  await (await lockDirectory(join(logDirectory, "in-use"), path))();
}
