/**
 * @module
 * An in-memory state. The real state machine applies commands to it synchronously.
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../../src/base/cbor/codec.ts";
import type { Command } from "../../../src/kv/command.ts";
import { machineLimits } from "../../../src/kv/limits.ts";
import { type AppliedBatch, applyBatch, type MachineEntry } from "../../../src/kv/machine/machine.ts";
import type { ChangedMetadataItem } from "../../../src/kv/metadata.ts";
import type { Result } from "../../../src/kv/result.ts";
import { metaKey } from "../../../src/kv/rows/keys.ts";
import { emptyMeta, encodeMeta, type StateMeta } from "../../../src/kv/rows/meta.ts";
import { ReadAhead } from "../../../src/kv/rows/read-ahead.ts";
import type { RecordHead } from "../../../src/kv/rows/record.ts";
import { type KeyRead, type ReadView, ReadViewClosedError, type StateView } from "../../../src/kv/state-view.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { inlineJobs } from "../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../src/storage/snapshot/restore-snapshot.ts";
import { RowStateView } from "../../../src/storage/state/read/row-state-view.ts";
import type { RowView } from "../../../src/storage/state/state-storage.ts";
import { MemoryStateStorage } from "../memory-state-storage.ts";

export interface Applied {
  readonly revision: number;
  readonly result: Result;
  readonly settings: readonly ChangedMetadataItem[];
}

export class MemoryView implements StateView {
  readonly #storage = new MemoryStateStorage();
  readonly #cells = { revisionApplied: 0, compactedRevision: 0 };
  readonly #view: RowStateView;
  #meta: StateMeta = emptyMeta;
  /** Set by a test: the next read finds a corrupt record. */
  broken: Error | undefined = undefined;
  /** Set by a test: the number of scans that find their state replaced. */
  replacedScans = 0;
  #generation = 0;
  /** Cluster time of the commands applied from now on. */
  timeMs = 1_000_000;
  limits: typeof machineLimits = machineLimits;
  /** The number of open read views. */
  openViews = 0;
  /** The rows that the cursors of read views have returned. */
  scannedRows = 0;
  /** The cursors that read views have opened, and how many of them are still open. */
  seeks = 0;
  openCursors = 0;

  constructor() {
    this.#view = new RowStateView(
      (rowKey) => this.#storage.get(rowKey),
      { get: (cell) => this.#cells[cell] },
      () => Promise.resolve(),
      () => this.#openView(),
    );
  }

  read(key: Uint8Array): KeyRead {
    if (this.broken !== undefined) throw this.broken;
    return this.#view.read(key);
  }

  headOf(key: Uint8Array): RecordHead | undefined {
    if (this.broken !== undefined) throw this.broken;
    return this.#view.headOf(key);
  }

  revision(): number {
    return this.#view.revision();
  }

  readView(): ReadView {
    if (this.broken !== undefined) throw this.broken;
    return this.#view.readView();
  }

  close(): Promise<void> {
    return this.#view.close();
  }

  /** Fills an empty state from a snapshot file, and continues from its cluster time. */
  async install(path: string): Promise<StateMeta> {
    const { meta } = await restoreSnapshot(path, (rows) => this.#storage.write(rows), inlineJobs);
    await this.#storage.write([{ key: metaKey, value: encodeMeta(meta, crc32) }]);
    this.#meta = meta;
    this.#cells.compactedRevision = meta.compactedRevision;
    this.#cells.revisionApplied = meta.revision;
    this.timeMs = meta.time;
    return meta;
  }

  /** Makes open scans find their state replaced. */
  cutScans(): void {
    this.#generation++;
  }

  /** The cluster version, as the state machine sees it. */
  level: number = clusterVersionMax;

  apply(command: Command): Applied {
    const entry: MachineEntry = { kind: "command", term: 1, time: this.timeMs, clusterVersion: this.level, command };
    const { rows, meta, results, metadata } = this.#execute(entry);
    void this.#storage.write(rows);
    this.#meta = meta;
    this.#cells.compactedRevision = meta.compactedRevision;
    this.#cells.revisionApplied = meta.revision;
    const own = results[0];
    if (own === undefined) throw new Error("a command has a result");
    return { revision: own.revision, result: own.result, settings: metadata };
  }

  #execute(entry: MachineEntry & { readonly kind: "command" }): AppliedBatch {
    const readAhead = new ReadAhead();
    const codec = { encode, decode };
    const origin = entry.command.origin;
    const bounds = { limits: this.limits, changesMax: 1, itemsPerStep: 2, trim: null };
    const steps = applyBatch(this.#meta, this.#storage, [entry], { origin, crc32, codec, readAhead, ...bounds });
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (step.value === null) continue;
      const { from, to, order } = step.value.rest;
      const rows = this.#storage.rows(from, to);
      readAhead.add(step.value.scan, order === "asc" ? rows : [...rows].reverse(), true);
    }
  }

  #openView(): RowView {
    const view = this.#storage.view();
    this.openViews++;
    return {
      get: (key) => view.get(key),
      scan: (scan) => {
        if (this.replacedScans > 0) {
          this.replacedScans--;
          throw new ReadViewClosedError();
        }
        const generation = this.#generation;
        const cursor = view.scan(scan);
        this.seeks++;
        this.openCursors++;
        return {
          next: async (rowsMax) => {
            if (generation !== this.#generation) throw new ReadViewClosedError();
            const rows = await cursor.next(rowsMax);
            this.scannedRows += rows.length;
            return rows;
          },
          close: () => {
            this.openCursors--;
            return cursor.close();
          },
        };
      },
      close: async () => {
        this.openViews--;
        await view.close();
      },
    };
  }
}
