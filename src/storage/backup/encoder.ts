/**
 * @module
 * Encodes a backup, one block at a time. The caller writes or sends the bytes.
 */

import { createHash } from "node:crypto";
import { encode } from "../../base/cbor/codec.ts";
import { settingSpaceCodes } from "../../kv/rows/keys.ts";
import type { PlainSetting } from "../../kv/setting.ts";
import {
  type BackupHeader,
  type BackupKey,
  type BackupLease,
  blockHeadBytes,
  blockKinds,
  checksumOf,
  firstWords,
  formatVersions,
} from "./format.ts";

/** Call its methods in file order: `head` once; `keys`, `leases` and `metadata` for each block; `end` once. */
export class BackupEncoder {
  readonly #whole = createHash("sha256");
  #keys = 0;
  #leases = 0;

  head({ clusterId, revision, time, appliedIndex }: BackupHeader, hasSettings = false): Buffer {
    const header = JSON.stringify({ clusterId, revision, time, appliedIndex });
    const head = Buffer.from(
      `${firstWords}${hasSettings ? formatVersions.withSettings : formatVersions.plain}\n${header}\n`,
    );
    this.#whole.update(head);
    return head;
  }

  keys(keys: readonly BackupKey[]): Buffer {
    this.#keys += keys.length;
    return this.#block(
      blockKinds.keys,
      keys.map(({ key, value, createRevision, modRevision, version, leaseId }) => {
        return [key, value, createRevision, modRevision, version, leaseId];
      }),
    );
  }

  leases(leases: readonly BackupLease[]): Buffer {
    this.#leases += leases.length;
    return this.#block(
      blockKinds.leases,
      leases.map(({ leaseId, ttlMs, implicit }) => [leaseId, ttlMs, implicit]),
    );
  }

  settings(settings: readonly PlainSetting[]): Buffer {
    return this.#block(
      blockKinds.settings,
      settings.map(({ space, name, value }) => [settingSpaceCodes[space], name, value]),
    );
  }

  end(): Buffer {
    return this.#block(blockKinds.end, [this.#keys, this.#leases, this.#whole.copy().digest()]);
  }

  #block(kind: number, content: unknown): Buffer {
    const payload = encode(content);
    const block = Buffer.allocUnsafe(blockHeadBytes + payload.byteLength);
    block[0] = kind;
    block.writeUInt32BE(payload.byteLength, 1);
    block.writeUInt32BE(checksumOf(kind, payload), 5);
    block.set(payload, blockHeadBytes);
    this.#whole.update(block);
    return block;
  }
}
