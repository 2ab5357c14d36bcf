/**
 * @module
 * Finds the leases whose end would fill the last space of a full disk. The command that ends a lease is tiny, but it
 * copies the lease's keys into the history.
 */

import { crc32 } from "node:zlib";
import { machineLimits } from "../../kv/limits.ts";
import { decodeLease } from "../../kv/machine/lease.ts";
import { leaseIdOfKey, rangeOf, rowPrefixes, successorOf } from "../../kv/rows/keys.ts";
import type { StateStorage } from "../../storage/state/state-storage.ts";
import { largeValueBytes } from "../../storage/state/values/separate.ts";

const page = { rowsMax: 4096, bytesMax: 1024 * 1024 };

/**
 * The ids of the leases that hold more than an ordinary expiry deletes. They are decimal text, because a message holds no
 * bigint. Once `isStopped` is true, the result is incomplete.
 */
export async function findLargeLeases(
  storage: Pick<StateStorage, "read">,
  isStopped: () => boolean,
): Promise<string[]> {
  const large: string[] = [];
  const range = { ...rangeOf(rowPrefixes.lease), ...page };
  while (!isStopped()) {
    const rows = await storage.read({ ...range });
    for (const { key, value } of rows) {
      const { keys, bytes } = decodeLease(key, value, crc32);
      // A large value is not copied on a full disk.
      if (Math.min(bytes, keys * largeValueBytes) > machineLimits.expiredBytesMax)
        large.push(String(leaseIdOfKey(key)));
    }
    const last = rows.at(-1);
    if (last === undefined) break;
    range.from = successorOf(last.key);
  }
  return large;
}
