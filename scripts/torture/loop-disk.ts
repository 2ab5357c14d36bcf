/**
 * @module
 * A node's own disk: an ext4 file system in a file. It can fill up, fail, and lose power.
 *
 * It is mounted in this process's private namespace, so it disappears however the process exits.
 */

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { runSync } from "../stage/child.ts";
import { until } from "../stage/stage.ts";

/** Unsynced data stays in memory for ten minutes. */
const mountOptions = "loop,commit=600,errors=remount-ro";
const controlBytes = 64 * 1024;

export class LoopDisk {
  /** Where it is mounted. */
  readonly path: string;
  readonly #image: string;

  /** Creates `path`, and the image file next to it. */
  constructor(path: string, mebibytes: number) {
    this.path = path;
    this.#image = `${path}.img`;
    mkdirSync(path, { recursive: true });
    runSync("truncate", "-s", `${mebibytes}M`, this.#image);
    runSync("mkfs.ext4", "-q", "-F", "-m", "0", this.#image);
    this.#mount();
  }

  /** Uses up all free space but `leftBytes`, as another program might. */
  fill(leftBytes = 0): void {
    const { bavail, bsize } = statfsSync(this.path);
    if (leftBytes > 0) {
      runSync("fallocate", "-l", `${Math.max(bsize, bavail * bsize - leftBytes)}`, join(this.path, "taken-part"));
      return;
    }
    for (let bytes = bavail * bsize; bytes >= bsize; bytes = Math.floor(bytes / 2)) {
      try {
        runSync("fallocate", "-l", `${bytes}`, join(this.path, `taken-${bytes}`));
      } catch {
        // The file's own metadata needs some of the space.
      }
    }
  }

  free(): void {
    runSync("sh", "-c", `rm -f '${this.path}'/taken-*`);
  }

  /** Triggers a file system error, so that the kernel remounts it read-only. */
  becomeReadOnly(): void {
    const mounted = readFileSync("/proc/self/mounts", "utf8")
      .split("\n")
      .find((line) => line.split(" ")[1] === this.path);
    const device = basename(mounted?.split(" ")[0] ?? "");
    writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, "torture");
  }

  /** Simulates a reboot. The disk must not be in use. */
  async remount(): Promise<void> {
    await this.#unmount();
    this.#mount();
  }

  /**
   * Copies the image as a power cut would leave it: only synced data. Writers must be paused. Returns a function that
   * replaces the disk with the copy once it is unused, and throws if unsynced data survived.
   */
  cutPower(): () => Promise<void> {
    const copy = `${this.#image}.cut`;
    writeFileSync(join(this.path, "unsynced"), Buffer.alloc(controlBytes, 1));
    runSync("cp", "--sparse=always", "--reflink=auto", this.#image, copy);
    return async () => {
      await this.#unmount();
      renameSync(copy, this.#image);
      this.#mount();
      const control = join(this.path, "unsynced");
      if (existsSync(control) && readFileSync(control).includes(1)) {
        throw new Error("what was never synced has survived: this was no power cut");
      }
      rmSync(control, { force: true });
    };
  }

  close(): void {
    runSync("umount", "--lazy", this.path);
  }

  #mount(): void {
    runSync("mount", "-o", mountOptions, this.#image, this.path);
  }

  /** The last files of a process that was killed may be closed a moment later. */
  async #unmount(): Promise<void> {
    let why: unknown;
    const done = await until(10_000, async () => {
      try {
        runSync("umount", this.path);
        return true;
      } catch (cause) {
        why = cause;
        return undefined;
      }
    });
    if (done === undefined) throw why;
  }
}
