/**
 * @module
 * The log actor of a simulated process: the production step function, log format and watermark on a simulated disk.
 */

import {
  createLogActor,
  type LogActor,
  type LogEffects,
  type LogInput,
  stepLogActor,
} from "../../../../src/actors/log/log-actor.ts";
import type { StoredIdentity } from "../../../../src/actors/protocol/config.ts";
import type { LogToRaft } from "../../../../src/actors/protocol/raft-log.ts";
import { nextStart } from "../../../../src/storage/directory/peer-record-file.ts";
import { DurableLog } from "../../../../src/storage/log/durable-log.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { Watermark } from "../../../../src/storage/log/watermark/watermark.ts";
import type { World } from "../world.ts";
import type { LogDisk, SimulatedSlotFile } from "./log-disk.ts";
import type { Lifecycle } from "./mailbox.ts";
import { SimulatedMailbox } from "./mailbox.ts";
import type { PeerRecordDisk } from "./peer-record-disk.ts";

const sweepIntervalUs = 10_000;
const watermarkSyncIntervalMs = 100;
/** Small, so that small logs trigger snapshots. */
const sizeStepBytes = 300;
const writeBytesMax = 20_000;
/** Small, so that a log has several segments. */
const segmentSizes = { firstBytes: 500, bytesMax: 8_000 };

export interface SimulatedLogActorOptions {
  readonly world: World;
  readonly lifecycle: Lifecycle;
  readonly identity: StoredIdentity;
  readonly files: LogDisk;
  readonly slots: SimulatedSlotFile;
  readonly peerRecords: PeerRecordDisk;
  readonly reply: (messages: readonly LogToRaft[]) => void;
  /** Called when the disk fails. */
  readonly fail: (cause: unknown) => void;
}

export class SimulatedLogActor {
  readonly mailbox: SimulatedMailbox<LogInput>;
  readonly #options: SimulatedLogActorOptions;
  readonly #log: DurableLog;
  #actor: LogActor | null = null;

  constructor(options: SimulatedLogActorOptions) {
    const { world, lifecycle, identity, files, slots, fail } = options;
    this.#options = options;
    const watermark = new Watermark(slots, {
      identity,
      syncIntervalMs: watermarkSyncIntervalMs,
      onFailure: fail,
      startTimer: (callback, milliseconds) => {
        let isCancelled = false;
        world.schedule.after(milliseconds * 1000, () => {
          if (isCancelled || !lifecycle.isAlive) return;
          world.requestDrain();
          callback();
        });
        return () => {
          isCancelled = true;
        };
      },
    });
    this.#log = new DurableLog(new SegmentLog(files, segmentSizes), watermark, files.location);
    const random = world.random(`log of ${identity.nodeId}`);
    this.mailbox = new SimulatedMailbox(world, random, lifecycle, (inputs) => this.#step(inputs));
  }

  async start(): Promise<void> {
    const contents = await this.#log.open();
    if (!this.#options.lifecycle.isAlive) return;
    const { world, peerRecords: disk } = this.#options;
    const peerRecords = nextStart(await disk.read(), world.random("starts").below(2 ** 31));
    await disk.write(peerRecords);
    if (!this.#options.lifecycle.isAlive) return;
    const { actor, effects } = createLogActor(contents, { writeBytesMax, sizeStepBytes }, peerRecords);
    this.#actor = actor;
    this.#runEffects(effects);
  }

  #step(inputs: readonly LogInput[]): void {
    if (this.#actor === null) throw new Error("the log is opened before its first input");
    this.#runEffects(stepLogActor(this.#actor, inputs));
  }

  #runEffects({ reads, write, replies, sweep, savePeerRecords, failure }: LogEffects): void {
    if (failure !== null) return this.#options.fail(failure.cause);
    this.#options.reply(replies);
    for (const range of reads) {
      this.#options.world.coverage.sometimes("entries were read back from disk");
      this.#run(async () => ({ kind: "entriesRead", from: range.from, entries: await this.#log.read(range) }));
    }
    if (write !== null) this.#run(async () => ({ kind: "written", bytes: (await this.#log.write(write)).bytes }));
    if (savePeerRecords !== null) {
      this.#run(async () => {
        await this.#options.peerRecords.write(savePeerRecords.record);
        return { kind: "peerRecordsSaved", id: savePeerRecords.id };
      });
    }
    if (sweep) this.#sweepLater();
  }

  #sweepLater(): void {
    const { world, lifecycle } = this.#options;
    world.schedule.after(sweepIntervalUs, () => {
      if (lifecycle.isAlive) this.#run(async () => ({ kind: "swept", more: await this.#log.sweep() }));
    });
  }

  #run(work: () => Promise<LogInput>): void {
    const { world, lifecycle, fail } = this.#options;
    world.requestDrain();
    work().then(
      (input) => {
        if (lifecycle.isAlive) this.mailbox.push(input);
      },
      (cause: unknown) => {
        if (lifecycle.isAlive) fail(cause);
      },
    );
  }
}
