/**
 * @module
 * Warns if a node is told to join a cluster, while its directory already belongs to another one.
 */

import { sleep } from "../../base/async/timer.ts";
import { fingerprintOf, fingerprintPath } from "../../base/tls/fingerprint.ts";
import type { NodeOrigin } from "../../storage/directory/data-directory.ts";
import type { NodeOptions } from "../options/options.ts";
import type { AnnounceDependencies } from "./announce.ts";
import { seedUrlsOf } from "./join.ts";
import { membersIn } from "./node-calls.ts";

const timeoutMs = 2_000;
const pollMs = 1_000;
/** Nodes often start together, so the other one may not respond at once. */
const attemptsMax = 60;

type Dependencies = Pick<AnnounceDependencies, "clusterId" | "calls" | "own" | "signal" | "log">;

/**
 * Only warns: a directory always continues its own cluster. The URL that it once joined through is not queried, because
 * another server may have it by now. Never rejects.
 */
export async function warnOfIgnoredJoin(
  { begin, data }: Pick<NodeOptions, "begin" | "data">,
  origin: NodeOrigin,
  dependencies: Dependencies,
): Promise<void> {
  const urls = seedUrlsOf(begin);
  if (origin.kind === "join" && urls.includes(origin.url)) return;
  const { signal, log } = dependencies;
  for (let attempts = 0; attempts < attemptsMax && !signal.aborted; attempts += 1) {
    const url = urls[attempts % urls.length];
    if (url === undefined) return;
    const reason = await findReason(url, origin, dependencies);
    if (reason === null) return;
    if (reason !== undefined) {
      return log.warn(
        `this node does not join ${url}: ${data} ${reason}, and continues it. To join instead, give the node another, empty directory`,
      );
    }
    await sleep(pollMs, signal, { background: true });
  }
}

/** Null if the URL belongs to this node's cluster, and undefined if that is not known yet. */
async function findReason(
  url: string,
  origin: NodeOrigin,
  { clusterId, calls, own, signal }: Dependencies,
): Promise<string | null | undefined> {
  const limits = { timeoutMs, signal, memberOf: clusterId };
  const status = await calls.tryGet(own, "/status", limits);
  const members = membersIn(status).length;
  if (members === 0) return undefined;
  if (members === 1 && origin.kind === "bootstrap") {
    const isApplied = status?.body["appliedIndex"] === status?.body["lastLogIndex"];
    return isApplied ? "has bootstrapped a cluster of its own, which has no other member" : undefined;
  }
  const fingerprint = (await calls.tryGet(url, fingerprintPath, limits))?.body["fingerprint"];
  if (typeof fingerprint !== "string") return undefined;
  return fingerprint === fingerprintOf(clusterId) ? null : `belongs to another cluster, ${clusterId}`;
}
