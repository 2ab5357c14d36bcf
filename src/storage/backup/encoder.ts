/**
 * @module
 * Encodes a backup, one block at a time. The caller writes or sends the bytes.
 */

import { createHash } from "node:crypto";
import { encode } from "../../base/cbor/codec.ts";
import type { PlainMetadataItem } from "../../kv/metadata.ts";
import { metadataSpaceCodes } from "../../kv/rows/keys.ts";
import { leaseIdToWire } from "../../kv/rows/lease-id.ts";
import {
  type BackupHeader,
  type BackupKey,
  type BackupLease,
  blockHeadBytes,
  blockKinds,
  checksumOf,
  formatVersions,
  magicPrefix,
} from "./format.ts";

/** Call its methods in file order: `head` once; `keys`, `leases` and `metadata` for each block; `revoked` and `end` once. */
export class BackupEncoder {
  readonly #fileHash = createHash("sha256");
  #keys = 0;
  #leases = 0;

  head({ clusterId, revision, time, appliedIndex }: BackupHeader, version: number = formatVersions.plain): Buffer {
    const header = JSON.stringify({ clusterId, revision, time, appliedIndex });
    const head = Buffer.from(`${magicPrefix}${version}\n${header}\n`);
    this.#fileHash.update(head);
    return head;
  }

  keys(keys: readonly BackupKey[]): Buffer {
    this.#keys += keys.length;
    return this.#block(
      blockKinds.keys,
      keys.map(({ key, value, createRevision, modRevision, version, leaseId, expiresAt }) => {
        const item = [key, value, createRevision, modRevision, version, leaseIdToWire(leaseId)];
        return expiresAt === undefined ? item : [...item, expiresAt];
      }),
    );
  }

  leases(leases: readonly BackupLease[]): Buffer {
    this.#leases += leases.length;
    return this.#block(
      blockKinds.leases,
      leases.map(({ leaseId, ttlMs, implicit }) => [leaseIdToWire(leaseId), ttlMs, implicit]),
    );
  }

  metadata(metadata: readonly PlainMetadataItem[]): Buffer {
    return this.#block(
      blockKinds.metadata,
      metadata.map(({ space, name, value }) => [metadataSpaceCodes[space], name, value]),
    );
  }

  revoked(nodeIds: readonly string[]): Buffer {
    return this.#block(blockKinds.revoked, nodeIds);
  }

  end(): Buffer {
    return this.#block(blockKinds.end, [this.#keys, this.#leases, this.#fileHash.copy().digest()]);
  }

  #block(kind: number, content: unknown): Buffer {
    const payload = encode(content);
    const block = Buffer.allocUnsafe(blockHeadBytes + payload.byteLength);
    block[0] = kind;
    block.writeUInt32BE(payload.byteLength, 1);
    block.writeUInt32BE(checksumOf(kind, payload), 5);
    block.set(payload, blockHeadBytes);
    this.#fileHash.update(block);
    return block;
  }
}
