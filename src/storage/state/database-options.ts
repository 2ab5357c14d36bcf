/**
 * @module
 * How LevelDB is opened for the state's rows.
 */

export interface StateDatabaseOptions {
  readonly keyEncoding: "view";
  readonly valueEncoding: "view";
  readonly multithreading: true;
  readonly writeBufferSize: number;
  readonly cacheSize: number;
  readonly compression: boolean;
  readonly blockSize: number;
}

/**
 * For every handle on a generation of the state, in any thread. LevelDB takes buffer and cache of the first
 * one that opens a path, which is main's.
 */
export const stateDatabaseOptions: StateDatabaseOptions = {
  keyEncoding: "view",
  valueEncoding: "view",
  multithreading: true,
  // A full buffer is synced as one table, and the syncs of the log wait behind it. The numbered rows have to cover two
  // buffers (src/kv/rows/meta.ts).
  writeBufferSize: 8 * 1024 * 1024,
  cacheSize: 16 * 1024 * 1024,
  compression: false,
  // Compaction writes each block by a system call of its own. Tables are mapped, so a read touches only a part of one.
  blockSize: 64 * 1024,
};
