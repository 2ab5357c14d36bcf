/**
 * @module
 * What a process asks the instance that another process runs in its directory. No request carries credentials, since
 * `owner.json` may be from an earlier run, and another program may have its port by now.
 */

import { Agent } from "node:https";
import { fingerprintOf, fingerprintPath } from "../../base/tls/fingerprint.ts";
import { exchangeJson, type JsonResponse } from "../../cluster/join/http-exchange.ts";
import type { Owner } from "../directory.ts";

/** Skips verification: the request stays on this machine. */
const agent = new Agent({ rejectUnauthorized: false });

/** A node that requires tokens ignores the cluster id of a probe, so its fingerprint has to match. */
export async function isReady({ url }: Owner, clusterId: string | undefined): Promise<boolean> {
  if ((await get(url, "/readyz", clusterId))?.status !== 200) return false;
  if (clusterId === undefined) return true;
  const response = await get(url, fingerprintPath, clusterId);
  // An instance without a node has no fingerprint.
  return response !== null && (response.status !== 200 || response.body["fingerprint"] === fingerprintOf(clusterId));
}

function get(url: string, path: string, clusterId: string | undefined): Promise<JsonResponse | null> {
  const options = { timeoutMs: 1_000, clusterId, ...(url.startsWith("https:") && { agent }) };
  return exchangeJson("GET", `${url}${path}`, undefined, options).catch(() => null);
}
