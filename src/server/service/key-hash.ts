/**
 * @module
 * A checksum of all keys at one revision, by which an operator compares members.
 */

import { crc32 } from "node:zlib";
import type { ReadView } from "../../kv/state-view.ts";

const step = { rowsMax: 1024, bytesMax: 256 * 1024 };
const everything = { from: new Uint8Array(0), to: null };

/** `revision` must be readable. `proceed` is awaited between steps; if it resolves with false, the result is undefined. */
export async function hashKeys(
  view: ReadView,
  revision: number,
  proceed: () => Promise<boolean>,
): Promise<number | undefined> {
  const cursor = view.range({ range: everything, order: "asc", revision, values: true });
  let hash = crc32("keys");
  try {
    do {
      const { items, done } = await cursor.next(step);
      for (const { key, value, createRevision, modRevision, version, leaseId, expiresAt = 0 } of items) {
        hash = crc32(
          [key.length, value?.length, createRevision, modRevision, version, leaseId, expiresAt].join(),
          hash,
        );
        hash = crc32(key, hash);
        // zlib takes an empty buffer without memory for a request of its initial value.
        if (value !== null && value.length > 0) hash = crc32(value, hash);
      }
      if (done) return hash;
    } while (await proceed());
    return undefined;
  } finally {
    await cursor.close();
  }
}
