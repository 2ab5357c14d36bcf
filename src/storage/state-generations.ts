/**
 * @module
 * Opens, rebuilds and replaces the state on disk. A crash at any step leaves exactly one valid generation, and no directory
 * is replaced while it is read (docs/architecture/storage.md).
 */

import { realpath } from "node:fs/promises";
import { DamageError, StartError } from "../base/errors/balsa-error.ts";
import { isError, messageOf } from "../base/errors/caught.ts";
import type { StateMeta } from "../kv/rows/meta.ts";
import { type EntryId, emptyConfiguration } from "../raft/types.ts";
import type { NodeIdentity } from "./directory/data-directory.ts";
import { makeDirectoryDurably } from "./disk/files.ts";
import { type SnapshotJobs } from "./snapshot/jobs.ts";
import { restoreSnapshot } from "./snapshot/restore-snapshot.ts";
import type { SnapshotDirectory } from "./snapshot/snapshot-directory.ts";
import { configurationIn } from "./state/configuration-in.ts";
import {
  generationPath,
  makeGeneration,
  readCurrentGeneration,
  removeOtherGenerations,
  writeCurrentGeneration,
} from "./state/generation.ts";
import { LevelStateStorage } from "./state/level-state-storage.ts";
import { listsOwner, readClusterId, writeClusterId } from "./state/ownership.ts";
import { RedoFile } from "./state/redo-file.ts";
import { localValueCells, type ValueCells } from "./state/values/pins.ts";
import { ValueStorage } from "./state/values/value-storage.ts";
import { type InspectedTables, inspectTables } from "./state/verify/tables.ts";
import { verifyAndRedo, verifyState } from "./state/verify/verify.ts";

/** The main thread's handle on a LevelDB directory. It is opened before this thread's handle, and closed after it. */
export interface LevelHandles {
  acquire(realPath: string): Promise<void>;
  release(realPath: string): Promise<void>;
}

export interface OpenedGeneration {
  readonly generation: number;
  /** Real path: the only spelling under which any handle opens it. */
  readonly path: string;
  readonly storage: ValueStorage;
  readonly meta: StateMeta;
}

export interface OpenedState extends OpenedGeneration {
  /** One line for each damaged part that was found and skipped; empty if there was none. */
  readonly warnings: readonly string[];
}

export class StateGenerations {
  readonly #directory: string;
  readonly #snapshots: SnapshotDirectory;
  readonly #handles: LevelHandles;
  readonly #jobs: SnapshotJobs;
  readonly #owner: NodeIdentity;
  readonly #cells: ValueCells;

  /** `cells` are needed if another thread reads the state. */
  constructor(
    { directory, owner }: { readonly directory: string; readonly owner: NodeIdentity },
    snapshots: SnapshotDirectory,
    handles: LevelHandles,
    jobs: SnapshotJobs,
    cells: ValueCells = localValueCells(),
  ) {
    this.#cells = cells;
    this.#owner = owner;
    this.#directory = directory;
    this.#snapshots = snapshots;
    this.#handles = handles;
    this.#jobs = jobs;
  }

  /**
   * Opens the valid generation if it is a consistent prefix of the log, regardless of any snapshots. What a snapshot
   * holds beyond it is in the log, or raft installs the snapshot that the log starts after. Otherwise builds a new
   * generation: from the newest snapshot that verifies and lists this directory, or empty. The log then replays the
   * rest.
   *
   * Throws a StartError, and changes nothing, if the state names another cluster.
   */
  async open(): Promise<OpenedState> {
    await makeDirectoryDurably(this.#directory);
    const warnings: string[] = [];
    const current = await readCurrentGeneration(this.#directory);
    const existing = current === null ? null : await this.#openExisting(current, warnings);
    if (existing !== null) return { ...existing, warnings };

    const { newest, damaged } = await this.#snapshots.newestValid(this.#jobs, ({ configuration }) =>
      listsOwner(configuration, this.#owner),
    );
    warnings.push(...damaged);
    const rebuilt =
      newest === null
        ? await this.#build(async () => undefined)
        : await this.buildFrom({
            index: newest.metadata.lastIncludedIndex,
            term: newest.metadata.lastIncludedTerm,
          });
    await removeOtherGenerations(this.#directory, rebuilt.generation);
    return { ...rebuilt, warnings };
  }

  /** Builds the next generation from that snapshot, and makes it the valid one. The old one stays open and readable. */
  async buildFrom(id: EntryId): Promise<OpenedGeneration> {
    return this.#build(async (storage) => {
      await restoreSnapshot(this.#snapshots.pathOf(id), (rows) => storage.writeSynced(rows), this.#jobs);
    });
  }

  /** Closes the generation and removes its directory. No other thread may hold it. */
  async retire(old: OpenedGeneration, retained: number): Promise<void> {
    await this.close(old);
    await removeOtherGenerations(this.#directory, retained);
  }

  async close(opened: OpenedGeneration): Promise<void> {
    await opened.storage.close();
    await this.#handles.release(opened.path);
  }

  async #build(fill: (storage: ValueStorage) => Promise<void>): Promise<OpenedGeneration> {
    const { generation, path } = await makeGeneration(this.#directory);
    await this.#handles.acquire(path);
    const storage = await ValueStorage.open(await LevelStateStorage.open(path), path, this.#cells);
    await fill(storage);
    await writeClusterId(path, this.#owner.clusterId);
    await writeCurrentGeneration(this.#directory, generation);
    const verification = await verifyState(storage);
    if (verification.kind === "damaged")
      throw new DamageError(`the state that was just made in ${path} does not verify: ${verification.reason}`);
    return { generation, path, storage, meta: verification.meta };
  }

  async #openExisting(generation: number, warnings: string[]): Promise<OpenedGeneration | null> {
    const directory = generationPath(this.#directory, generation);
    await makeDirectoryDurably(directory);
    const clusterId = await readClusterId(directory);
    if (clusterId !== null && clusterId !== this.#owner.clusterId) {
      throw new StartError(
        `${this.#directory} holds the state of cluster ${clusterId}, and this node belongs to ${this.#owner.clusterId}: ` +
          "move that folder away, and start the node again. It then rebuilds its own state",
      );
    }
    await removeOtherGenerations(this.#directory, generation);
    const path = await realpath(directory);
    const tables = await inspectTables(path, this.#jobs);
    const opened = tables.damage ?? (await this.#tryOpen(path, clusterId !== null, tables));
    if (typeof opened !== "string") return { generation, path, ...opened };
    warnings.push(`the state in ${path} is rebuilt from snapshot and log: ${opened}`);
    return null;
  }

  /**
   * Opens the generation, or returns why it is invalid. Throws errors that would also affect a new generation, such as
   * a full disk.
   */
  async #tryOpen(
    path: string,
    namesCluster: boolean,
    tables: InspectedTables,
  ): Promise<Pick<OpenedGeneration, "storage" | "meta"> | string> {
    let level: LevelStateStorage | null = null;
    let storage: ValueStorage | null = null;
    let reason: string;
    try {
      await this.#handles.acquire(path);
      level = await LevelStateStorage.open(path);
      tables.checkAfterOpen();
      storage = await ValueStorage.open(level, path, this.#cells);
      const redo = new RedoFile(path);
      const verification = await verifyAndRedo(storage, redo).finally(() => redo.close());
      if (verification.kind === "prefix" && (namesCluster || (await this.#adopt(path, storage))))
        return { storage, meta: verification.meta };
      reason =
        verification.kind === "prefix"
          ? "it may be another cluster's, since it does not list this node"
          : verification.reason;
    } catch (error) {
      if (!isDamage(error)) {
        await this.#closeHandles(path, storage ?? level);
        throw error;
      }
      reason = messageOf(error);
    }
    await this.#closeHandles(path, storage ?? level);
    return reason;
  }

  /** Writes the cluster id into a generation that lacks it. False, and nothing is written, if it does not list this directory. */
  async #adopt(path: string, storage: ValueStorage): Promise<boolean> {
    if (!listsOwner(configurationIn(storage) ?? emptyConfiguration, this.#owner)) return false;
    await writeClusterId(path, this.#owner.clusterId);
    return true;
  }

  async #closeHandles(path: string, storage: ValueStorage | LevelStateStorage | null): Promise<void> {
    await storage?.close();
    await this.#handles.release(path);
  }
}

/** Recognizes a damaged value, and LevelDB's messages (`Status::ToString`) for corruption and for a missing file. */
function isDamage(error: unknown): boolean {
  if (error instanceof DamageError) return true;
  if (/Corruption: |No such file or directory/.test(messageOf(error))) return true;
  return isError(error) && error.cause !== undefined && isDamage(error.cause);
}
