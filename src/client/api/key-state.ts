/**
 * @module
 * The read behind `get`: from memory if the node has a read cache, and otherwise by a request.
 */

import { type ClusterLink, storeRevisionOf } from "../call/cluster-link.ts";
import type { ReadOptions } from "../call/range.ts";
import { errorOf, revisionIn } from "../call/response.ts";
import { keyPath } from "../support/bytes.ts";
import type { BufferedResponse } from "../transport/exchange.ts";
import type { KeyState } from "../transport/read-cache.ts";
import { parseExpires } from "./item.ts";
import { undefinedIfMissing } from "./key-values.ts";

export async function readKeyState(link: ClusterLink, path: string, options: ReadOptions): Promise<KeyState> {
  const { revision, minRevision, maxAgeMs, signal } = options;
  const cache = (revision ?? minRevision ?? maxAgeMs) === undefined ? link.readCache : undefined;
  // An invalid timeout and an aborted signal fail, wherever the result would come from.
  link.timeoutMsOf(options);
  signal?.throwIfAborted();
  const cached = cache?.find(path, link.cluster.revision);
  if (cached !== undefined) {
    link.cluster.revision = cached.revision;
    // Otherwise a loop that polls a key would stop the timer that changes it.
    await link.nextIteration();
    signal?.throwIfAborted();
    return cached;
  }
  const response = await link.read(path, [], options);
  const state = parseKeyState(response);
  if (cache !== undefined && cache.clusterId === link.clusterOf(response).id) cache.add(path, state);
  return state;
}

interface AppliedPut {
  readonly key: string;
  readonly value: Uint8Array;
  readonly modRevision: number;
  readonly expires: Date | undefined;
}

/** Spares the key's next get its request. */
export function addToReadCache(link: ClusterLink, response: BufferedResponse, put: AppliedPut): void {
  const cache = link.readCache;
  if (cache === undefined || cache.clusterId !== link.clusterOf(response).id) return;
  const { key, value, modRevision, expires } = put;
  cache.add(keyPath(key), { revision: modRevision, record: { value, modRevision, expires } });
}

/** Throws the error of any failure but a missing key. A proxy may drop the revision of that, which then counts as 0. */
function parseKeyState(response: BufferedResponse): KeyState {
  const { status, headers, body: value } = response;
  if (status !== 200)
    return { record: undefinedIfMissing(errorOf(response)), revision: Number(headers.get("balsa-revision")) || 0 };
  const record = { value, modRevision: revisionIn(response, "etag"), ...parseExpires(headers.get("balsa-expires")) };
  return { record, revision: storeRevisionOf(response) };
}
