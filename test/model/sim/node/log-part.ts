/**
 * @module
 * The log actor of a simulated process: the production step function, log format and watermark on a simulated disk.
 */

import {
  createLogActor,
  type LogActor,
  type LogEffects,
  type LogInput,
  turn,
} from "../../../../src/actors/log/log-actor.ts";
import type { Identity } from "../../../../src/actors/protocol/config.ts";
import type { LogToRaft } from "../../../../src/actors/protocol/raft-log.ts";
import { nextStart } from "../../../../src/storage/directory/witness-file.ts";
import { DurableLog } from "../../../../src/storage/log/durable-log.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { Watermark } from "../../../../src/storage/log/watermark/watermark.ts";
import type { World } from "../world.ts";
import type { LogDisk, SimulatedSlotFile } from "./log-disk.ts";
import type { Life } from "./mailbox.ts";
import { Mailbox } from "./mailbox.ts";
import type { WitnessDisk } from "./witness-disk.ts";

const sweepIntervalUs = 10_000;
const watermarkSyncIntervalMs = 100;
/** Small, so that small logs trigger snapshots. */
const sizeStepBytes = 300;
const writeBytesMax = 20_000;
/** Small, so that a log has several segments. */
const segmentSizes = { firstBytes: 500, bytesMax: 8_000 };

export interface LogPartOptions {
  readonly world: World;
  readonly life: Life;
  readonly identity: Identity;
  readonly files: LogDisk;
  readonly slots: SimulatedSlotFile;
  readonly witness: WitnessDisk;
  readonly reply: (messages: readonly LogToRaft[]) => void;
  /** Called when the disk fails. */
  readonly fail: (cause: unknown) => void;
}

export class LogPart {
  readonly mailbox: Mailbox<LogInput>;
  readonly #options: LogPartOptions;
  readonly #log: DurableLog;
  #actor: LogActor | null = null;

  constructor(options: LogPartOptions) {
    const { world, life, identity, files, slots, fail } = options;
    this.#options = options;
    const watermark = new Watermark(slots, {
      identity,
      syncIntervalMs: watermarkSyncIntervalMs,
      onFailure: fail,
      startTimer: (callback, milliseconds) => {
        let isCancelled = false;
        world.schedule.after(milliseconds * 1000, () => {
          if (isCancelled || !life.isAlive) return;
          world.touch();
          callback();
        });
        return () => {
          isCancelled = true;
        };
      },
    });
    this.#log = new DurableLog(new SegmentLog(files, segmentSizes), watermark, files.place);
    const random = world.random(`log of ${identity.nodeId}`);
    this.mailbox = new Mailbox(world, random, life, (inputs) => this.#turn(inputs));
  }

  async start(): Promise<void> {
    const contents = await this.#log.open();
    if (!this.#options.life.isAlive) return;
    const { world, witness: disk } = this.#options;
    const witness = nextStart(await disk.read(), world.random("starts").below(2 ** 31));
    await disk.write(witness);
    if (!this.#options.life.isAlive) return;
    const { actor, effects } = createLogActor(contents, { writeBytesMax, sizeStepBytes }, witness);
    this.#actor = actor;
    this.#carryOut(effects);
  }

  #turn(inputs: readonly LogInput[]): void {
    if (this.#actor === null) throw new Error("the log is opened before its first input");
    this.#carryOut(turn(this.#actor, inputs));
  }

  #carryOut({ reads, write, replies, sweep, remember, failure }: LogEffects): void {
    if (failure !== null) return this.#options.fail(failure.cause);
    this.#options.reply(replies);
    for (const range of reads) {
      this.#options.world.coverage.sometimes("entries were read back from disk");
      this.#run(async () => ({ kind: "entriesRead", from: range.from, entries: await this.#log.read(range) }));
    }
    if (write !== null) this.#run(async () => ({ kind: "written", bytes: (await this.#log.write(write)).bytes }));
    if (remember !== null) {
      this.#run(async () => {
        await this.#options.witness.write(remember.record);
        return { kind: "remembered", id: remember.id };
      });
    }
    if (sweep) this.#sweepLater();
  }

  #sweepLater(): void {
    const { world, life } = this.#options;
    world.schedule.after(sweepIntervalUs, () => {
      if (life.isAlive) this.#run(async () => ({ kind: "swept", more: await this.#log.sweep() }));
    });
  }

  #run(work: () => Promise<LogInput>): void {
    const { world, life, fail } = this.#options;
    world.touch();
    work().then(
      (input) => {
        if (life.isAlive) this.mailbox.push(input);
      },
      (cause: unknown) => {
        if (life.isAlive) fail(cause);
      },
    );
  }
}
