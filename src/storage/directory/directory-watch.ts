/**
 * @module
 * Notices that another directory has taken the path of one that is in use, as after a mount or `mv`. A node opens its
 * files by their paths, so it would write into the other directory's data.
 *
 * A false alarm would be worse than that fault. So only two different inodes count, and any error means no change.
 *
 * A node checks each second, before the log uses a segment's path, and before an orderly stop. Each process of `auto`
 * checks too.
 */

import { type BigIntStats, closeSync, constants, fstatSync, openSync, statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";

/** A directory's real path, and a descriptor that stays open on it. Plain data, which any thread can use. */
export interface HeldDirectory {
  readonly path: string;
  readonly descriptor: number;
}

const checkMs = 1_000;

export class DirectoryWatch {
  /** Undefined if there is no check: without a descriptor, if it never matched the path, and after `close`. */
  #held: HeldDirectory | undefined;
  readonly #replaced = new AbortController();
  readonly #closed = new AbortController();

  constructor(held: HeldDirectory | undefined) {
    this.#held = held !== undefined && isAtItsPath(held) === true ? held : undefined;
  }

  /** Opens a descriptor of its own. On Windows, a directory with open files cannot be replaced. */
  static open(path: string): DirectoryWatch {
    const descriptor =
      process.platform === "win32"
        ? undefined
        : attempt(() => openSync(path, constants.O_RDONLY | constants.O_DIRECTORY));
    if (descriptor === undefined) return new DirectoryWatch(undefined);
    const watch = new DirectoryWatch({ path, descriptor });
    onAbort(watch.#closed.signal, () => closeSync(descriptor));
    return watch;
  }

  get held(): HeldDirectory | undefined {
    return this.#held;
  }

  /** Aborts with a StartError once a check has found another directory at the path. */
  get replaced(): AbortSignal {
    return this.#replaced.signal;
  }

  /** Checks now. Once true, it stays true. */
  isReplaced(): boolean {
    const held = this.#held;
    if (held !== undefined && !this.replaced.aborted && isAtItsPath(held) === false)
      this.#replaced.abort(replacedError(held.path));
    return this.replaced.aborted;
  }

  /** Checks now, and throws the reason of `replaced`. */
  requireSame(): void {
    if (this.isReplaced()) this.replaced.throwIfAborted();
  }

  /** Whether nothing is at the path. It may return, so the caller must not create another directory there. */
  get isMissing(): boolean {
    const path = this.#held?.path;
    return path !== undefined && attempt(() => statSync(path, { throwIfNoEntry: false }) === undefined) === true;
  }

  /** Checks each second until `close`. */
  start(): this {
    void this.#keepChecking();
    return this;
  }

  /** Call it before the descriptor is closed. */
  close(): void {
    this.#held = undefined;
    this.#closed.abort();
  }

  /** Blocks only to confirm a difference, because the thread may be the app's, and the disk may hang. */
  async #keepChecking(): Promise<void> {
    const held = this.#held;
    const first = held && attempt(() => fstatSync(held.descriptor, { bigint: true }));
    while (first !== undefined && !this.replaced.aborted) {
      await sleep(checkMs, this.#closed.signal, { background: true });
      if (this.#held === undefined) return;
      const found = await stat(this.#held.path, { bigint: true }).catch(() => first);
      if (!isSameInode(first, found)) this.isReplaced();
    }
  }
}

/** Undefined if it is unknown. */
function isAtItsPath({ path, descriptor }: HeldDirectory): boolean | undefined {
  return attempt(() => isSameInode(fstatSync(descriptor, { bigint: true }), statSync(path, { bigint: true })));
}

function isSameInode(one: BigIntStats, other: BigIntStats): boolean {
  return one.dev === other.dev && one.ino === other.ino;
}

function attempt<Result>(call: () => Result): Result | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

function replacedError(path: string): StartError {
  return new StartError(
    `the data directory ${path} was replaced while it was in use, as by a mount or by mv. The node has stopped for good, ` +
      "and leaves the files at that path alone. Its own writes are in the hidden directory, unless that was deleted. " +
      "Put the right directory there, and restart the process",
  );
}

export function missingDirectoryError(path: string): StartError {
  return new StartError(
    `the data directory ${path} is missing: bring it back, or restart the process to start without it`,
  );
}
