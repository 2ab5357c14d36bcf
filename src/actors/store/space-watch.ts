/**
 * @module
 * Monitors the free space on the data directory's disks: once a second, and after every few megabytes written.
 */

import type { Room } from "../../raft/types.ts";
import {
  type DiskSpace,
  diskSpaceOf,
  type Reserve,
  reserveOf,
  roomIn,
  type StateSize,
} from "../../storage/disk/disk-space.ts";
import { deferredBytesOf, logAllowanceOf } from "../../storage/disk/log-allowance.ts";
import type { Supervisor } from "../runtime/context.ts";
import type { Board } from "../runtime/shared-counters.ts";

const lookMs = 1_000;
/** Writing this many bytes triggers a check, because a small disk may fill up within a second. */
const writtenBytesMax = 2 * 1024 * 1024;

export interface SpaceWatchContext {
  readonly board: Pick<Board, "get" | "set">;
  readonly supervisor: Pick<Supervisor, "log">;
  fail(cause: unknown): void;
}

export interface SpaceWatchParts {
  sizeOf(): Promise<StateSize>;
  /** Called on each change. The initial value is `ample`. */
  onRoom(room: Room): void;
}

export class SpaceWatch {
  readonly #paths: readonly string[];
  readonly #context: SpaceWatchContext;
  readonly #spaceOf: typeof diskSpaceOf;
  #parts: SpaceWatchParts | null = null;
  #timer: NodeJS.Timeout | undefined;
  #room: Room = "ample";
  #size: StateSize | null = null;
  /** The total of written bytes when they last triggered a check. */
  #writtenBytes = 0;
  #looking: Promise<void> | null = null;
  /** Callbacks that run after the next periodic check. */
  #waiting: (() => void)[] = [];

  /** `paths`: parts of the data directory, which may be on different disks. */
  constructor(paths: readonly string[], context: SpaceWatchContext, spaceOf: typeof diskSpaceOf = diskSpaceOf) {
    this.#paths = paths;
    this.#context = context;
    this.#spaceOf = spaceOf;
  }

  get room(): Room {
    return this.#room;
  }

  start(parts: SpaceWatchParts): void {
    this.#parts = parts;
    this.#timer = setInterval(() => void this.#lookInTime(), lookMs).unref();
    void this.look();
  }

  /** Resolves with false only after another periodic check, so that a caller retries at most once a second. */
  async hasRoom(): Promise<boolean> {
    if (this.#room === "none" && this.#parts !== null)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return this.#room !== "none";
  }

  /** `bytes`: the total written so far. */
  onWritten(bytes: number): void {
    this.#size = null;
    if (Math.abs(bytes - this.#writtenBytes) < writtenBytesMax) return;
    this.#writtenBytes = bytes;
    void this.look();
  }

  /** Checks the disks; never rejects. Concurrent calls share one check. */
  look(): Promise<void> {
    this.#looking ??= this.#look()
      .catch((cause: unknown) => {
        if (this.#parts !== null) this.#context.fail(cause);
      })
      .finally(() => {
        this.#looking = null;
      });
    return this.#looking;
  }

  /** Resolves once no check is running. */
  async close(): Promise<void> {
    this.#parts = null;
    clearInterval(this.#timer);
    this.#answerWaiting();
    await this.#looking;
  }

  async #lookInTime(): Promise<void> {
    await this.look();
    this.#answerWaiting();
  }

  #answerWaiting(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #look(): Promise<void> {
    if (this.#parts === null) return;
    // When space is short, compactions shrink the state without a write.
    if (this.#room !== "ample") this.#size = null;
    this.#size ??= await this.#parts.sizeOf();
    const size = this.#size;
    const spaces = await Promise.all(this.#paths.map((path) => this.#spaceOf(path)));
    const [tightest] = spaces.filter((space) => space !== null).sort((a, b) => a.availableBytes - b.availableBytes);
    if (tightest === undefined) return;
    const { board } = this.#context;
    const stored = {
      stateBytes: size.stateBytes,
      historyBytes: board.get("historyBytes"),
      logBytes: board.get("logBytes"),
      logRecords: board.get("logRecords"),
    };
    const reserve = reserveOf(tightest.totalBytes, size, deferredBytesOf(stored));
    board.set("diskAvailableBytes", tightest.availableBytes);
    board.set("diskReserveBytes", reserve.reserveBytes);
    board.set("logAllowanceBytes", logAllowanceOf(stored, tightest.availableBytes - reserve.reserveBytes));
    this.#enter(roomIn(tightest, reserve, this.#room), tightest, reserve);
  }

  #enter(room: Room, { availableBytes }: DiskSpace, reserve: Reserve): void {
    if (room === this.#room || this.#parts === null) return;
    this.#room = room;
    const { reserveBytes } = reserve;
    const [level, message] = lineOf(room, availableBytes, reserve);
    this.#context.supervisor.log(level, message, { availableBytes, reserveBytes });
    this.#parts.onRoom(room);
  }
}

function lineOf(room: Room, availableBytes: number, { reserveBytes, floorBytes }: Reserve) {
  const left = `the disk has ${inMebibytes(availableBytes)} left`;
  switch (room) {
    case "ample":
      return ["info", `${left}, which is enough again`] as const;
    case "scarce":
      return [
        "warn",
        `${left} of the ${inMebibytes(reserveBytes)} to be kept free: free space, or delete keys`,
      ] as const;
    case "none":
      return [
        "error",
        `${left}, less than ${inMebibytes(floorBytes)}: as a follower this node takes no more entries and falls behind. ` +
          "It catches up by itself once there is space",
      ] as const;
  }
}

function inMebibytes(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
}
