/**
 * @module
 * The state as the ingress thread reads it: a handle of its own on the same LevelDB, read-only.
 */

import { LevelRowView } from "./level-row-view.ts";
import { openStateDatabase, type StateDatabase } from "./level-state-storage.ts";
import { PendingRows } from "./pending-rows.ts";
import { RowStateView } from "./read/row-state-view.ts";
import { RedoFile } from "./redo-file.ts";

/** The shared counters that a view on LevelDB reads. */
export interface StateCells {
  get(cell: "revisionApplied" | "compactedRevision" | "pendingBatch"): number;
}

/** A view on the generation at the real path `path`. The main thread must hold a handle on it. */
export class LevelStateView extends RowStateView {
  private constructor(database: StateDatabase, redo: RedoFile, cells: StateCells) {
    const rows = new PendingRows(
      { get: (rowKey) => database.getSync(rowKey), view: () => new LevelRowView(database) },
      { number: () => cells.get("pendingBatch"), load: () => redo.load() },
    );
    const close = async (): Promise<void> => {
      await database.close();
      redo.close();
    };
    super(
      (rowKey) => rows.get(rowKey),
      cells,
      close,
      () => rows.view(),
    );
  }

  static async open(path: string, cells: StateCells): Promise<LevelStateView> {
    const database = await openStateDatabase(path);
    const redo = new RedoFile(path);
    try {
      return new LevelStateView(database, redo, cells);
    } catch (cause) {
      redo.close();
      await database.close();
      throw cause;
    }
  }
}
