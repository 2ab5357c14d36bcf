/**
 * @module
 * An in-memory state. The real state machine applies commands to it synchronously.
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../../src/base/cbor/codec.ts";
import type { Command } from "../../../src/kv/command.ts";
import { machineLimits } from "../../../src/kv/limits.ts";
import { type AppliedBatch, applyBatch, type MachineEntry } from "../../../src/kv/machine/machine.ts";
import type { Result } from "../../../src/kv/result.ts";
import { emptyMeta, type StateMeta } from "../../../src/kv/rows/meta.ts";
import { ReadAhead } from "../../../src/kv/rows/read-ahead.ts";
import type { ChangedSetting } from "../../../src/kv/setting.ts";
import { type KeyRead, MomentClosedError, type StateMoment, type StateView } from "../../../src/kv/state-view.ts";
import { levelMax } from "../../../src/storage/format/level.ts";
import { RowStateView } from "../../../src/storage/state/level-state-view.ts";
import type { RowMoment } from "../../../src/storage/state/state-storage.ts";
import { MemoryStateStorage } from "../memory-state-storage.ts";

export interface Applied {
  readonly revision: number;
  readonly result: Result;
  readonly settings: readonly ChangedSetting[];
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
  openMoments = 0;

  constructor() {
    this.#view = new RowStateView(
      (rowKey) => this.#storage.get(rowKey),
      { get: (cell) => this.#cells[cell] },
      () => Promise.resolve(),
      () => this.#openMoment(),
    );
  }

  read(key: Uint8Array): KeyRead {
    if (this.broken !== undefined) throw this.broken;
    return this.#view.read(key);
  }

  revision(): number {
    return this.#view.revision();
  }

  moment(): StateMoment {
    if (this.broken !== undefined) throw this.broken;
    return this.#view.moment();
  }

  close(): Promise<void> {
    return this.#view.close();
  }

  /** Makes open scans find their state replaced. */
  cutScans(): void {
    this.#generation++;
  }

  /** The cluster version, as the state machine sees it. */
  level: number = levelMax;

  apply(command: Command): Applied {
    const entry: MachineEntry = { kind: "command", term: 1, time: this.timeMs, level: this.level, command };
    const { rows, meta, results, settings } = this.#execute(entry);
    void this.#storage.write(rows);
    this.#meta = meta;
    this.#cells.compactedRevision = meta.compactedRevision;
    this.#cells.revisionApplied = meta.revision;
    const own = results[0];
    if (own === undefined) throw new Error("a command has a result");
    return { revision: own.revision, result: own.result, settings };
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

  #openMoment(): RowMoment {
    const moment = this.#storage.moment();
    this.openMoments++;
    return {
      get: (key) => moment.get(key),
      scan: (scan) => {
        if (this.replacedScans > 0) {
          this.replacedScans--;
          throw new MomentClosedError();
        }
        const generation = this.#generation;
        const cursor = moment.scan(scan);
        return {
          next: async (rowsMax) => {
            if (generation !== this.#generation) throw new MomentClosedError();
            return cursor.next(rowsMax);
          },
          close: () => cursor.close(),
        };
      },
      close: async () => {
        this.openMoments--;
        await moment.close();
      },
    };
  }
}
