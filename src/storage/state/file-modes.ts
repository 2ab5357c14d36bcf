/**
 * @module
 * Makes LevelDB's files private. LevelDB creates them with mode 644, and with descriptors that child processes inherit.
 * Through `/proc/self/fd`, a child of another user can open an inherited file despite the mode of its directory.
 */

import { chmod, readdir } from "node:fs/promises";
import { join } from "node:path";
import { markCloseOnExec } from "../disk/close-on-exec.ts";
import { errorCode, privateFileMode } from "../disk/files.ts";

/** Journals, tables and manifests, whose numbers are never reused, and the diagnostic log, which can have keys. */
const levelFile = /^(?:\d+\.(?:log|ldb)|MANIFEST-\d+|LOG)$/;

export class FileModes {
  readonly #directory: string;
  #restricted = new Set<string>();
  /** Whether the descriptors were marked after the last new file was found. */
  #isMarked = false;
  #running: Promise<void> | null = null;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Restricts the files that are new since the last call. Never rejects: the next call repeats what has failed. */
  restrict(): Promise<void> {
    this.#running ??= this.#restrictNew()
      .catch(() => undefined)
      .finally(() => {
        this.#running = null;
      });
    return this.#running;
  }

  async #restrictNew(): Promise<void> {
    const names = (await readdir(this.#directory)).filter((name) => levelFile.test(name));
    this.#restricted = new Set(names.filter((name) => this.#restricted.has(name)));
    if (!this.#isMarked || this.#restricted.size < names.length)
      this.#isMarked = await markCloseOnExec(this.#directory);
    for (const name of names) {
      if (this.#restricted.has(name)) continue;
      await chmod(join(this.#directory, name), privateFileMode).catch((cause: unknown) => {
        // A merge has deleted the file, another user owns it, or the file system has no modes.
        if (!["ENOENT", "EPERM", "ENOTSUP"].includes(errorCode(cause))) throw cause;
      });
      this.#restricted.add(name);
    }
  }
}
