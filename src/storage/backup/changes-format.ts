/**
 * @module
 * The format of a change file, which holds the keys that have changed since a revision, as of one read view.
 * It advances any state of its cluster from `afterIndex` on to its own.
 *
 * | part | |
 * |---|---|
 * | first line | `balsa changes 1`; the number is the format version |
 * | second line | a JSON object, the fields of `ChangesHeader`: those of a backup, and four more |
 * | blocks | as in a backup (`format.ts`), with a CRC-32 each, in the order below |
 * | last 32 bytes | sha-256 of all bytes before them |
 *
 * | kind of block | payload |
 * |---|---|
 * | `k` | the current record of each changed key as in a backup, ascending; a deleted key is `[key]` |
 * | `l` | the leases of these keys, as in a backup |
 * | `s` | all cache groups, and with `tokens` all tokens, whether or not they have changed |
 * | `e` | the end: an empty list |
 *
 * Every format version must keep the first line and the last 32 bytes. They tell a later version from a damaged file:
 * a file with an unknown format version counts as damaged only if its SHA-256 is wrong.
 */

import { createHash } from "node:crypto";
import type { ChangesRequest, ChangesResult } from "../../base/changes-request.ts";
import type { PlainMetadataItem } from "../../kv/metadata.ts";
import { itemToWire } from "../../kv/result-fields.ts";
import type { LeaseId } from "../../kv/rows/lease-id.ts";
import { encodeBlock, leaseToWire, metadataItemToWire } from "./chunks.ts";
import { type BackupHeader, type BackupKey, type BackupLease, blockKinds } from "./format.ts";

export type { ChangesRequest, ChangesResult };

export interface ChangesHeader extends BackupHeader, Pick<ChangesRequest, "afterIndex" | "afterRevision"> {
  readonly appliedTerm: number;
  /** The hash of all keys at `revision`, including the unchanged ones. It covers no leases or metadata. */
  readonly stateHash: number;
}

export type ChangedKey = BackupKey | { readonly key: Uint8Array; readonly value: null };

/** Larger changes need a backup instead of a change file. A node in a small container has a lower limit. */
export const changesBytesMax: number = 64 * 1024 * 1024;
export const changesMagicPrefix = "balsa changes ";
export const changesVersion = 1;
export const changesDigestBytes = 32;

const block = { itemsMax: 256, bytesMax: 64 * 1024 };

/** The order of leases in a file: by the bytes of their ids, so negative ones come last. */
export function compareLeaseIds(one: LeaseId, other: LeaseId): number {
  if (typeof one === "number" && typeof other === "number") return one - other;
  return Number(BigInt.asUintN(64, BigInt(one)) - BigInt.asUintN(64, BigInt(other)));
}

/** Groups keys, leases or metadata items into blocks. */
export function* blocksOf<Item extends ChangedKey | BackupLease | PlainMetadataItem>(
  items: Iterable<Item>,
): Generator<Item[], void, void> {
  let group: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    group.push(item);
    bytes += bytesOf(item);
    if (group.length < block.itemsMax && bytes < block.bytesMax) continue;
    yield group;
    group = [];
    bytes = 0;
  }
  if (group.length > 0) yield group;
}

function bytesOf(item: ChangedKey | BackupLease | PlainMetadataItem): number {
  if ("key" in item) return item.key.length + (item.value?.length ?? 0);
  return "value" in item ? item.value.length : 0;
}

/** Encodes a change file, one block at a time. Call its methods in file order. */
export class ChangesEncoder {
  readonly #fileHash = createHash("sha256");

  head(header: ChangesHeader): Buffer {
    return this.#hashed(Buffer.from(`${changesMagicPrefix}${changesVersion}\n${JSON.stringify(header)}\n`));
  }

  keys(keys: readonly ChangedKey[]): Buffer {
    const items = keys.map((item) => (item.value === null ? [item.key] : itemToWire(item)));
    return this.#hashed(encodeBlock(blockKinds.keys, items));
  }

  leases(leases: readonly BackupLease[]): Buffer {
    return this.#hashed(encodeBlock(blockKinds.leases, leases.map(leaseToWire)));
  }

  metadata(items: readonly PlainMetadataItem[]): Buffer {
    return this.#hashed(encodeBlock(blockKinds.metadata, items.map(metadataItemToWire)));
  }

  end(): Buffer {
    const end = this.#hashed(encodeBlock(blockKinds.end, []));
    return Buffer.concat([end, this.#fileHash.digest()]);
  }

  #hashed(bytes: Buffer): Buffer {
    this.#fileHash.update(bytes);
    return bytes;
  }
}
