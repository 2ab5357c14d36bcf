/**
 * @module
 * Small disks for real nodes: file systems in memory, which only root may mount.
 */

import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, rmdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const mebibyte = 1024 * 1024;

export class SmallDisk {
  readonly path: string;
  readonly #other: string;

  /** Mounts it on `path`, which is made when it is missing. */
  constructor(path: string, mebibytes: number) {
    mkdirSync(path, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mebibytes}m`, "tmpfs", path], { stdio: "pipe" });
    this.path = path;
    this.#other = join(path, "of-another-program");
  }

  /** Fills the disk up to `mebibytes` of free space, as another program would. */
  leave(mebibytes: number): void {
    const { bavail, bsize } = statfsSync(this.path);
    writeFileSync(this.#other, new Uint8Array(Math.max(0, bavail * bsize - mebibytes * mebibyte)));
  }

  /** Fills the disk completely. */
  fill(): void {
    const page = new Uint8Array(4096);
    try {
      for (;;) appendFileSync(this.#other, page);
    } catch {
      // It is full.
    }
  }

  /** Removes the filler file. */
  free(): void {
    rmSync(this.#other, { force: true });
  }

  /** Call this only when nothing uses the disk any more. */
  unmount(): void {
    execFileSync("umount", [this.path], { stdio: "pipe" });
  }
}

/** The reason why small disks are unavailable here; undefined if they are available. */
export function whyNoSmallDisk(): string | undefined {
  const path = mkdtempSync(join(tmpdir(), "balsa-disk-"));
  try {
    new SmallDisk(path, 1).unmount();
    return undefined;
  } catch (cause) {
    return `no tmpfs can be mounted here, which takes root: ${String(cause).split("\n")[0]}`;
  } finally {
    rmdirSync(path);
  }
}
