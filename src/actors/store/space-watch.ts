/**
 * @module
 * Monitors the free space on the data directory's disks: once a second, and after every few megabytes written.
 */

import { lacksDescriptors } from "../../base/async/lazy-import.ts";
import type { FreeSpace } from "../../raft/types.ts";
import {
  classifyFreeSpace,
  type DiskSpace,
  measureDiskSpace,
  type Reserve,
  reserveOf,
  type StateSize,
} from "../../storage/disk/disk-space.ts";
import { deferredBytesOf, logAllowanceOf } from "../../storage/disk/log-allowance.ts";
import { spareBytesOf } from "../../storage/disk/spare-space.ts";
import { estimateSnapshotCost } from "../../storage/snapshot/cost.ts";
import { freedBytesMin } from "../protocol/raft-store.ts";
import type { Supervisor } from "../runtime/context.ts";
import type { SharedCounters } from "../runtime/shared-counters.ts";

const checkMs = 1_000;
/** Writing this many bytes triggers a check, because a small disk may fill up within a second. */
const writtenBytesMax = 2 * 1024 * 1024;

export interface SpaceWatchContext {
  readonly counters: Pick<SharedCounters, "get" | "set">;
  readonly supervisor: Pick<Supervisor, "log">;
  fail(cause: unknown): void;
}

export interface SpaceWatchHandlers {
  sizeOf(): Promise<StateSize>;
  /** Called at the start of each check. */
  onCheck?(): void;
  /** Called at the end of each check, with `spareBytesOf`. */
  onChecked?(spareBytes: number): void;
  /** Called on each change. The initial value is `ample`. */
  onFreeSpace(freeSpace: FreeSpace): void;
  /** Called on each check that finds too little space. */
  onShort?(): void;
  /** Called on each check that finds no space, with the bytes that are free beyond half of the floor. */
  onFull?(lastBytes: number): void;
  /** Called on each change of `spareBytesOf`. The initial value is Infinity. */
  onSpare(spareBytes: number): void;
}

export class SpaceWatch {
  readonly #paths: readonly string[];
  readonly #context: SpaceWatchContext;
  readonly #spaceOf: typeof measureDiskSpace;
  #handlers: SpaceWatchHandlers | null = null;
  #timer: NodeJS.Timeout | undefined;
  #freeSpace: FreeSpace = "ample";
  #spareBytes = Number.POSITIVE_INFINITY;
  #size: StateSize | null = null;
  /** The total of written bytes when they last triggered a check. */
  #writtenBytes = 0;
  #checking: Promise<void> | null = null;
  /** Callbacks that run after the next periodic check. */
  #waiting: (() => void)[] = [];

  /** `paths`: parts of the data directory, which may be on different disks. */
  constructor(
    paths: readonly string[],
    context: SpaceWatchContext,
    spaceOf: typeof measureDiskSpace = measureDiskSpace,
  ) {
    this.#paths = paths;
    this.#context = context;
    this.#spaceOf = spaceOf;
  }

  get freeSpace(): FreeSpace {
    return this.#freeSpace;
  }

  /** Whether the history and the log have to yield to the disk's size. */
  get isTight(): boolean {
    return this.#spareBytes < Number.POSITIVE_INFINITY;
  }

  /** Publishes the free space of the fullest disk, and returns it. Undefined if no disk reports its space. */
  async measure(): Promise<DiskSpace | undefined> {
    const spaces = await Promise.all(this.#paths.map((path) => this.#spaceOf(path)));
    const [tightest] = spaces.filter((space) => space !== null).sort((a, b) => a.availableBytes - b.availableBytes);
    if (tightest !== undefined) this.#context.counters.set("diskAvailableBytes", tightest.availableBytes);
    return tightest;
  }

  start(handlers: SpaceWatchHandlers): void {
    this.#handlers = handlers;
    this.#timer = setInterval(() => void this.#checkOnTimer(), checkMs).unref();
    void this.check();
  }

  /** Resolves with false only after another periodic check, so that a caller retries at most once a second. */
  async hasFreeSpace(): Promise<boolean> {
    if (this.#freeSpace === "none" && this.#handlers !== null)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return this.#freeSpace !== "none";
  }

  /** A new snapshot changes the sizes without a write. */
  onSnapshotMade(): void {
    this.#size = null;
  }

  /** `bytes`: the total written so far. */
  onWritten(bytes: number): void {
    this.#size = null;
    if (Math.abs(bytes - this.#writtenBytes) < writtenBytesMax) return;
    this.#writtenBytes = bytes;
    void this.check();
  }

  /** Checks the disks; never rejects. Concurrent calls share one check. Without a free descriptor, it is skipped. */
  check(): Promise<void> {
    this.#checking ??= this.#check()
      .catch((cause: unknown) => {
        if (this.#handlers !== null && !lacksDescriptors(cause)) this.#context.fail(cause);
      })
      .finally(() => {
        this.#checking = null;
      });
    return this.#checking;
  }

  /** Resolves once no check is running. */
  async close(): Promise<void> {
    this.#handlers = null;
    clearInterval(this.#timer);
    this.#resolveWaiting();
    await this.#checking;
  }

  async #checkOnTimer(): Promise<void> {
    await this.check();
    this.#resolveWaiting();
  }

  #resolveWaiting(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #check(): Promise<void> {
    if (this.#handlers === null) return;
    this.#handlers.onCheck?.();
    // The state and the snapshots also shrink without a write. That matters if space is short, or a snapshot is large.
    if (this.#freeSpace !== "ample" || (this.#size?.largestSnapshotBytes ?? 0) >= freedBytesMin) this.#size = null;
    this.#size ??= await this.#handlers.sizeOf();
    const size = this.#size;
    const tightest = await this.measure();
    if (tightest === undefined) return this.#handlers?.onChecked?.(Number.POSITIVE_INFINITY);
    const { counters } = this.#context;
    const stored = {
      stateBytes: size.stateBytes,
      historyBytes: counters.get("historyBytes"),
      idempotencyBytes: counters.get("idempotencyBytes"),
      writeSessionBytes: counters.get("writeSessionBytes"),
      logBytes: counters.get("logBytes"),
      logRecords: counters.get("logRecords"),
    };
    const reserve = reserveOf(tightest.totalBytes, size, deferredBytesOf(stored));
    counters.set("diskReserveBytes", reserve.reserveBytes);
    counters.set("logAllowanceBytes", logAllowanceOf(stored, tightest.availableBytes - reserve.reserveBytes));
    counters.set("snapshotCost", estimateSnapshotCost(stored));
    counters.set("largestSnapshotBytes", size.largestSnapshotBytes ?? 0);
    this.#setFreeSpace(classifyFreeSpace(tightest, reserve, this.#freeSpace), tightest, reserve);
    if (this.#freeSpace !== "ample") this.#handlers?.onShort?.();
    if (this.#freeSpace === "none")
      this.#handlers?.onFull?.(Math.max(0, tightest.availableBytes - reserve.floorBytes / 2));
    const spareBytes = spareBytesOf(tightest.availableBytes, reserve.reserveBytes);
    if (spareBytes !== this.#spareBytes) this.#handlers?.onSpare(spareBytes);
    this.#spareBytes = spareBytes;
    this.#handlers?.onChecked?.(spareBytes);
  }

  #setFreeSpace(freeSpace: FreeSpace, { availableBytes }: DiskSpace, reserve: Reserve): void {
    if (freeSpace === this.#freeSpace || this.#handlers === null) return;
    this.#freeSpace = freeSpace;
    const { reserveBytes } = reserve;
    const [level, message] = logLineOf(freeSpace, availableBytes, reserve);
    this.#context.supervisor.log(level, message, { availableBytes, reserveBytes });
    this.#handlers.onFreeSpace(freeSpace);
  }
}

function logLineOf(freeSpace: FreeSpace, availableBytes: number, { reserveBytes, floorBytes }: Reserve) {
  const remaining = `the disk has ${inMebibytes(availableBytes)} left`;
  switch (freeSpace) {
    case "ample":
      return ["info", `${remaining}, which is enough again`] as const;
    case "scarce":
      return [
        "warn",
        `${remaining} of the ${inMebibytes(reserveBytes)} to be kept free: free space, or delete keys`,
      ] as const;
    case "none":
      return [
        "error",
        `${remaining}, less than ${inMebibytes(floorBytes)}: as a follower this node takes no more entries and falls behind, ` +
          "unless no quorum has more space. It catches up by itself once there is space",
      ] as const;
  }
}

function inMebibytes(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
}
