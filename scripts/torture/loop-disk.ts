/**
 * @module
 * A node's own disk: an ext4 file system in a file. It can be filled, fail, and lose its power.
 *
 * It is mounted in the namespace of this process alone, and so is gone with it, however that ends.
 */

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { runSync } from "../stage/child.ts";
import { until } from "../stage/stage.ts";

/** What nobody syncs stays in memory for ten minutes. */
const mountOptions = "loop,commit=600,errors=remount-ro";
const controlBytes = 64 * 1024;

export class LoopDisk {
  /** Where it is mounted. */
  readonly path: string;
  readonly #image: string;

  /** `path` is made; the image lies beside it. */
  constructor(path: string, mebibytes: number) {
    this.path = path;
    this.#image = `${path}.img`;
    mkdirSync(path, { recursive: true });
    runSync("truncate", "-s", `${mebibytes}M`, this.#image);
    runSync("mkfs.ext4", "-q", "-F", "-m", "0", this.#image);
    this.#mount();
  }

  /** Another program takes all that is free. */
  fill(): void {
    const { bavail, bsize } = statfsSync(this.path);
    for (let bytes = bavail * bsize; bytes >= bsize; bytes = Math.floor(bytes / 2)) {
      try {
        runSync("fallocate", "-l", `${bytes}`, join(this.path, `taken-${bytes}`));
      } catch {
        // Some of it is needed for the file's own map.
      }
    }
  }

  free(): void {
    runSync("sh", "-c", `rm -f '${this.path}'/taken-*`);
  }

  /** The kernel meets an error in the file system, and makes it read-only at once. */
  becomeReadOnly(): void {
    const mounted = readFileSync("/proc/self/mounts", "utf8")
      .split("\n")
      .find((line) => line.split(" ")[1] === this.path);
    const device = basename(mounted?.split(" ")[0] ?? "");
    writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, "torture");
  }

  /** As after a reboot. Nothing may use it. */
  async remount(): Promise<void> {
    await this.#unmount();
    this.#mount();
  }

  /**
   * What would be on the disk if the power failed now: all that was synced. Whoever writes to it has to stand still.
   * Gives what puts that in place of the disk, once nothing uses it; it throws when something unsynced has survived.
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
