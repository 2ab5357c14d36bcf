/**
 * @module
 * From a backup to the state that a new cluster begins with.
 *
 * Nothing that was learned from the old cluster holds in the new one. Revisions and ids of leases are raised above all
 * that the old one has given or will give, and everything below is compacted. So an old condition fails, an old watch is
 * told to begin anew, an old lease is unknown, and an old fence is lower than every new one. The order of revisions
 * stays, which locks and elections go by.
 */

import { crc32 } from "node:zlib";
import {
  type BackupBlock,
  BackupFile,
  BackupFormatError,
  readBackup,
  type WholeBackup,
} from "../../backup/backup-file.ts";
import type { BackupKey, BackupLease, BackupTotals } from "../../backup/format.ts";
import { encode } from "../../codec/codec.ts";
import { attachmentKey, currentKey, dueKey, leaseKey } from "../../kv/keys.ts";
import { encodeLease } from "../../kv/lease.ts";
import { operationsMax } from "../../kv/limits.ts";
import { configurationRow } from "../../kv/machine.ts";
import { emptyMeta, exchangeHash, type StateMeta } from "../../kv/meta.ts";
import { type EncodedRecord, encodeValue } from "../../kv/record.ts";
import type { Row } from "../../kv/row.ts";
import { type PlainSetting, rowsOfSettings } from "../../kv/setting.ts";
import { leaseBytesOf } from "../../kv/staged-batch.ts";
import type { Configuration, EntryId, SnapshotMetadata } from "../../raft/types.ts";
import { snapshotStepBytes } from "../state/state-storage.ts";
import type { SnapshotHeader } from "./format.ts";
import type { SnapshotJobs } from "./jobs.ts";
import type { SnapshotDirectory } from "./snapshot-directory.ts";
import { type SnapshotRows, writeSnapshot } from "./write-snapshot.ts";

/** Decimal, so that people still read the old revision in the new one. At 10 000 writes a second it lasts three years. */
export const revisionMargin = 1_000_000_000_000;
/** The same for places in the log, from which the ids of leases come. */
const indexMargin = 10_000_000_000;
const leasesPerIndex = operationsMax;
const leaseMargin = indexMargin * leasesPerIndex;
/** Clients and tools read revisions of up to 15 digits. */
const revisionMax = 999_999_999_999_999;
/** The new cluster's first; its first leader is elected in the next. */
const firstTerm = 1;
const nothing = new Uint8Array(0);

interface LeaseLoad {
  readonly keys: number;
  readonly bytes: number;
}

/** What the whole file says of the state in it. */
export interface SurveyedBackup {
  readonly path: string;
  readonly whole: WholeBackup;
  /** Where the new state stands: at a revision of which nothing before can be asked for. */
  readonly meta: StateMeta;
  /** What is attached to each lease that has keys, by its old id. */
  readonly loads: ReadonlyMap<number, LeaseLoad>;
  /** Those that the new cluster is to have. */
  readonly settings: readonly PlainSetting[];
}

/** Reads and verifies all of it. Throws a `BackupFormatError`; `onRead` is told of each block. */
export async function surveyBackup(
  path: string,
  withTokens: boolean,
  onRead: (file: BackupFile) => void,
): Promise<SurveyedBackup> {
  const settings: PlainSetting[] = [];
  const loads = new Map<number, LeaseLoad>();
  let stateHash = 0;
  let loadedLeases = 0;
  const whole = await readBackup(path, (block, file) => {
    onRead(file);
    if (block.kind === "leases") loadedLeases += block.leases.filter(({ leaseId }) => loads.has(leaseId)).length;
    else if (block.kind === "settings")
      settings.push(...block.settings.filter(({ space }) => withTokens || space !== "tokens"));
    else {
      for (const key of block.keys) {
        const { row, hash } = recordOf(key);
        stateHash = exchangeHash(stateHash, 0, hash);
        if (key.leaseId !== 0) addLoad(loads, key, row.length);
      }
    }
  });
  if (loadedLeases !== loads.size) throw new BackupFormatError(path, "is damaged: it lacks leases of its keys");
  return { path, whole, meta: metaOf(path, whole, stateHash), loads, settings };
}

/** Makes the snapshot that the log of the new cluster starts after. Durable when it resolves. */
export async function restoreAsSnapshot(
  survey: SurveyedBackup,
  configuration: Configuration,
  snapshots: SnapshotDirectory,
  jobs: SnapshotJobs,
): Promise<SnapshotMetadata> {
  const { meta } = survey;
  const id: EntryId = { index: meta.appliedIndex, term: meta.appliedTerm };
  const metadata: SnapshotMetadata = {
    lastIncludedIndex: id.index,
    lastIncludedTerm: id.term,
    lastIncludedTime: meta.time,
    configuration,
  };
  const header: SnapshotHeader = { metadata, meta };
  const file = await BackupFile.open(survey.path);
  try {
    const path = snapshots.makingPath(id);
    await writeSnapshot(path, header, new RestoredRows(file, survey, configuration), jobs, () => false);
    await snapshots.adopt(path, id);
    return metadata;
  } finally {
    await file.close();
  }
}

class RestoredRows implements SnapshotRows {
  readonly #blocks: AsyncGenerator<BackupBlock, BackupTotals, void>;
  readonly #survey: SurveyedBackup;
  #last: readonly Row[];

  constructor(file: BackupFile, survey: SurveyedBackup, configuration: Configuration) {
    this.#blocks = file.blocks();
    this.#survey = survey;
    const { key, value } = configurationRow(encode(configuration), crc32);
    const settings = rowsOfSettings(survey.settings, survey.meta.appliedIndex, crc32);
    this.#last = [{ key, value: value ?? nothing }, ...settings];
  }

  async next(): Promise<readonly Row[]> {
    const rows: Row[] = [];
    for (let bytes = 0; bytes < snapshotStepBytes; ) {
      const { done, value } = await this.#blocks.next();
      if (done === true) {
        rows.push(...this.#last);
        this.#last = [];
        break;
      }
      if (value.kind === "settings") continue;
      const made =
        value.kind === "keys"
          ? value.keys.flatMap(rowsOfKey)
          : value.leases.flatMap((lease) => this.#rowsOfLease(lease));
      for (const row of made) bytes += row.key.length + row.value.length;
      rows.push(...made);
    }
    return rows;
  }

  /** It has its whole time to live again, from the first leader's term on. */
  #rowsOfLease({ leaseId, ttlMs, implicit }: BackupLease): readonly Row[] {
    const { keys, bytes } = this.#survey.loads.get(leaseId) ?? { keys: 0, bytes: 0 };
    const key = leaseKey(leaseId + leaseMargin);
    const lease = { ttlMs, implicit, renewedTime: 0, renewal: 0, keys, bytes };
    return [
      { key, value: encodeLease(key, lease, crc32) },
      { key: dueKey(ttlMs, leaseId + leaseMargin), value: nothing },
    ];
  }
}

function rowsOfKey(key: BackupKey): readonly Row[] {
  const current = { key: currentKey(key.key), value: recordOf(key).row };
  return key.leaseId === 0
    ? [current]
    : [current, { key: attachmentKey(key.leaseId + leaseMargin, key.key), value: nothing }];
}

function recordOf({ key, value, createRevision, modRevision, version, leaseId }: BackupKey): EncodedRecord {
  const record = {
    value,
    createRevision: createRevision + revisionMargin,
    modRevision: modRevision + revisionMargin,
    version,
    leaseId: leaseId === 0 ? 0 : leaseId + leaseMargin,
  };
  return encodeValue(key, record, crc32);
}

function addLoad(loads: Map<number, LeaseLoad>, { key, leaseId }: BackupKey, rowBytes: number): void {
  const { keys, bytes } = loads.get(leaseId) ?? { keys: 0, bytes: 0 };
  loads.set(leaseId, { keys: keys + 1, bytes: bytes + leaseBytesOf(key, rowBytes) });
}

function metaOf(path: string, whole: WholeBackup, stateHash: number): StateMeta {
  const revision = whole.revision + revisionMargin;
  const appliedIndex = whole.appliedIndex + indexMargin;
  if (revision > revisionMax || !Number.isSafeInteger((appliedIndex + indexMargin) * leasesPerIndex))
    throw new BackupFormatError(path, "stands at a revision that cannot be raised any more");
  return {
    ...emptyMeta,
    ...{ appliedIndex, appliedTerm: firstTerm, revision, stateHash, leases: whole.leases },
    ...{ historyFrom: revision, compactedRevision: revision },
  };
}
