/**
 * @module
 * Read views of a state in memory and in LevelDB, and their contents in the model's form.
 */

import { expect } from "chai";
import type { MachineEntry } from "../../../../src/kv/machine/machine.ts";
import type { ChangePosition, KeyRange } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta, type StateMeta } from "../../../../src/kv/rows/meta.ts";
import type { KeyItem } from "../../../../src/kv/rows/record.ts";
import type { Scan } from "../../../../src/kv/rows/row.ts";
import type { KeyChange, ReadView } from "../../../../src/kv/state-view.ts";
import { LevelRowView } from "../../../../src/storage/state/level-row-view.ts";
import {
  LevelStateStorage,
  openStateDatabase,
  type StateDatabase,
} from "../../../../src/storage/state/level-state-storage.ts";
import type { RowCursor, RowView, StateStorage } from "../../../../src/storage/state/state-storage.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryStateStorage } from "../../../support/memory-state-storage.ts";
import { authorizeNaively } from "../../kv/commands.ts";
import { latin1Of, Model, type ModelChange, type ModelRecord } from "../../kv/model.ts";
import { plain } from "../../kv/plain.ts";
import { apply, cleanUp } from "./support.ts";

export interface StateFixture {
  readonly storage: StateStorage;
  readonly view: () => RowView;
}

export const wanted = (): boolean => true;

/** A row view that counts its reads. */
export class CountingRowView implements RowView {
  cursorReads = 0;
  openCursors = 0;
  readonly #rows: RowView;

  constructor(rows: RowView) {
    this.#rows = rows;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  scan(scan: Scan): RowCursor {
    const cursor = this.#rows.scan(scan);
    this.openCursors++;
    return {
      next: (rowsMax) => {
        this.cursorReads++;
        return cursor.next(rowsMax);
      },
      close: () => {
        this.openCursors--;
        return cursor.close();
      },
    };
  }

  close(): Promise<void> {
    return this.#rows.close();
  }
}

/** LevelDB: one database for all runs of a property, emptied in between. */
export async function openLevel(): Promise<() => Promise<StateFixture>> {
  const path = temporaryDirectory();
  const reader: StateDatabase = await openStateDatabase(path);
  const storage = await LevelStateStorage.open(path);
  cleanUp(async () => {
    await storage.close();
    await reader.close();
  });
  return async () => {
    const all = { from: new Uint8Array(0), to: Uint8Array.of(255), rowsMax: 1e6, bytesMax: 1e9 };
    await storage.write((await storage.read(all)).map(({ key }) => ({ key, value: null })));
    return { storage, view: () => new LevelRowView(reader) };
  };
}

export async function openMemory(): Promise<() => Promise<StateFixture>> {
  return async () => {
    const storage = new MemoryStateStorage();
    return { storage, view: () => storage.view() };
  };
}

/** Applies the log in batches of these sizes. */
export async function fill(
  storage: StateStorage,
  log: readonly MachineEntry[],
  sizes: readonly number[],
): Promise<StateMeta> {
  let meta = emptyMeta;
  for (let step = 0; meta.appliedIndex < log.length; step++) {
    const at = meta.appliedIndex;
    meta = (await apply(storage, meta, log.slice(at, at + (sizes[step % sizes.length] ?? 1)))).meta;
  }
  return meta;
}

export function modelOf(log: readonly MachineEntry[]): Model {
  const model = new Model();
  model.authorize = authorizeNaively;
  for (const entry of log) model.apply(entry);
  return model;
}

export async function listed(
  view: ReadView,
  query: { range: KeyRange; order: "asc" | "desc"; revision: number; values: boolean },
): Promise<unknown> {
  const cursor = view.range(query);
  const items: KeyItem[] = [];
  try {
    for (;;) {
      const step = await cursor.next({ rowsMax: 2, bytesMax: 100 });
      expect(step.items.length).to.be.at.most(2);
      items.push(...step.items);
      if (step.done) return plain(items);
    }
  } finally {
    await cursor.close();
  }
}

export function itemsOf(found: readonly (readonly [string, ModelRecord])[]): unknown {
  return found.map(([key, record]) => ({ key, ...record }));
}

export async function allChanges(
  view: ReadView,
  after: ChangePosition,
  ranges: KeyRange[] | null,
): Promise<KeyChange[]> {
  const changes: KeyChange[] = [];
  for (let position = after; ;) {
    const read = await view.changes({ after: position, ranges, bytesMax: 1 });
    changes.push(...read.changes);
    if (!read.more) return changes;
    const { through } = read;
    const hasMoved = through.revision > position.revision || through.ordinal > position.ordinal;
    expect(hasMoved).to.equal(true);
    position = through;
  }
}

export function changeOf({ revision, ordinal, key, record, previous }: KeyChange): ModelChange {
  return { revision, ordinal, key: latin1Of(key), record: recordOf(record), previous: recordOf(previous) };
}

export function recordOf(record: KeyChange["record"]): ModelRecord | null {
  if (record === null) return null;
  const { value, createRevision, modRevision, version, leaseId, expiresAt } = record;
  const expiry = expiresAt === undefined ? {} : { expiresAt };
  return { value: latin1Of(value), createRevision, modRevision, version, leaseId, ...expiry };
}
