/**
 * @module
 * Whether a state or a snapshot belongs to this node's cluster. Two clusters reach the same indexes in the same terms, so
 * the log cannot tell.
 *
 * A generation of the state names its cluster in the file `CLUSTER`. Snapshots, and states of older releases, do not. They
 * are recognized by their members: incarnations are random, so no other cluster lists this directory's.
 */

import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Configuration, EntryId, SnapshotMetadata } from "../../raft/types.ts";
import type { NodeIdentity } from "../directory/data-directory.ts";
import { readTextIfPresent, removeDurably, writeFileDurably } from "../disk/files.ts";
import { decodeHeader, fixedHeadBytes, readHeaderLength, SnapshotFormatError } from "../snapshot/format.ts";
import type { SnapshotDirectory } from "../snapshot/snapshot-directory.ts";

const fileName = "CLUSTER";
const textPattern = /^balsa-cluster 1 (\S+) [0-9a-f]{8}\n$/;

/** The cluster id that a generation's directory names. Null if the file is missing or damaged. */
export async function readClusterId(generationPath: string): Promise<string | null> {
  const text = await readTextIfPresent(join(generationPath, fileName));
  if (text === null) return null;
  const clusterId = textPattern.exec(text)?.[1];
  return clusterId !== undefined && textOf(clusterId) === text ? clusterId : null;
}

/** Durable when it resolves. */
export async function writeClusterId(generationPath: string, clusterId: string): Promise<void> {
  await writeFileDurably(join(generationPath, fileName), new TextEncoder().encode(textOf(clusterId)));
}

/**
 * Whether the members include this directory. They do not in another cluster, nor before this node joined or after its
 * removal. A member that version 0.1 added may have no incarnation: then its id is enough.
 */
export function listsOwner({ members }: Configuration, { nodeId, incarnation }: NodeIdentity): boolean {
  if (Object.keys(members).length === 0) return true;
  const listed = members[nodeId]?.incarnation;
  return listed === incarnation || listed === "";
}

/** Whether a file's header and the log's record describe the same snapshot, and not just the same index and term. */
export function isSameSnapshot(one: SnapshotMetadata, other: SnapshotMetadata): boolean {
  const describe = ({ lastIncludedIndex, lastIncludedTerm, configuration }: SnapshotMetadata): string => {
    const members = Object.entries(configuration.members).map(([id, { incarnation }]) => `${id} ${incarnation}`);
    return [lastIncludedIndex, lastIncludedTerm, ...members.sort()].join();
  };
  return describe(one) === describe(other);
}

/** The newest snapshot whose header lists this directory. Its blocks are not verified. */
export async function newestOwnSnapshot(snapshots: SnapshotDirectory, owner: NodeIdentity): Promise<EntryId | null> {
  for (const id of await snapshots.list()) {
    const metadata = await readMetadata(snapshots, id);
    if (metadata === null || listsOwner(metadata.configuration, owner)) return id;
  }
  return null;
}

/**
 * Removes the snapshots that neither list this directory nor are the one that the log records, and returns their paths.
 * Nothing needs them. Left in place, they would displace this node's own, or be sent to a follower.
 */
export async function removeForeignSnapshots(
  snapshots: SnapshotDirectory,
  owner: NodeIdentity,
  recorded: SnapshotMetadata | null,
): Promise<readonly string[]> {
  const removed: string[] = [];
  for (const id of await snapshots.list()) {
    const metadata = await readMetadata(snapshots, id);
    if (metadata === null || listsOwner(metadata.configuration, owner)) continue;
    if (recorded !== null && isSameSnapshot(metadata, recorded)) continue;
    await removeDurably(snapshots.pathOf(id));
    removed.push(snapshots.pathOf(id));
  }
  return removed;
}

/** Null if the file is gone, or its header is damaged. */
async function readMetadata(snapshots: SnapshotDirectory, id: EntryId): Promise<SnapshotMetadata | null> {
  try {
    const head = await snapshots.readChunk(id, 0, fixedHeadBytes);
    const header = head === null ? null : await snapshots.readChunk(id, fixedHeadBytes, readHeaderLength(head.bytes));
    return header === null ? null : decodeHeader(header.bytes).metadata;
  } catch (cause) {
    if (cause instanceof SnapshotFormatError) return null;
    throw cause;
  }
}

function textOf(clusterId: string): string {
  const text = `balsa-cluster 1 ${clusterId}`;
  return `${text} ${crc32(text).toString(16).padStart(8, "0")}\n`;
}
