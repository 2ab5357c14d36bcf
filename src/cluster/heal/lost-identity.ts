/**
 * @module
 * Recovers a directory whose `identity.json` is missing or damaged.
 */

import { readFile, realpath } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { type Beginning, type DataDirectory, layOut, newIncarnation } from "../../storage/directory/data-directory.ts";
import { requireReadable } from "../../storage/directory/readable.ts";
import { findLostIdentity, isIdentityLost, restoreLostIdentity } from "../../storage/log/lost-identity.ts";
import type { NodeCalls } from "../join/node-calls.ts";
import { findCluster, placeIn } from "../join/other-cluster.ts";
import { addressesOf } from "../options/addresses.ts";
import type { LogLine, NodeOptions } from "../options/options.ts";
import { knownPlaces } from "./known-members.ts";
import { beginAnew, keepIntactLog } from "./set-aside.ts";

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
  const say = (level: LogLine["level"], message: string): void =>
    options.log({ level, actor: "main", message, fields: {} });
  const what = `identity.json in ${data} is missing or damaged`;
  if (!mayHeal) {
    if ((await findLostIdentity(data)) === null) return false;
    throw new StartError(`${what}. Without --no-heal (heal: false) the node would restore it`);
  }
  if (await restoreLostIdentity(data)) {
    say("warn", `${what}: it was restored from the watermark`);
    return false;
  }
  if (await namesAnother(data, id)) return false;
  const directory = await layOut(await realpath(data), null);
  const found = await findPlace(directory, options, calls, () =>
    say("warn", `${what}: waiting for a leader of its cluster`),
  );
  if (found === null) return false;
  await requireUnused(directory);
  await keepIntactLog(directory, (message) => say("warn", message));
  await beginAnew(directory, { nodeId: id, incarnation: newIncarnation(), ...found });
  say(
    "error",
    `${what}, and so is the watermark: ${id} joins as a new member; what was damaged is kept as *.damaged until it is ready`,
  );
  return true;
}

/** Whether the readable part of the file shows that the directory belongs to another node. */
async function namesAnother(data: string, id: string): Promise<boolean> {
  const text = await readFile(join(data, "identity.json"), "utf8").catch(() => "");
  const named = /"nodeId": "([^"]+)"/.exec(text)?.[1];
  return named !== undefined && named !== id;
}

/**
 * Returns null if no endpoint is known, or the cluster does not list this node at these addresses. Waits while no node
 * responds or there is no leader.
 */
async function findPlace(
  directory: DataDirectory,
  options: NodeOptions,
  calls: NodeCalls,
  onWait: () => void,
): Promise<{ readonly clusterId: string; readonly begin: Beginning } | null> {
  const { id, peers = [], signal } = options;
  const begin: Beginning = options.begin.kind === "join" ? options.begin : { kind: "bootstrap" };
  const places = await knownPlaces(directory, { nodeId: id, clusterId: "", incarnation: "", begin }, peers);
  const { httpAdvertise: httpAddr, raftAdvertise: raftAddr } = addressesOf(options);
  for (let isSaid = false; places.length > 0; isSaid = true) {
    signal?.throwIfAborted();
    const found = await findCluster(calls, places, null);
    const place = found === null ? null : placeIn(found, { id, httpAddr, raftAddr });
    if (found !== null && place === null) return null;
    if (found?.hasLeader === true && place !== null) return { clusterId: found.clusterId, begin: place };
    if (!isSaid) onWait();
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
