/**
 * @module
 * Compares a backup with a cluster's present state, which is a backup too. Both hold their keys in ascending order, so
 * one pass over them finds every difference, with one block of each in memory.
 */

import { startsWith } from "../../base/bytes.ts";
import { cronPrefix, reservedPrefix } from "../../base/recipe-keys.ts";
import { BackupFile, BackupFormatError } from "../../storage/backup/backup-file.ts";
import type { BackupKey } from "../../storage/backup/format.ts";
import type { BackupInput } from "../../storage/backup/source.ts";
import { isScheduleNote, isScheduleState } from "./existing-keys.ts";
import { type BackupLeaseId, type KeyTtls, readKeyTtls } from "./key-ttls.ts";

/** Two `ttl`s that end within this time are equal. So a repeated restore does not write its own keys again. */
const ttlToleranceMs = 5_000;

export interface ComparisonScope {
  /** The prefixes of the keys to compare. Empty for all keys. */
  readonly only: readonly string[];
  readonly withExpiring: boolean;
}

export interface ComparisonOptions extends ComparisonScope {
  readonly backup: BackupInput;
  readonly present: BackupInput;
  readonly signal: AbortSignal;
  /** Those of an earlier comparison of the same files, which saves a pass over both. */
  readonly ttls?: ComparedTtls | undefined;
}

/** Both are empty if all leased keys are skipped. */
export interface ComparedTtls {
  readonly saved: KeyTtls;
  readonly present: KeyTtls;
}

export interface ComparedKey {
  /** What makes the key equal to the backup's. `leased` and `expiring` keys are skipped. */
  readonly kind: "create" | "update" | "delete" | "equal" | "leased" | "expiring";
  readonly key: Uint8Array;
  /** The backup's key. Undefined if the key is to be absent. */
  readonly wanted: BackupKey | undefined;
  /** Undefined if the key is absent now. */
  readonly presentValue: Uint8Array | undefined;
  /** The time that the wanted key's own `ttl` had left when the present state was saved. */
  readonly ttlMs: number | undefined;
  /** Whether the key is not as in the backup, even if it is skipped. */
  readonly differs: boolean;
  /** The key's present lease; 0 if it has none. */
  readonly leaseId: BackupLeaseId;
  /** The key's present `modRevision`; 0 if it is absent. */
  readonly modRevision: number;
}

export class BackupComparison implements AsyncDisposable {
  readonly backup: BackupFile;
  readonly present: BackupFile;
  readonly #options: ComparisonOptions;
  #ttls: ComparedTtls = { saved: new Map(), present: new Map() };

  private constructor(backup: BackupFile, present: BackupFile, options: ComparisonOptions) {
    this.backup = backup;
    this.present = present;
    this.#options = options;
  }

  static async open(options: ComparisonOptions): Promise<BackupComparison> {
    const backup = await BackupFile.open(options.backup);
    let present: BackupFile | undefined;
    try {
      present = await BackupFile.open(options.present);
      const comparison = new BackupComparison(backup, present, options);
      if (options.withExpiring && backup.header.keepsTtls === true && present.header.keepsTtls === true)
        comparison.#ttls = options.ttls ?? {
          saved: await readKeyTtls(options.backup, options.signal),
          present: await readKeyTtls(options.present, options.signal),
        };
      return comparison;
    } catch (cause) {
      await Promise.all([backup.close(), present?.close()]);
      throw cause;
    }
  }

  get ttls(): ComparedTtls {
    return this.#ttls;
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
    const { time, clusterId } = this.backup.header;
    // The backup's clock may have been ahead.
    const ageMs = Math.max(0, nowMs - Date.parse(time));
    const isSameCluster = clusterId === this.present.header.clusterId;
    const rules = { withExpiring, ttls: this.#ttls, nowMs, ageMs, isSameCluster };
    const pairs = pairsOf(
      keysOf(this.backup, this.#options.backup, signal),
      keysOf(this.present, this.#options.present, signal),
    );
    for await (const pair of pairs) {
      const isInScope = prefixes.length === 0 || prefixes.some((prefix) => startsWith(pair.key, prefix));
      if (isInScope && !isReserved(pair.key, [pair.saved?.value, pair.present?.value])) yield compare(pair, rules);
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

interface Rules {
  readonly withExpiring: boolean;
  readonly ttls: ComparedTtls;
  readonly nowMs: number;
  /** The backup's age. */
  readonly ageMs: number;
  readonly isSameCluster: boolean;
}

function compare(pair: Pair, rules: Rules): ComparedKey {
  const { key, saved, present } = pair;
  const savedMs = rules.ttls.saved.get(saved?.leaseId ?? 0);
  const remainingMs = savedMs === undefined ? undefined : savedMs - rules.ageMs;
  // A key that has expired since the backup must not return, even until the leader deletes it.
  const hasExpired = (remainingMs ?? (saved?.expiresAt ?? Number.POSITIVE_INFINITY) - rules.nowMs) <= 0;
  const [wanted, ttlMs] = hasExpired ? [] : [saved, remainingMs];
  const differs =
    wanted === undefined || present === undefined ? wanted !== present : !isEqual(wanted, ttlMs, present, rules);
  const change = wanted === undefined ? "delete" : present === undefined ? "create" : "update";
  return {
    kind: skipOf(pair, rules) ?? (differs ? change : "equal"),
    key,
    wanted,
    presentValue: present?.value,
    ttlMs,
    differs,
    leaseId: present?.leaseId ?? 0,
    modRevision: present?.modRevision ?? 0,
  };
}

function skipOf({ saved, present }: Pair, { withExpiring, ttls }: Rules): "leased" | "expiring" | undefined {
  const mayBeLock = (item: BackupKey | undefined, own: KeyTtls): boolean =>
    item !== undefined && item.leaseId !== 0 && !own.has(item.leaseId);
  if (mayBeLock(saved, ttls.saved) || mayBeLock(present, ttls.present)) return "leased";
  return !withExpiring && (saved?.expiresAt ?? present?.expiresAt) !== undefined ? "expiring" : undefined;
}

function isEqual(wanted: BackupKey, ttlMs: number | undefined, present: BackupKey, rules: Rules): boolean {
  if (wanted.expiresAt !== present.expiresAt || Buffer.compare(wanted.value, present.value) !== 0) return false;
  const presentMs = rules.ttls.present.get(present.leaseId);
  if (ttlMs === undefined || presentMs === undefined) return (wanted.leaseId === 0) === (present.leaseId === 0);
  // Time without a leader has moved the end of a key that nothing has written.
  const isUntouched = rules.isSameCluster && wanted.modRevision === present.modRevision;
  return isUntouched || Math.abs(ttlMs - presentMs) <= ttlToleranceMs;
}

const reservedBytes = Buffer.from(reservedPrefix);
const cronBytes = Buffer.from(cronPrefix);

/** Whether the key belongs to a recipe, if it has one of these values. An earlier tick would let a task run again. */
export function isReserved(key: Uint8Array, values: readonly (Uint8Array | undefined)[]): boolean {
  if (startsWith(key, reservedBytes)) return true;
  if (!startsWith(key, cronBytes)) return false;
  return isScheduleNote(key) || values.some((value) => value !== undefined && isScheduleState({ key, value }));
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
