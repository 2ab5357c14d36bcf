/**
 * @module
 * Records how far the log has been durable, in a separate file, so that a lost tail is detected.
 *
 * A log that has lost its synced tail looks like one that never had it. The watermark is written after each durable
 * write and before its acknowledgement, so it is exact after a process crash. It is synced in the background, so after
 * a power loss it lags by at most `syncIntervalMs` plus one sync.
 *
 * There are three slots instead of the usual two: one is synced, one is being synced, and one is written to. So one
 * slot is always durable, and no acknowledgement waits for a background sync.
 */

import { assert } from "../../../base/errors/assert.ts";
import { DamageError } from "../../../base/errors/balsa-error.ts";
import type { NodeIdentity } from "../../directory/data-directory.ts";
import { decodeSlot, encodeSlot, type Mark, slotBytes, type WatermarkSlot } from "./mark.ts";
import type { SlotFile } from "./slot-file.ts";

const slotCount = 3;

export interface WatermarkOptions {
  readonly identity: NodeIdentity;
  /** Milliseconds from one background sync to the next. */
  readonly syncIntervalMs: number;
  /** Called when a background sync fails. The node must stop. */
  readonly onFailure: (cause: unknown) => void;
  readonly startTimer: StartTimer;
}

/** Calls `callback` once after the delay. Returns a function that cancels the timer. */
export type StartTimer = (callback: () => void, milliseconds: number) => () => void;

/** A real timer. It does not keep the process alive, since `close` syncs too. */
export const startProcessTimer: StartTimer = (callback, milliseconds) => {
  const timer = setTimeout(callback, milliseconds).unref();
  return () => clearTimeout(timer);
};

export class Watermark {
  readonly #file: SlotFile;
  readonly #options: WatermarkOptions;
  #mark: Mark | null = null;
  #sequence = 0;
  #syncedSequence = 0;
  /** The slot with the newest synced mark. It is not written to until another slot has been synced. */
  #stable = 0;
  /** The slot that is written to. */
  #dirty = 1;
  #syncing: Promise<void> | null = null;
  /** Cancels the next background sync; null if none is scheduled. */
  #cancelTimer: (() => void) | null = null;
  #failure: { readonly cause: unknown } | null = null;

  constructor(file: SlotFile, options: WatermarkOptions) {
    this.#file = file;
    this.#options = options;
  }

  /**
   * Reads the newest mark; null if there is no file yet. Throws `DamageError` if the file is damaged or belongs to
   * another log.
   */
  async open(): Promise<Mark | null> {
    const bytes = await this.#file.read();
    if (bytes === null) return null;
    const slots = [...Array(slotCount).keys()].map((slot) =>
      decodeSlot(bytes.subarray(slot * slotBytes, (slot + 1) * slotBytes)),
    );
    const newest = Math.max(...slots.map((slot) => slot?.sequence ?? 0));
    const position = slots.findIndex((slot) => slot?.sequence === newest);
    const found = slots[position] ?? null;
    if (found === null) throw new DamageError(`${this.#file.location} does not verify: none of its slots is intact`);
    this.#rejectForeign(found.identity);
    // A killed process may have left its last write unsynced.
    await this.#file.sync();
    this.#mark = found.mark;
    this.#sequence = newest;
    this.#syncedSequence = newest;
    this.#stable = position;
    this.#dirty = this.#otherSlot(position, position);
    return found.mark;
  }

  /** Creates the file for a new log. Durable when it resolves. */
  async create(mark: Mark): Promise<void> {
    assert(this.#mark === null, "only a new log gets a new watermark");
    const bytes = Buffer.alloc(slotCount * slotBytes);
    bytes.set(encodeSlot(this.#nextSlot(mark)), this.#stable * slotBytes);
    await this.#file.create(bytes);
    this.#syncedSequence = this.#sequence;
  }

  /** The newest mark. */
  get mark(): Mark {
    assert(this.#mark !== null, "the watermark is open");
    return this.#mark;
  }

  /** Writes a mark in place. It survives a process crash at once, and a power loss once it is synced. */
  write(mark: Mark): void {
    if (this.#failure !== null) throw this.#failure.cause;
    this.#file.write(encodeSlot(this.#nextSlot(mark)), this.#dirty * slotBytes);
    if (this.#cancelTimer === null && this.#syncing === null) this.#schedule();
  }

  /** What has been written is durable when it resolves. */
  async sync(): Promise<void> {
    const wanted = this.#sequence;
    while (this.#syncedSequence < wanted) await (this.#syncing ?? this.#startSync());
  }

  /** Syncs and closes. Must follow the last write. */
  async close(): Promise<void> {
    this.#cancelTimer?.();
    try {
      await this.sync();
    } finally {
      this.#cancelTimer?.();
      this.#file.close();
    }
  }

  #nextSlot(mark: Mark): WatermarkSlot {
    this.#mark = mark;
    this.#sequence += 1;
    return { sequence: this.#sequence, mark, identity: this.#options.identity };
  }

  #schedule(): void {
    const { startTimer, syncIntervalMs, onFailure } = this.#options;
    this.#cancelTimer = startTimer(() => {
      this.#cancelTimer = null;
      this.sync().catch(onFailure);
    }, syncIntervalMs);
  }

  async #startSync(): Promise<void> {
    if (this.#failure !== null) throw this.#failure.cause;
    const { promise, slot, sequence } = this.#beginSync();
    this.#syncing = promise;
    try {
      await promise;
    } catch (cause) {
      // After a failed sync the disk's contents are unknown, even if a later sync succeeds.
      this.#failure = { cause };
      throw cause;
    } finally {
      this.#syncing = null;
    }
    this.#stable = slot;
    this.#syncedSequence = sequence;
    if (this.#sequence > sequence && this.#cancelTimer === null) this.#schedule();
  }

  #beginSync(): { readonly promise: Promise<void>; readonly slot: number; readonly sequence: number } {
    const slot = this.#dirty;
    this.#dirty = this.#otherSlot(this.#stable, slot);
    return { promise: this.#file.sync(), slot, sequence: this.#sequence };
  }

  /** A slot that is neither of these. */
  #otherSlot(one: number, other: number): number {
    const slot = [...Array(slotCount).keys()].find((candidate) => candidate !== one && candidate !== other);
    assert(slot !== undefined, "there are more slots than are in use");
    return slot;
  }

  #rejectForeign(found: NodeIdentity): void {
    const { identity } = this.#options;
    for (const field of ["nodeId", "clusterId", "incarnation"] as const) {
      if (found[field] === identity[field]) continue;
      const text = `${this.#file.location} belongs to another log: its ${field} is ${found[field]}, not ${identity[field]}`;
      throw new DamageError(text);
    }
  }
}
