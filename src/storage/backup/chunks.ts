/**
 * @module
 * Encodes a read view of the state as a backup.
 */

import type { LeaseId } from "../../kv/rows/lease-id.ts";
import type { KeyItem } from "../../kv/rows/record.ts";
import type { ReadView } from "../../kv/state-view.ts";
import { BackupEncoder } from "./encoder.ts";
import type { BackupKey } from "./format.ts";
import { formatVersions } from "./format.ts";

/** How much is read, encoded and hashed in one step. The thread's other work waits for each step. */
const step = { rowsMax: 256, bytesMax: 64 * 1024 };
const leasesPerBlock = 512;
const metadataItemsPerBlock = 64;
const everything = { from: new Uint8Array(0), to: null };

export interface BackupSource {
  /** The cluster that the state belongs to. */
  readonly clusterId: string;
  /** Whether to include tokens. They are optional, because a backup is often restored by someone else. */
  readonly withTokens: boolean;
  /** The ids of revoked nodes. */
  readonly revoked?: readonly string[] | undefined;
}

/** Yields the whole file in chunks. Call it as soon as the view is open, because it reads `metadata`. */
export function backupChunks(
  view: ReadView,
  { clusterId, withTokens, revoked = [] }: BackupSource,
): AsyncGenerator<Buffer, void, void> {
  // A restored cluster has other members, so their URLs are left out.
  const metadataItems = view
    .metadata()
    .filter(({ space }) => space !== "clientUrls" && (withTokens || space !== "tokens"));
  return chunksOf(view, clusterId, metadataItems, revoked);
}

async function* chunksOf(
  view: ReadView,
  clusterId: string,
  metadataItems: ReturnType<ReadView["metadata"]>,
  revoked: readonly string[],
): AsyncGenerator<Buffer, void, void> {
  const encoder = new BackupEncoder();
  const { revision, appliedIndex } = view;
  const version =
    revoked.length > 0 ? formatVersions.withRevoked : await formatVersionOf(view, metadataItems.length > 0);
  yield encoder.head({ clusterId, revision, time: new Date().toISOString(), appliedIndex }, version);
  const cursor = view.range({ range: everything, order: "asc", revision, values: true });
  try {
    for (let isDone = false; !isDone; ) {
      const { items, done } = await cursor.next(step);
      if (items.length > 0) yield encoder.keys(items.filter(hasValue));
      isDone = done;
    }
  } finally {
    await cursor.close();
  }
  for (let after: LeaseId = 0; ; ) {
    const leases = await view.leases({ after, limit: leasesPerBlock });
    const last = leases.at(-1);
    if (last === undefined) break;
    yield encoder.leases(leases);
    after = last.leaseId;
  }
  for (let at = 0; at < metadataItems.length; at += metadataItemsPerBlock)
    yield encoder.metadata(metadataItems.slice(at, at + metadataItemsPerBlock));
  if (revoked.length > 0) yield encoder.revoked(revoked);
  yield encoder.end();
}

async function formatVersionOf(view: ReadView, hasMetadata: boolean): Promise<number> {
  const wideLeases = await view.leases({ after: Number.MAX_SAFE_INTEGER, limit: 1 });
  if (wideLeases.length > 0) return formatVersions.withWideLeaseIds;
  if (await view.hasExpiringKeys()) return formatVersions.withExpiry;
  return hasMetadata ? formatVersions.withMetadata : formatVersions.plain;
}

/** Narrows the type: every item has a value, since the query requests values. */
function hasValue(item: KeyItem): item is BackupKey {
  return item.value !== null;
}
