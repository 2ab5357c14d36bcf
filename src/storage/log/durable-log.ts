/**
 * @module
 * The log together with its watermark: acknowledged entries are on disk, and their loss is detected.
 *
 * A write has four steps. If it replaces entries, it first lowers the watermark and syncs it. Then it writes and syncs
 * the batch, writes the watermark, and syncs the watermark if term or vote changed. After a crash at any point, the
 * watermark is no higher than the log, and no lower than what was acknowledged.
 */

import { DamageError } from "../../base/errors/balsa-error.ts";
import type { HardState } from "../../raft/types.ts";
import type { PackedEntry } from "../format/entries.ts";
import type { LogContents, LogHead, LogOperation, LogRange, LogStorage } from "./log-storage.ts";
import { findLoss, type Mark } from "./watermark/mark.ts";
import type { Watermark } from "./watermark/watermark.ts";

export class DurableLog {
  readonly #storage: LogStorage;
  readonly #watermark: Watermark;
  /** The location that error messages name. */
  readonly #location: string;

  constructor(storage: LogStorage, watermark: Watermark, location: string) {
    this.#storage = storage;
    this.#watermark = watermark;
    this.#location = location;
  }

  /** Throws `DamageError` if the log does not verify or has lost acknowledged entries. */
  async open(): Promise<LogContents> {
    const contents = await this.#storage.open();
    try {
      await this.#compareWithWatermark(contents);
    } catch (error) {
      await this.#storage.close();
      await this.#watermark.close();
      throw error;
    }
    return contents;
  }

  /** Like `LogStorage.write`. The write may be acknowledged once this resolves. */
  async write(operations: readonly LogOperation[]): Promise<LogHead> {
    const before = this.#watermark.mark;
    const lastUnchanged = this.#storage.lastUnchanged(operations);
    if (lastUnchanged.index < before.last.index || operations.some(({ kind }) => kind === "reset")) {
      this.#watermark.write({ last: lastUnchanged, hardState: before.hardState });
      await this.#watermark.sync();
    }
    const head = await this.#storage.write(operations);
    this.#watermark.write({ last: head.last, hardState: head.hardState });
    if (!isSame(head.hardState, before.hardState)) await this.#watermark.sync();
    return head;
  }

  get records(): number {
    return this.#storage.records;
  }

  read(range: LogRange): Promise<readonly PackedEntry[]> {
    return this.#storage.read(range);
  }

  sweep(): Promise<boolean> {
    return this.#storage.sweep();
  }

  async close(): Promise<void> {
    await this.#storage.close();
    await this.#watermark.close();
  }

  async #compareWithWatermark(contents: LogContents): Promise<void> {
    const mark: Mark = { last: contents.last, hardState: contents.hardState };
    const found = await this.#watermark.open();
    if (found === null) {
      if (!isNew(contents)) throw new DamageError(`${this.#location}: the watermark of this log is missing`);
      await this.#watermark.create(mark);
      return;
    }
    const loss = findLoss(found, contents);
    if (loss !== null) throw new DamageError(`${this.#location}: this log has lost acknowledged entries: ${loss}`);
    this.#watermark.write(mark);
    await this.#watermark.sync();
  }
}

function isNew({ last, hardState, snapshot }: LogContents): boolean {
  return last.index === 0 && hardState.currentTerm === 0 && hardState.votedFor === null && snapshot === null;
}

function isSame(one: HardState, other: HardState): boolean {
  return one.currentTerm === other.currentTerm && one.votedFor === other.votedFor;
}
