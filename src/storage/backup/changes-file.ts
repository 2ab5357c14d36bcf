/**
 * @module
 * Reads a change file from start to end, one block at a time, and verifies everything that it reads.
 */

import { parseJsonFields } from "../../base/json/lenient.ts";
import { isBytes } from "../../kv/rows/bytes.ts";
import { compareBytes } from "../../kv/rows/keys.ts";
import { isNonNegativeInteger } from "../snapshot/format.ts";
import {
  type BackupBlock,
  listIn,
  parseBackupHeader,
  parseBackupKey,
  parseBackupLease,
  parseMetadataItem,
  readBlock,
  takeLine,
} from "./backup-file.ts";
import {
  type ChangedKey,
  type ChangesHeader,
  changesDigestBytes,
  changesMagicPrefix,
  changesVersion,
  compareLeaseIds,
} from "./changes-format.ts";
import { type BackupLease, blockKinds } from "./format.ts";
import { BackupBytes, type BackupInput } from "./source.ts";

export type ChangesBlock =
  { readonly kind: "keys"; readonly keys: readonly ChangedKey[] } | Exclude<BackupBlock, { readonly kind: "keys" }>;

const blockOrder: readonly number[] = [blockKinds.keys, blockKinds.leases, blockKinds.metadata, blockKinds.end];
const skipBytes = 64 * 1024;

export class ChangesFile {
  readonly header: ChangesHeader;
  readonly #source: BackupBytes;

  private constructor(source: BackupBytes, header: ChangesHeader) {
    this.#source = source;
    this.header = header;
  }

  /** Throws `BackupFormatError` if the input does not start like a change file, and the system's error for I/O. */
  static async open(input: BackupInput): Promise<ChangesFile> {
    const source = await BackupBytes.open(input);
    try {
      return new ChangesFile(source, await readHeader(source));
    } catch (cause) {
      await source.close();
      throw cause;
    }
  }

  /** Yields all blocks; call it once. Ends only if the whole file verifies, and throws `BackupFormatError` otherwise. */
  async *blocks(): AsyncGenerator<ChangesBlock, void, void> {
    const source = this.#source;
    let lastKey: ChangedKey | undefined;
    let lastLease: BackupLease | undefined;
    for (let section = 0; ;) {
      const at = source.offset;
      const blockError = (what: string) => source.formatError(`is damaged: the block at byte ${at} ${what}`);
      const fail = (what: string): never => {
        throw blockError(what);
      };
      const { kind, payload } = await readBlock(source);
      section = blockOrder.indexOf(kind, section);
      if (section < 0) fail("is out of place");
      const list = listIn(payload, blockError);
      if (kind === blockKinds.keys) {
        const keys = list.map((item) => changedKeyOf(item) ?? fail("holds an invalid key"));
        if (!isAscending(lastKey, keys, compareKeys)) fail("holds keys out of order");
        lastKey = keys.at(-1) ?? lastKey;
        yield { kind: "keys", keys };
      } else if (kind === blockKinds.leases) {
        const leases = list.map((item) => parseBackupLease(item) ?? fail("holds an invalid lease"));
        if (!isAscending(lastLease, leases, compareLeases)) fail("holds leases out of order");
        lastLease = leases.at(-1) ?? lastLease;
        yield { kind: "leases", leases };
      } else if (kind === blockKinds.metadata) {
        const settings = list.map((item) => parseMetadataItem(item) ?? fail("holds an invalid metadata item"));
        yield { kind: "settings", settings };
      } else return list.length === 0 ? await readDigest(source) : fail("is no valid end");
    }
  }

  async close(): Promise<void> {
    await this.#source.close();
  }
}

export function compareKeys(one: ChangedKey, other: ChangedKey): number {
  return compareBytes(one.key, other.key);
}

export function compareLeases(one: BackupLease, other: BackupLease): number {
  return compareLeaseIds(one.leaseId, other.leaseId);
}

function isAscending<Item>(
  before: Item | undefined,
  items: readonly Item[],
  compare: (one: Item, other: Item) => number,
): boolean {
  return items.every((item, at) => {
    const previous = items[at - 1] ?? before;
    return previous === undefined || compare(previous, item) < 0;
  });
}

function changedKeyOf(item: unknown): ChangedKey | undefined {
  if (!Array.isArray(item) || item.length !== 1) return parseBackupKey(item);
  const [key]: unknown[] = item;
  return isBytes(key) && key.length > 0 ? { key, value: null } : undefined;
}

async function readHeader(source: BackupBytes): Promise<ChangesHeader> {
  const first = (await source.peek(changesMagicPrefix.length)).toString("latin1");
  if (first === "") throw source.formatError("is empty");
  if (!changesMagicPrefix.startsWith(first)) throw source.formatError("is not a change file");
  const version = (await takeLine(source)).slice(changesMagicPrefix.length);
  if (!/^[1-9]\d{0,8}$/.test(version)) throw source.formatError("is damaged: its first line names no version");
  if (Number(version) !== changesVersion) {
    await skipToDigest(source);
    await readDigest(source);
    throw source.versionError("a change file", version, changesVersion);
  }
  const header = changesHeaderOf(await takeLine(source));
  if (header === undefined) throw source.formatError("is damaged: its second line is not the header of a change file");
  return header;
}

function changesHeaderOf(line: string): ChangesHeader | undefined {
  const common = parseBackupHeader(line);
  const { afterIndex, afterRevision, appliedTerm, stateHash } = parseJsonFields(line);
  const isHeader =
    common !== undefined &&
    isNonNegativeInteger(afterIndex) &&
    isNonNegativeInteger(afterRevision) &&
    isNonNegativeInteger(appliedTerm) &&
    isNonNegativeInteger(stateHash) &&
    afterIndex < common.appliedIndex &&
    afterRevision <= common.revision;
  return isHeader ? { ...common, appliedTerm, stateHash, afterIndex, afterRevision } : undefined;
}

async function skipToDigest(source: BackupBytes): Promise<void> {
  for (;;) {
    const bytes = (await source.peek(skipBytes)).length - changesDigestBytes;
    if (bytes <= 0) return;
    await source.take(bytes);
  }
}

async function readDigest(source: BackupBytes): Promise<void> {
  const digest = source.digest();
  if (!digest.equals(await source.take(changesDigestBytes)))
    throw source.formatError(
      `is damaged: the checksum in its last ${changesDigestBytes} bytes does not match the file`,
    );
  if ((await source.peek(1)).length > 0)
    throw source.formatError(`is damaged: bytes follow its end at byte ${source.offset}`);
}
