/**
 * @module
 * Reads a backup file from start to end, one block at a time, and verifies everything that it reads.
 */

import { isNodeId } from "../../base/address/node-id.ts";
import { decodeUntrusted } from "../../base/cbor/codec.ts";
import { CodecError } from "../../base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../base/cbor/well-formed.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";
import { expiresAtMax, metadataNameBytesMax } from "../../kv/limits.ts";
import type { PlainMetadataItem } from "../../kv/metadata.ts";
import { isBytes } from "../../kv/rows/bytes.ts";
import { metadataSpaceCodes, metadataSpaces } from "../../kv/rows/keys.ts";
import { leaseIdFromWire } from "../../kv/rows/lease-id.ts";
import { isNonNegativeInteger } from "../snapshot/format.ts";
import { etcdDatabaseAdvice, isEtcdDatabase } from "./etcd-database.ts";
import {
  type BackupHeader,
  type BackupKey,
  type BackupLease,
  type BackupTotals,
  blockChecksum,
  blockHeadBytes,
  blockKinds,
  formatVersion,
  hashParts,
  lineBytesMax,
  magicPrefix,
  payloadBytesMax,
} from "./format.ts";
import { BackupBytes, type BackupFormatError, type BackupInput, type BackupStream } from "./source.ts";
import { readTrailer } from "./trailer.ts";

export { BackupFormatError } from "./source.ts";

export type BackupBlock =
  | { readonly kind: "keys"; readonly keys: readonly BackupKey[] }
  | { readonly kind: "leases"; readonly leases: readonly BackupLease[] }
  | { readonly kind: "settings"; readonly settings: readonly PlainMetadataItem[] };

export class BackupFile {
  readonly header: BackupHeader;
  /** Undefined for a pipe. */
  readonly bytes: number | undefined;
  readonly #source: BackupBytes;

  private constructor(source: BackupBytes, header: BackupHeader) {
    this.#source = source;
    this.header = header;
    this.bytes = source.size;
  }

  /**
   * Throws `BackupFormatError` if the input does not start like a backup, and the system's error if it cannot be read.
   */
  static async open(input: BackupInput): Promise<BackupFile> {
    const source = await BackupBytes.open(input);
    try {
      return new BackupFile(source, await readHeader(source));
    } catch (cause) {
      await source.close();
      throw cause;
    }
  }

  /** How many bytes have been read. */
  get offset(): number {
    return this.#source.offset;
  }

  /**
   * Yields all blocks; call it once. Returns the totals if the whole file verifies, and throws `BackupFormatError`
   * otherwise.
   */
  async *blocks(): AsyncGenerator<BackupBlock, BackupTotals, void> {
    const source = this.#source;
    let keys = 0;
    let leases = 0;
    let revoked: readonly string[] | undefined;
    for (;;) {
      const at = source.offset;
      const digest = source.digest();
      const { kind, payload } = await readBlock(source);
      const blockError = (what: string): BackupFormatError =>
        source.formatError(`is damaged: the block at byte ${at} ${what}`);
      const list = listIn(payload, blockError);
      if (kind === blockKinds.keys) {
        const read = list.map((item) => parseBackupKey(item) ?? fail(blockError("holds an invalid key")));
        keys += read.length;
        yield { kind: "keys", keys: read };
      } else if (kind === blockKinds.leases) {
        const read = list.map((item) => parseBackupLease(item) ?? fail(blockError("holds an invalid lease")));
        leases += read.length;
        yield { kind: "leases", leases: read };
      } else if (kind === blockKinds.metadata) {
        yield {
          kind: "settings",
          settings: list.map((item) => parseMetadataItem(item) ?? fail(blockError("holds an invalid metadata item"))),
        };
      } else if (kind === blockKinds.revoked) {
        revoked = list.map((id) => (isNodeId(id) ? id : fail(blockError("holds an invalid node id"))));
      } else {
        const [expectedKeys, expectedLeases, expectedDigest, sealed] = list;
        if (expectedKeys !== keys || expectedLeases !== leases)
          throw blockError(
            `counts ${String(expectedKeys)} keys and ${String(expectedLeases)} leases, and ${keys} and ${leases} are there`,
          );
        if (!isBytes(expectedDigest) || !digest.equals(expectedDigest))
          throw blockError("has a checksum that does not match the file");
        const idempotency =
          sealed === undefined ? undefined : (partsOf(sealed) ?? fail(blockError("holds damaged idempotency records")));
        await readTrailer(source);
        return { keys, leases, ...(revoked && { revoked }), ...(idempotency && { idempotency }) };
      }
    }
  }

  async close(): Promise<void> {
    await this.#source.close();
  }
}

/** The summary of a backup that was verified from start to end. */
export interface VerifiedBackup extends BackupHeader, BackupTotals {
  readonly bytes: number;
}

/**
 * Reads the whole backup, and passes each block to `onBlock`; `file` shows the progress. The backup is known to be
 * valid only once this resolves. Throws like `BackupFile.open` and `blocks`.
 */
export async function readBackup(
  input: BackupInput,
  onBlock: (block: BackupBlock, file: BackupFile) => Promise<void> | void,
): Promise<VerifiedBackup> {
  const file = await BackupFile.open(input);
  try {
    const blocks = file.blocks();
    for (;;) {
      const { done, value } = await blocks.next();
      if (done === true) return { ...file.header, ...value, bytes: file.offset };
      await onBlock(value, file);
    }
  } finally {
    await file.close();
  }
}

/** Verifies the backup while it passes each chunk to `write`. If it throws, the copy is not a valid backup. */
export async function copyBackup(
  from: BackupStream,
  write: (chunk: Uint8Array) => Promise<void>,
): Promise<VerifiedBackup> {
  async function* read(): AsyncGenerator<Uint8Array, void, void> {
    for await (const chunk of from.read()) {
      await write(chunk);
      yield chunk;
    }
  }
  return await readBackup({ ...from, read }, () => undefined);
}

async function readHeader(source: BackupBytes): Promise<BackupHeader> {
  const first = await source.peek(lineBytesMax);
  if (first.byteLength === 0) throw source.formatError("is empty");
  const magic = Buffer.from(magicPrefix);
  if (!first.subarray(0, magic.byteLength).equals(magic.subarray(0, first.byteLength)))
    throw source.formatError(`is not a backup${otherFormatOf(first)}`);
  const version = (await takeLine(source)).slice(magicPrefix.length);
  if (!/^[1-9]\d{0,8}$/.test(version)) throw source.formatError("is damaged: its first line names no version");
  if (Number(version) > formatVersion) throw source.versionError("a backup", version, formatVersion);
  const header = parseBackupHeader(await takeLine(source));
  if (header === undefined) throw source.formatError("is damaged: its second line is not the header of a backup");
  return header;
}

/** Names the format of a file that is often mistaken for a backup; empty for any other. */
function otherFormatOf(first: Buffer): string {
  if (first[0] === 0x1f && first[1] === 0x8b) return ", but compressed: unpack it first, with gunzip";
  return isEtcdDatabase(first) ? `, but ${etcdDatabaseAdvice}` : "";
}

/** Consumes a line, and returns it without the newline. */
export async function takeLine(source: BackupBytes): Promise<string> {
  const found = await source.peek(lineBytesMax);
  const end = found.indexOf("\n");
  if (end >= 0) return (await source.take(end + 1)).toString("utf8", 0, end);
  throw found.byteLength < lineBytesMax
    ? source.truncationError(source.offset)
    : source.formatError("is damaged: one of its first lines has no end");
}

export function parseBackupHeader(line: string): BackupHeader | undefined {
  const { clusterId, revision, time, appliedIndex, caFingerprint, keepsTtls } = parseJsonFields(line);
  const isHeader =
    typeof clusterId === "string" &&
    typeof time === "string" &&
    isNonNegativeInteger(revision) &&
    isNonNegativeInteger(appliedIndex);
  if (!isHeader) return undefined;
  return {
    ...{ clusterId, revision, time, appliedIndex },
    ...(typeof caFingerprint === "string" && { caFingerprint }),
    ...(keepsTtls === true && { keepsTtls }),
  };
}

export async function readBlock(source: BackupBytes): Promise<{ readonly kind: number; readonly payload: Uint8Array }> {
  const at = source.offset;
  const head = await source.take(blockHeadBytes);
  const kind = head.readUInt8(0);
  const knownKinds: readonly number[] = Object.values(blockKinds);
  if (!knownKinds.includes(kind)) throw source.formatError(`is damaged: no block begins at byte ${at}`);
  const bytes = head.readUInt32BE(1);
  if (bytes > payloadBytesMax)
    throw source.formatError(`is damaged: the block at byte ${at} has an impossible length, ${bytes} bytes`);
  const payload = await source.take(bytes, at);
  if (blockChecksum(kind, payload) !== head.readUInt32BE(5))
    throw source.formatError(`is damaged: the checksum of the block at byte ${at} is wrong`);
  return { kind, payload };
}

export function listIn(payload: Uint8Array, blockError: (what: string) => BackupFormatError): readonly unknown[] {
  try {
    const list = decodeUntrusted(payload, defaultCodecLimits);
    if (Array.isArray(list)) return list;
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
  }
  throw blockError("holds no list");
}

export function parseBackupKey(item: unknown): BackupKey | undefined {
  if (!Array.isArray(item) || (item.length !== 6 && item.length !== 7)) return undefined;
  const [key, value, createRevision, modRevision, version, lease, expiresAt]: unknown[] = item;
  const leaseId = leaseIdFromWire(lease);
  if (!isBytes(key) || key.byteLength === 0 || !isBytes(value) || leaseId === undefined) return undefined;
  if (!isNonNegativeInteger(createRevision) || !isNonNegativeInteger(modRevision) || !isNonNegativeInteger(version))
    return undefined;
  const found = { key, value, createRevision, modRevision, version, leaseId };
  if (item.length === 6) return found;
  const canExpire = leaseId === 0 && isNonNegativeInteger(expiresAt) && expiresAt <= expiresAtMax;
  return canExpire ? { ...found, expiresAt } : undefined;
}

export function parseBackupLease(item: unknown): BackupLease | undefined {
  if (!Array.isArray(item) || (item.length !== 3 && item.length !== 4)) return undefined;
  const [id, ttlMs, implicit, remainingMs]: unknown[] = item;
  const leaseId = leaseIdFromWire(id);
  if (leaseId === undefined || !isNonNegativeInteger(ttlMs) || typeof implicit !== "boolean") return undefined;
  if (item.length === 3) return { leaseId, ttlMs, implicit };
  const isValid = implicit && isNonNegativeInteger(remainingMs) && remainingMs <= ttlMs;
  return isValid ? { leaseId, ttlMs, implicit, remainingMs } : undefined;
}

export function parseMetadataItem(item: unknown): PlainMetadataItem | undefined {
  if (!Array.isArray(item) || item.length !== 3) return undefined;
  const [code, name, value]: unknown[] = item;
  const space = metadataSpaces.find((each) => metadataSpaceCodes[each] === code);
  const isValid = isBytes(name) && name.byteLength > 0 && name.byteLength <= metadataNameBytesMax && isBytes(value);
  return isValid && space !== undefined ? { space, name, value } : undefined;
}

function partsOf(item: unknown): readonly Uint8Array[] | undefined {
  if (!Array.isArray(item) || !item.every(isBytes)) return undefined;
  const [digest, ...parts] = item;
  return digest !== undefined && hashParts(parts).equals(digest) ? parts : undefined;
}

function fail(error: Error): never {
  throw error;
}
