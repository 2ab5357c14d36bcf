/**
 * @module
 * A state whose rows can be damaged behind its back.
 */

import type { RowChange } from "../../../../../src/kv/rows/row.ts";
import {
  LevelStateStorage,
  openStateDatabase,
  type StateDatabase,
} from "../../../../../src/storage/state/level-state-storage.ts";
import type { Row, RowCursor, RowRange } from "../../../../../src/storage/state/state-storage.ts";
import { temporaryDirectory } from "../../../../support/host/temporary.ts";
import { bytes, cleanUp } from "../support.ts";

export const everything: Pick<RowRange, "from" | "to"> = { from: new Uint8Array(0), to: Uint8Array.of(255) };
export const unlimited: Pick<RowRange, "rowsMax" | "bytesMax"> = {
  rowsMax: Number.POSITIVE_INFINITY,
  bytesMax: Number.POSITIVE_INFINITY,
};

export const row = (key: string, value: string | null): RowChange => ({
  key: bytes(key),
  value: value === null ? null : bytes(value),
});
export const textOf = ({ key, value }: Row): string =>
  `${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`;

export interface State {
  readonly path: string;
  readonly storage: LevelStateStorage;
  /** A second handle, which writes no mirrors. */
  readonly database: StateDatabase;
}

export async function openState(): Promise<State> {
  const path = temporaryDirectory();
  const database = await openStateDatabase(path);
  cleanUp(() => database.close());
  const storage = await LevelStateStorage.open(path);
  cleanUp(() => storage.close());
  return { path, database, storage };
}

export async function addAllMirrors(storage: LevelStateStorage): Promise<void> {
  while (!storage.hasAllMirrors) await storage.addMirrors();
}

export async function readToEnd(cursor: RowCursor, rowsMax: number): Promise<Row[]> {
  const rows: Row[] = [];
  try {
    for (let read = await cursor.next(rowsMax); read.length > 0; read = await cursor.next(rowsMax)) rows.push(...read);
    return rows;
  } finally {
    await cursor.close();
  }
}
