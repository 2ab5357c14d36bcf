/**
 * @module
 * Compares a backup with a cluster's present state, which is a backup too. Both hold their keys in ascending order, so
 * one pass over them finds every difference, with one block of each in memory.
 */

import { BackupFile, BackupFormatError } from "../../../storage/backup/backup-file.ts";
import type { BackupKey } from "../../../storage/backup/format.ts";
import type { BackupInput } from "../../../storage/backup/source.ts";
import { isScheduleNote, isScheduleState } from "./existing-keys.ts";

/** The keys of locks, queues and schedules. */
export const reservedPrefix = "balsa/";

export interface Scope {
  /** The prefixes of the keys to compare. Empty for all keys. */
  readonly only: readonly string[];
  readonly withExpiring: boolean;
}

export interface ComparisonOptions extends Scope {
  readonly backup: BackupInput;
  readonly present: BackupInput;
  readonly signal: AbortSignal;
}

export interface ComparedKey {
  /** What makes the key equal to the backup's. `leased` and `expiring` keys are skipped. */
  readonly kind: "create" | "update" | "delete" | "equal" | "leased" | "expiring";
  readonly key: Uint8Array;
  /** The backup's key. Undefined if the key is to be absent. */
  readonly wanted: BackupKey | undefined;
  /** The key's present `modRevision`; 0 if it is absent. */
  readonly modRevision: number;
  /** The size of the key's present value; 0 if it is absent. */
  readonly presentBytes: number;
}

export class Comparison implements AsyncDisposable {
  readonly backup: BackupFile;
  readonly present: BackupFile;
  readonly #options: ComparisonOptions;

  private constructor(backup: BackupFile, present: BackupFile, options: ComparisonOptions) {
    this.backup = backup;
    this.present = present;
    this.#options = options;
  }

  static async open(options: ComparisonOptions): Promise<Comparison> {
    const backup = await BackupFile.open(options.backup);
    try {
      return new Comparison(backup, await BackupFile.open(options.present), options);
    } catch (cause) {
      await backup.close();
      throw cause;
    }
  }

  /** How much of both files has been read. */
  get percent(): number {
    const { backup, present } = this;
    return Math.floor((100 * (backup.offset + present.offset)) / ((backup.bytes ?? 0) + (present.bytes ?? 0)));
  }

  /**
   * Yields each key of the scope in ascending order, except for reserved keys and ticks. Call it once. Both files are
   * verified when it ends. Throws a `BackupFormatError`, or the reason of the signal.
   */
  async *keys(): AsyncGenerator<ComparedKey, void, void> {
    const { only, withExpiring, signal } = this.#options;
    const prefixes = only.map((prefix) => Buffer.from(prefix));
    // The cluster's clock, which gives the same result in every pass.
    const nowMs = Date.parse(this.present.header.time);
    const pairs = pairsOf(
      keysOf(this.backup, this.#options.backup, signal),
      keysOf(this.present, this.#options.present, signal),
    );
    for await (const pair of pairs) {
      const isInScope = prefixes.length === 0 || prefixes.some((prefix) => startsWith(pair.key, prefix));
      if (isInScope && !isReserved(pair)) yield compare(pair, withExpiring, nowMs);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.backup.close(), this.present.close()]);
  }
}

/** One key in both files. At least one of them has it. */
interface Pair {
  readonly key: Uint8Array;
  readonly saved?: BackupKey;
  readonly present?: BackupKey;
}

function compare({ key, saved, present }: Pair, withExpiring: boolean, nowMs: number): ComparedKey {
  // A key that has expired since the backup must not return, even until the leader deletes it.
  const wanted = (saved?.expiresAt ?? Number.POSITIVE_INFINITY) > nowMs ? saved : undefined;
  const as = (kind: ComparedKey["kind"]): ComparedKey => ({
    kind,
    key,
    wanted,
    modRevision: present?.modRevision ?? 0,
    presentBytes: present?.value.byteLength ?? 0,
  });
  if ((saved?.leaseId ?? 0) !== 0 || (present?.leaseId ?? 0) !== 0) return as("leased");
  if (!withExpiring && (saved?.expiresAt ?? present?.expiresAt) !== undefined) return as("expiring");
  if (wanted === undefined) return as(present === undefined ? "equal" : "delete");
  if (present === undefined) return as("create");
  const isEqual = wanted.expiresAt === present.expiresAt && Buffer.compare(wanted.value, present.value) === 0;
  return as(isEqual ? "equal" : "update");
}

const reservedBytes = Buffer.from(reservedPrefix);
const cronBytes = Buffer.from("cron/");

/** An earlier tick would let a task run again. */
function isReserved({ key, saved, present }: Pair): boolean {
  if (startsWith(key, reservedBytes)) return true;
  if (!startsWith(key, cronBytes)) return false;
  return isScheduleNote(key) || [saved, present].some((item) => item !== undefined && isScheduleState(item));
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return prefix.every((byte, at) => key[at] === byte);
}

type Keys = AsyncGenerator<BackupKey, undefined, void>;

async function* pairsOf(savedKeys: Keys, presentKeys: Keys): AsyncGenerator<Pair, void, void> {
  let saved = (await savedKeys.next()).value;
  let present = (await presentKeys.next()).value;
  for (;;) {
    if (saved !== undefined && (present === undefined || Buffer.compare(saved.key, present.key) < 0)) {
      yield { key: saved.key, saved };
      saved = (await savedKeys.next()).value;
    } else if (present === undefined) {
      return;
    } else if (saved === undefined || Buffer.compare(saved.key, present.key) > 0) {
      yield { key: present.key, present };
      present = (await presentKeys.next()).value;
    } else {
      yield { key: saved.key, saved, present };
      saved = (await savedKeys.next()).value;
      present = (await presentKeys.next()).value;
    }
  }
}

/** Checks the order, because a key out of order would count as missing, and be deleted. */
async function* keysOf(file: BackupFile, input: BackupInput, signal: AbortSignal): Keys {
  let previous: Uint8Array = new Uint8Array(0);
  for await (const block of file.blocks()) {
    signal.throwIfAborted();
    if (block.kind !== "keys") continue;
    for (const item of block.keys) {
      if (Buffer.compare(previous, item.key) >= 0)
        throw new BackupFormatError(input, "is damaged: its keys are not in ascending order");
      previous = item.key;
      yield item;
    }
  }
  return undefined;
}
