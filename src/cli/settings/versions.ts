/**
 * @module
 * The directory of `balsa follow --dir`:
 *
 *     current                     a relative link to a version
 *     .balsa-<revision>-<random>  a version; it is complete and synced before the link points to it
 *     .balsa-unconfirmed          exists unless the linked version's delivery has succeeded; names the last good one, if any
 *     .balsa-rollback             a link to that last good version, so that a rollback needs no free space or inode
 *
 * Each step is durable before the next, and nothing is remembered in memory. So after a kill or a power cut at any step,
 * the link has a complete version, and the last good one exists.
 */

import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { access, lstat, readdir, readlink, rm, symlink } from "node:fs/promises";
import { dirname, isAbsolute } from "node:path";
import { codeOf } from "../../base/errors/caught.ts";
import { DirectoryWatch } from "../../storage/directory/directory-watch.ts";
import {
  isAccessible,
  makeMissing,
  readTextIfPresent,
  removeDurably,
  renameDurably,
  syncDirectory,
  syncParents,
  withFile,
  writeFileDurably,
} from "../../storage/disk/files.ts";
import { type SystemLock, tryLockDirectory } from "../../storage/disk/system-lock.ts";
import type { FileContent } from "../folder/file-format.ts";
import { FolderError } from "../folder/folder-error.ts";
import { directoryModeOf, writeDirectory } from "../folder/write-directory.ts";

const versionPattern = /^\.balsa-\d+-[0-9a-f]{8}$/;
const markerName = ".balsa-unconfirmed";
const newLinkName = ".balsa-link";
const rollbackLinkName = ".balsa-rollback";
/** A journal commits concurrent syncs together. The binary's thread pool has this size. */
const syncsInFlightMax = 16;

export class Versions {
  readonly #root: string;
  readonly #mode: number;
  #claim: { readonly lock: SystemLock; readonly watch: DirectoryWatch } | undefined;

  /** `mode` is that of the files. */
  constructor(directory: string, mode: number) {
    // Neither `resolve` nor `join` suits these paths: they drop "link/.." without following the link.
    this.#root = isAbsolute(directory) ? directory : `${process.cwd()}/${directory}`;
    this.#mode = mode;
  }

  /**
   * Creates and locks the directory, also again after it was deleted or replaced. Rolls back an earlier delivery that
   * was cut short, and returns whether the link has moved. Throws if the directory is unusable.
   */
  async open(): Promise<boolean> {
    const root = this.#root;
    const created = await withoutUmask(() => makeMissing(root, directoryModeOf(this.#mode)));
    if (created !== undefined) await syncParents(root);
    await access(root, constants.W_OK | constants.X_OK);
    if (this.#claim?.watch.isReplaced() === true) this.close();
    if (this.#claim === undefined) {
      const lock = await tryLockDirectory(root);
      if (lock === null) throw new FolderError(`another balsa follow, or a node, uses ${JSON.stringify(root)}`);
      const { descriptor } = lock;
      this.#claim = {
        lock,
        watch: new DirectoryWatch(descriptor === undefined ? undefined : { path: root, descriptor }),
      };
    }
    return await this.rollBack();
  }

  close(): void {
    this.#claim?.lock.release();
    this.#claim = undefined;
  }

  /** Writes a version, and links it. Call `confirm` or `rollBack` next, also after a failure. */
  async publish(files: readonly FileContent[], revision: number, signal: AbortSignal): Promise<void> {
    await this.open();
    const current = await this.#current();
    for (const name of await readdir(this.#root))
      if (versionPattern.test(name) && name !== current) await rm(this.#path(name), { recursive: true, force: true });
    const version = `.balsa-${revision}-${randomBytes(4).toString("hex")}`;
    try {
      await withoutUmask(() => writeDirectory(this.#path(version), files, { signal, mode: this.#mode }));
      await syncFiles(this.#path(version), files, signal);
    } catch (cause) {
      await rm(this.#path(version), { recursive: true, force: true });
      throw cause;
    }
    // After the rollback in `open`, a marker remains only if no version is good.
    const marker = this.#path(markerName);
    if (await isAccessible(marker)) await syncDirectory(this.#root);
    else {
      await withoutUmask(() => writeFileDurably(marker, Buffer.from(current ?? "")));
      if (current !== undefined) await this.#prepareLink(rollbackLinkName, current);
    }
    await this.#link(newLinkName, version);
  }

  /** The linked version becomes the last good one. */
  async confirm(): Promise<void> {
    await rm(this.#path(rollbackLinkName), { force: true });
    await removeDurably(this.#path(markerName));
  }

  /** Links the last good version, unless it is linked already, or there is none. Returns whether the link has moved. */
  async rollBack(): Promise<boolean> {
    // A directory that has replaced the locked one may be in the middle of another process's delivery.
    if (this.#claim === undefined || this.#claim.watch.isReplaced()) return false;
    const current = await this.#current();
    const good = (await readTextIfPresent(this.#path(markerName))) ?? "";
    if (!versionPattern.test(good) || !(await isAccessible(this.#path(good)))) return false;
    if (good !== current) await this.#link(rollbackLinkName, good);
    await this.confirm();
    return good !== current;
  }

  /** The linked version; undefined without a link. Throws a FolderError for another program's `current`. */
  async #current(): Promise<string | undefined> {
    const path = this.#path("current");
    const stats = await lstat(path).catch((cause: unknown) =>
      codeOf(cause) === "ENOENT" ? undefined : Promise.reject(cause),
    );
    if (stats === undefined) return undefined;
    const target = stats.isSymbolicLink() ? await readlink(path) : "";
    if (versionPattern.test(target)) return target;
    throw new FolderError(`${JSON.stringify(path)} belongs to another program: remove it, or choose another --dir`);
  }

  /** Points `current` at the version, by renaming the link `name`. */
  async #link(name: string, version: string): Promise<void> {
    await this.#prepareLink(name, version);
    await renameDurably(this.#path(name), this.#path("current"));
  }

  /** Creates nothing if the link has this target already. */
  async #prepareLink(name: string, version: string): Promise<void> {
    const link = this.#path(name);
    if ((await readlink(link).catch(() => undefined)) === version) return;
    await rm(link, { force: true });
    await symlink(version, link);
  }

  #path(name: string): string {
    return `${this.#root}/${name}`;
  }
}

/** Unlike a later `chmod`, this keeps the set-group-ID bit, by which files inherit a group. No command runs meanwhile. */
async function withoutUmask<Result>(create: () => Promise<Result>): Promise<Result> {
  const umask = process.umask(0);
  try {
    return await create();
  } finally {
    process.umask(umask);
  }
}

/** Syncs the files, and every directory that leads to one. */
async function syncFiles(root: string, files: readonly FileContent[], signal: AbortSignal): Promise<void> {
  const names = new Set(["."]);
  for (const file of files) for (let { name } = file; !names.has(name); name = dirname(name)) names.add(name);
  const unsynced = names.values();
  const syncNext = async (): Promise<void> => {
    for (const name of unsynced) {
      signal.throwIfAborted();
      await withFile(`${root}/${name}`, "r", (file) => file.sync());
    }
  };
  for (const outcome of await Promise.allSettled(Array.from({ length: syncsInFlightMax }, syncNext)))
    if (outcome.status === "rejected") throw outcome.reason;
}
