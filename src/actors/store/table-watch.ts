/**
 * @module
 * Inspects the tables of a running node, because LevelDB verifies no checksum while it reads or merges them
 * (docs/architecture/storage.md, "Damage").
 *
 * It runs on the store's thread, in short steps. A job thread would load the app's preloads again each time.
 */

import { setImmediate } from "node:timers/promises";
import { messageOf } from "../../base/errors/caught.ts";
import { errorCode } from "../../storage/disk/files.ts";
import { damagedStateError } from "../../storage/state/verify/record-sum.ts";
import { inspectTableInSteps } from "../../storage/state/verify/table-file.ts";

const pauseMsMin = 5 * 60_000;
/** The pause after an inspection, as a multiple of its work. So inspections take at most 1 % of a core. */
const pauseFactor = 100;
/** About a millisecond of work. */
const bytesPerStep = 256 * 1024;
/** A step that takes longer was interrupted, as by a suspended host, and must not delay the next inspection by days. */
const countedStepMsMax = 20;

export interface TableWatchDependencies {
  /** The paths of the tables that LevelDB reads now. */
  readonly liveTables: () => readonly string[];
  readonly fail: (cause: unknown) => void;
  readonly warn: (message: string) => void;
}

export class TableWatch {
  readonly #dependencies: TableWatchDependencies;
  #timer: NodeJS.Timeout | undefined;
  /** The current or last periodic inspection; it never rejects. */
  #periodic: Promise<void> = Promise.resolve();
  #workMs = 0;
  #isClosed = false;

  constructor(dependencies: TableWatchDependencies) {
    this.#dependencies = dependencies;
  }

  /** Starts the periodic inspections. The first one waits too, since the node's start has just inspected the tables. */
  start(): void {
    if (this.#isClosed) return;
    const pauseMs = Math.max(pauseMsMin, pauseFactor * this.#workMs);
    this.#timer = setTimeout(() => {
      this.#periodic = this.inspect().then(() => this.start(), this.#dependencies.fail);
    }, pauseMs).unref();
  }

  /**
   * Throws `DamageError` if a live table does not verify. Any other failure only skips the inspection. It ends early once
   * the watch is closed, or `isStopped` returns true.
   */
  async inspect(isStopped: () => boolean = () => false): Promise<void> {
    const damage = await this.#findDamage(() => this.#isClosed || isStopped()).catch((cause: unknown) => {
      this.#dependencies.warn(`the state's tables were not inspected this time: ${messageOf(cause)}`);
      return null;
    });
    if (damage !== null) throw damagedStateError(damage);
  }

  /** Resolves once no periodic inspection is running, and none will start. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#periodic;
  }

  async #findDamage(isStopped: () => boolean): Promise<string | null> {
    const steps = this.#steps();
    let workMs = 0;
    for (; !isStopped(); await setImmediate()) {
      const startedMs = performance.now();
      const step = steps.next();
      workMs += Math.min(performance.now() - startedMs, countedStepMsMax);
      if (!step.done) continue;
      this.#workMs = workMs;
      return step.value;
    }
    steps.return(null); // Closes the open table.
    return null;
  }

  *#steps(): Generator<void, string | null, void> {
    const { liveTables } = this.#dependencies;
    for (const path of liveTables()) {
      const reason = yield* inspectUnlessDeleted(path);
      // What a deleted file returns depends on the file system.
      if (reason !== null && liveTables().includes(path)) return `in ${path}, ${reason}`;
      yield;
    }
    return null;
  }
}

/** A merge may delete the table at any time. */
function* inspectUnlessDeleted(path: string): Generator<void, string | null, void> {
  const blocks = inspectTableInSteps(path);
  try {
    for (let bytes = 0; ;) {
      const block = blocks.next();
      if (block.done) return block.value;
      bytes += block.value;
      if (bytes < bytesPerStep) continue;
      bytes = 0;
      yield;
    }
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return null;
    throw cause;
  } finally {
    blocks.return(null);
  }
}
