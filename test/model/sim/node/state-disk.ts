/**
 * @module
 * One machine's states and snapshots on a simulated disk: generations of unsynced rows, and files that are complete
 * once named. Replaces LevelDB, `CURRENT` and the snapshot directory; formats, verification and the order of steps are
 * production code.
 */

import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { decode } from "../../../../src/base/cbor/codec.ts";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { isAhead } from "../../../../src/kv/machine/history-ahead.ts";
import { decodeConfigurationRow } from "../../../../src/kv/machine/machine.ts";
import { batchKey, configurationKey, keyName, metaKey, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { decodeMeta, emptyMeta, encodeBatchRow, encodeMeta, type StateMeta } from "../../../../src/kv/rows/meta.ts";
import type { RowChange, RowChanges, RowReader } from "../../../../src/kv/rows/row.ts";
import {
  type Configuration,
  type EntryId,
  emptyConfiguration,
  type SnapshotMetadata,
} from "../../../../src/raft/types.ts";
import {
  decodeHeader,
  encodeHead,
  fixedHeadBytes,
  isSnapshotRow,
  readHeaderLength,
  type SnapshotHeader,
  unpackRows,
} from "../../../../src/storage/snapshot/format.ts";
import type { RedoBatch } from "../../../../src/storage/state/redo-file.ts";
import type { Row, RowRange, StateSnapshot, StateStorage } from "../../../../src/storage/state/state-storage.ts";
import { inspectRecords } from "../../../../src/storage/state/verify/record-sum.ts";
import { verifyAndRedo } from "../../../../src/storage/state/verify/verify.ts";
import { packRows } from "../../../unit/storage/snapshot/pack-rows.ts";
import type { World } from "../world.ts";
import type { DiskContents, SimulatedDisk } from "./disk.ts";
import { SortedRows } from "./sorted-rows.ts";

const digestBytes = 32;
const retainedFilesMax = 3;
/** The key prefixes of the rows that a snapshot includes, ascending. */
const snapshotRowKinds = Object.values(rowPrefixes)
  .filter((kind) => isSnapshotRow(Uint8Array.of(kind)))
  .sort((one, other) => one - other);

/** The rows of one generation. */
export class StateRows implements StateStorage {
  /** By the first byte of the key. Only snapshots read several kinds of rows together. */
  readonly #kinds = new Map<number, SortedRows>();
  /** Batches that a power cut may lose, with the rows that they replaced. */
  #unsynced: { readonly rows: RowChanges; readonly replaced: readonly RowChange[] }[] = [];
  /** The current and the previous contents of the redo file. A power cut leaves either. */
  redo: RedoBatch | null = null;
  #olderRedo: RedoBatch | null = null;
  /** The applied index last published in the shared counters since the last power cut. */
  publishedIndex = 0;

  saveRedo(batch: RedoBatch<RowChanges>): void {
    this.#olderRedo = this.redo;
    this.redo = { ...batch, rows: [...batch.rows] };
  }

  async removeRedo(): Promise<void> {
    this.#olderRedo = null;
    this.redo = null;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#kinds.get(key[0] ?? 0)?.get(keyName(key))?.value;
  }

  write(rows: RowChanges): Promise<void> {
    this.put(rows, false);
    return Promise.resolve();
  }

  put(rows: RowChanges, synced: boolean): void {
    const replaced = this.#apply(rows);
    if (synced) this.#unsynced = [];
    else this.#unsynced.push({ rows, replaced });
  }

  copy(): StateRows {
    const copy = new StateRows();
    for (const [kind, rows] of this.#kinds) copy.#kinds.set(kind, rows.copy());
    copy.redo = this.redo;
    return copy;
  }

  /** Makes all batches durable, as when LevelDB flushes its memtable. */
  flush(): void {
    this.#unsynced = [];
  }

  /** Each unsynced batch survives or is lost as a whole. */
  cutPower(keeps: () => boolean): void {
    const batches = this.#unsynced.splice(0);
    for (const { replaced } of batches.toReversed()) this.#apply(replaced);
    for (const { rows } of batches) if (keeps()) this.#apply(rows);
    if (this.redo !== null && !keeps()) this.redo = this.#olderRedo;
    this.publishedIndex = 0;
  }

  read({ from, to, rowsMax, bytesMax, order }: RowRange): Promise<readonly Row[]> {
    const found: Row[] = [];
    let bytes = 0;
    const all = this.rows(from, to);
    for (const row of order === "desc" ? all.toReversed() : all) {
      if (found.length > 0 && (found.length >= rowsMax || bytes >= bytesMax)) break;
      found.push(row);
      bytes += row.key.byteLength + row.value.byteLength;
    }
    return Promise.resolve(found);
  }

  async *keys(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Uint8Array[]> {
    const keys = this.rows(from, to).map((row) => row.key);
    if (keys.length > 0) yield keys;
  }

  snapshot(): StateSnapshot {
    throw new Error("a simulated snapshot is made from `rows`");
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** The first `rowsMax` rows with keys in [from, to), in order. */
  rows(from: Uint8Array, to: Uint8Array, rowsMax: number = Number.POSITIVE_INFINITY): readonly Row[] {
    const [fromName, toName] = [keyName(from), keyName(to)];
    const found: Row[] = [];
    for (let kind = from[0] ?? 0; kind <= (to[0] ?? 0); kind += 1) {
      this.#kinds.get(kind)?.collect(fromName, toName, rowsMax, found);
    }
    return found;
  }

  /** Returns the replaced rows. Row bytes are never mutated, so they are not copied. */
  #apply(rows: RowChanges): RowChange[] {
    const replaced: RowChange[] = [];
    for (const { key, value } of rows) {
      const kind = key[0] ?? 0;
      let known = this.#kinds.get(kind);
      if (known === undefined) this.#kinds.set(kind, (known = new SortedRows()));
      const name = keyName(key);
      replaced.push(known.get(name) ?? { key, value: null });
      if (value === null) known.delete(name);
      else known.set(name, { key, value });
    }
    return replaced;
  }
}

export interface OpenedState {
  readonly generation: number;
  readonly rows: StateRows;
  readonly meta: StateMeta;
  readonly configuration: Configuration;
}

interface SnapshotFile {
  readonly bytes: Uint8Array;
  /** The last included index. */
  readonly index: number;
}

export class StateDisk implements DiskContents {
  readonly #world: World;
  readonly #disk: SimulatedDisk;
  readonly #generations = new Map<number, StateRows>();
  #current = 0;
  /** By index and term. */
  readonly #files = new Map<string, SnapshotFile>();
  readonly #received = new Map<string, SnapshotFile>();
  #incoming: { readonly id: string; readonly from: string; readonly parts: Uint8Array[]; bytes: number } | null = null;

  constructor(world: World, disk: SimulatedDisk) {
    this.#world = world;
    this.#disk = disk;
    disk.add(this);
  }

  onKill(): void {
    this.#incoming = null;
  }

  onPowerCut(): void {
    this.#incoming = null;
    for (const rows of this.#generations.values()) rows.cutPower(() => this.#disk.random.chance(0.7));
  }

  /** Copies the states and snapshots after a power cut, and returns a function that restores them. */
  takeImage(): () => void {
    const [generations, current] = [
      [...this.#generations].map(([at, rows]) => [at, rows.copy()] as const),
      this.#current,
    ];
    const [files, received] = [[...this.#files], [...this.#received]];
    return () => {
      replaceAll(this.#generations, generations);
      replaceAll(this.#files, files);
      replaceAll(this.#received, received);
      this.#current = current;
    };
  }

  /** The applied configuration. */
  get configuration(): Configuration {
    const rows = this.#generations.get(this.#current);
    return rows === undefined ? emptyConfiguration : configurationIn(rows);
  }

  /** Opens the current generation if it is a valid prefix; else restores the newest snapshot, or starts empty. */
  async open(): Promise<OpenedState> {
    const current = this.#generations.get(this.#current);
    if (current !== undefined) {
      for (const generation of this.#generations.keys()) {
        if (generation !== this.#current) this.#generations.delete(generation);
      }
      const written = metaOf(current).appliedIndex;
      if (hasHistoryAhead(current)) this.#world.coverage.sometimes("a start found history that was written ahead");
      const verification = await verifyAndRedo(current, {
        load: () => current.redo,
        remove: () => current.removeRedo(),
      });
      if (metaOf(current).appliedIndex !== written) this.#world.coverage.sometimes("a pending batch was redone");
      if (verification.kind === "prefix") {
        const { appliedIndex } = verification.meta;
        this.#world.check(appliedIndex >= current.publishedIndex, "Applied entries survive a restart", () => {
          return `${this.#disk.node} had applied entry ${current.publishedIndex}, and opens its state at ${appliedIndex}`;
        });
        this.#world.check(!hasHistoryAhead(current), "A start leaves no part of a batch", () => {
          return `${this.#disk.node} opens its state with history of entries after ${appliedIndex}`;
        });
        const damage = await inspectRecords(current, verification.meta);
        this.#world.check(damage === null, "A start finds no damage in an intact state", () => {
          return `${this.#disk.node} opens its state at ${appliedIndex}, and ${damage}`;
        });
        return openedState(this.#current, current);
      }
      this.#world.coverage.sometimes("a state was rebuilt");
    }
    const newest = this.#filesByIndex().at(-1);
    return newest === undefined ? this.#createGeneration([]) : this.#restore(newest.bytes);
  }

  newestIndex(): number {
    return this.#filesByIndex().at(-1)?.index ?? 0;
  }

  rows(generation: number): StateRows {
    const rows = this.#generations.get(generation);
    if (rows === undefined) throw new StorageError(`there is no generation ${generation} on ${this.#disk.node}`);
    return rows;
  }

  /** Encodes a snapshot of the current rows. */
  imageOf(rows: StateRows): { readonly metadata: SnapshotMetadata; readonly bytes: Uint8Array } {
    const meta = metaOf(rows);
    const metadata: SnapshotMetadata = {
      lastIncludedIndex: meta.appliedIndex,
      lastIncludedTerm: meta.appliedTerm,
      lastIncludedTime: meta.time,
      configuration: configurationIn(rows),
    };
    const taken: Row[] = [];
    for (const kind of snapshotRowKinds) {
      for (const row of rows.rows(Uint8Array.of(kind), Uint8Array.of(kind + 1)))
        if (!isAhead(row, meta.revision)) taken.push(row);
    }
    const [head, packed] = [encodeHead({ metadata, meta }), packRows(taken)];
    const bytes = new Uint8Array(head.byteLength + packed.byteLength + digestBytes);
    bytes.set(head);
    bytes.set(packed, head.byteLength);
    const bodyBytes = bytes.byteLength - digestBytes;
    bytes.set(digestOf(bytes.subarray(0, bodyBytes)), bodyBytes);
    return { metadata, bytes };
  }

  adopt(metadata: SnapshotMetadata, bytes: Uint8Array): void {
    this.#keep(idOf(metadata), { bytes, index: metadata.lastIncludedIndex });
  }

  readChunk(id: EntryId, offset: number, bytesMax: number): { bytes: Uint8Array; last: boolean } | null {
    const file = this.#files.get(nameOf(id.index, id.term))?.bytes;
    if (file === undefined || offset >= file.byteLength) return null;
    const bytes = file.slice(offset, offset + bytesMax);
    return { bytes, last: offset + bytes.byteLength === file.byteLength };
  }

  storeChunk(chunk: {
    readonly from: string;
    readonly snapshot: SnapshotMetadata;
    readonly offset: number;
    readonly bytes: Uint8Array;
    readonly last: boolean;
  }): { readonly offset: number; readonly accepted: boolean } {
    const id = idOf(chunk.snapshot);
    if (chunk.offset === 0) this.#incoming = { id, from: chunk.from, parts: [], bytes: 0 };
    const incoming = this.#incoming;
    if (incoming === null || incoming.id !== id || incoming.from !== chunk.from || incoming.bytes !== chunk.offset) {
      return { offset: 0, accepted: false };
    }
    incoming.parts.push(Uint8Array.from(chunk.bytes));
    incoming.bytes += chunk.bytes.byteLength;
    if (!chunk.last) return { offset: incoming.bytes, accepted: true };
    this.#incoming = null;
    const file = new Uint8Array(Buffer.concat(incoming.parts));
    if (!isIntact(file, id)) return { offset: 0, accepted: false };
    this.#received.set(id, { bytes: file, index: chunk.snapshot.lastIncludedIndex });
    return { offset: incoming.bytes, accepted: true };
  }

  /** Builds the next generation from a snapshot, and makes it current. */
  build(snapshot: SnapshotMetadata): OpenedState {
    const id = idOf(snapshot);
    const file = this.#received.get(id) ?? this.#files.get(id);
    if (file === undefined) throw new StorageError(`there is no snapshot ${id} on ${this.#disk.node}`);
    this.#received.delete(id);
    this.#keep(id, file);
    return this.#restore(file.bytes);
  }

  removeBelow(index: number): void {
    for (const [id, file] of this.#files) {
      if (file.index >= index) continue;
      this.#files.delete(id);
      this.#world.coverage.sometimes("a snapshot before the log was removed");
    }
  }

  retire(kept: number): void {
    for (const generation of this.#generations.keys()) if (generation !== kept) this.#generations.delete(generation);
  }

  #keep(id: string, file: SnapshotFile): void {
    this.#files.set(id, file);
    for (const [old, { index }] of this.#received) if (index <= file.index) this.#received.delete(old);
    for (const old of this.#filesByIndex().slice(0, -retainedFilesMax)) this.#files.delete(old.id);
  }

  #filesByIndex(): (SnapshotFile & { readonly id: string })[] {
    const files = [...this.#files].map(([id, file]) => ({ id, ...file }));
    return files.sort((one, other) => one.index - other.index);
  }

  #restore(file: Uint8Array): OpenedState {
    const { meta } = headerOf(file);
    const rows = unpackRows(file.subarray(headBytesOf(file), file.byteLength - digestBytes));
    return this.#createGeneration([
      ...rows,
      { key: metaKey, value: encodeMeta({ ...meta, batch: 1 }, crc32) },
      { key: batchKey(1), value: encodeBatchRow(1, meta.appliedIndex, crc32) },
    ]);
  }

  #createGeneration(rows: readonly RowChange[]): OpenedState {
    const generation = Math.max(this.#current, ...this.#generations.keys()) + 1;
    const created = new StateRows();
    created.put(rows, true);
    this.#generations.set(generation, created);
    this.#current = generation;
    return openedState(generation, created);
  }
}

function replaceAll<Key, Value>(map: Map<Key, Value>, entries: readonly (readonly [Key, Value])[]): void {
  map.clear();
  for (const [key, value] of entries) map.set(key, value);
}

function openedState(generation: number, rows: StateRows): OpenedState {
  return { generation, rows, meta: metaOf(rows), configuration: configurationIn(rows) };
}

function hasHistoryAhead(rows: StateRows): boolean {
  const { revision } = metaOf(rows);
  const history = rows.rows(Uint8Array.of(rowPrefixes.history), Uint8Array.of(rowPrefixes.historyIndex + 1));
  return history.some((row) => isAhead(row, revision));
}

function metaOf(rows: RowReader): StateMeta {
  const row = rows.get(metaKey);
  return row === undefined ? emptyMeta : decodeMeta(row, crc32);
}

function configurationIn(rows: RowReader): Configuration {
  const row = rows.get(configurationKey);
  return row === undefined ? emptyConfiguration : (decode(decodeConfigurationRow(row, crc32)) as Configuration);
}

function idOf({ lastIncludedIndex, lastIncludedTerm }: SnapshotMetadata): string {
  return nameOf(lastIncludedIndex, lastIncludedTerm);
}

function nameOf(index: number, term: number): string {
  return `${index}-${term}`;
}

function headBytesOf(file: Uint8Array): number {
  return fixedHeadBytes + readHeaderLength(file.subarray(0, fixedHeadBytes));
}

function headerOf(file: Uint8Array): SnapshotHeader {
  return decodeHeader(file.subarray(fixedHeadBytes, headBytesOf(file)));
}

function digestOf(bytes: Uint8Array): Buffer {
  return createHash("sha256").update(bytes).digest();
}

function isIntact(file: Uint8Array, id: string): boolean {
  const body = file.subarray(0, file.byteLength - digestBytes);
  return digestOf(body).equals(file.subarray(body.byteLength)) && idOf(headerOf(file).metadata) === id;
}
