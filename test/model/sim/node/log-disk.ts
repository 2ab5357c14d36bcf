/**
 * @module
 * The log and watermark files on a simulated disk. Synced data survives every crash. After a power cut, unsynced data
 * may be complete, partial or missing.
 */

import type { LogFiles } from "../../../../src/storage/log/log-files.ts";
import { parseSegmentNumber } from "../../../../src/storage/log/segments/segment-set.ts";
import type { SlotFile } from "../../../../src/storage/log/watermark/slot-file.ts";
import { MemoryLogFiles } from "../../../unit/storage/log/memory-log-files.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import type { DiskContents, SimulatedDisk } from "./disk.ts";
import { DurableContents } from "./durable-contents.ts";

interface Write {
  readonly kind: "write";
  readonly name: string;
  readonly position: number;
  readonly bytes: Buffer;
}

/** Directory operations are atomic, and durable once they have happened. */
type Change =
  | Write
  | { readonly kind: "create"; readonly name: string; readonly bytes: number }
  | { readonly kind: "rename"; readonly from: string; readonly to: string }
  | { readonly kind: "remove"; readonly name: string };

/** An unsynced write, with the bytes that it replaced. */
interface Unsynced {
  readonly write: Write;
  readonly replaced: Buffer;
}

export class LogDisk implements LogFiles, DiskContents {
  readonly location: string;
  /** The contents that survive any crash. */
  durable: DurableContents = new DurableContents();
  /** The contents before a rollback; null if there is no unresolved rollback. */
  beforeRollback: DurableContents | null = null;
  readonly #world: World;
  readonly #disk: SimulatedDisk;
  #files = new MemoryLogFiles();
  #unsynced: Unsynced[] = [];
  /** Changes in flight. A crash decides at random whether they happen. */
  readonly #inFlight = new Set<Change>();
  /** The corrupted byte. */
  #flipped: { readonly file: Buffer; readonly position: number; readonly mask: number } | null = null;

  constructor(world: World, disk: SimulatedDisk) {
    this.#world = world;
    this.#disk = disk;
    this.location = `${disk.node}/log`;
    disk.add(this);
  }

  open(): Promise<readonly string[]> {
    return this.#files.open();
  }

  close(): void {}

  size(name: string): number {
    return this.#files.size(name);
  }

  read(name: string, position: number, into: Buffer): number {
    return this.#files.read(name, position, into);
  }

  create(name: string, bytes: number): Promise<void> {
    return this.#run({ kind: "create", name, bytes });
  }

  write(name: string, position: number, bytes: Buffer): Promise<void> {
    return this.#run({ kind: "write", name, position, bytes });
  }

  rename(from: string, to: string): Promise<void> {
    return this.#run({ kind: "rename", from, to });
  }

  remove(name: string): Promise<void> {
    return this.#run({ kind: "remove", name });
  }

  onKill(): void {
    for (const change of this.#takeInFlight()) {
      if (this.#disk.random.chance(0.5)) this.#apply(change);
      else this.#world.coverage.sometimes("an in-flight write was lost");
    }
  }

  onPowerCut(): void {
    const finished = this.#unsynced.splice(0);
    for (const { write, replaced } of finished.toReversed()) this.#put({ ...write, bytes: replaced });
    for (const change of [...finished.map(({ write }) => write), ...this.#takeInFlight()]) {
      const fate = this.#disk.random.below(3);
      if (fate === 0) this.#world.coverage.sometimes("an in-flight write was lost");
      else if (change.kind !== "write") this.#apply(change);
      else if (fate === 1) this.#put(change);
      else this.#tear(change);
    }
  }

  /** Flips one bit until `repair` is called. Spares the last write, where damage would look like a torn write. */
  flipBit(random: Random): void {
    const { name, position: end } = this.durable.lastWrite;
    if (end === 0) return;
    const file = this.#files.file(name);
    this.#flipped = { file, position: random.below(end), mask: 1 << random.below(8) };
    this.#flip();
  }

  get isDamaged(): boolean {
    return this.#flipped !== null;
  }

  repair(): void {
    this.#flip();
    this.#flipped = null;
  }

  /**
   * Copies the files, and returns a function that restores them. Call it after a power cut, when all data is synced.
   */
  takeImage(): () => void {
    const [files, durable] = [this.#files.copy(), this.durable.copy()];
    return () => {
      this.beforeRollback = this.durable;
      this.#files = files;
      this.durable = durable;
    };
  }

  #flip(): void {
    if (this.#flipped === null) return;
    const { file, position, mask } = this.#flipped;
    file.writeUInt8(file.readUInt8(position) ^ mask, position);
  }

  #run(change: Change): Promise<void> {
    this.#inFlight.add(change);
    return this.#disk.done(
      "writes",
      () => {
        this.#inFlight.delete(change);
        this.#apply(change);
        if (change.kind === "write") this.#sync(change.name);
      },
      () => {
        this.#inFlight.delete(change);
        if (this.#disk.random.chance(0.5)) this.#apply(change);
      },
    );
  }

  #takeInFlight(): readonly Change[] {
    const changes = [...this.#inFlight];
    this.#inFlight.clear();
    return changes;
  }

  /** The in-memory files apply a change synchronously, so their promises can be ignored. */
  #apply(change: Change): void {
    switch (change.kind) {
      case "create":
        void this.#files.create(change.name, change.bytes);
        this.#takeUnsynced(change.name);
        break;
      case "rename":
        void this.#files.rename(change.from, change.to);
        this.#takeUnsynced(change.to);
        for (const { write, replaced } of this.#takeUnsynced(change.from)) {
          this.#unsynced.push({ write: { ...write, name: change.to }, replaced });
        }
        this.#note(change.to, 0);
        break;
      case "remove":
        void this.#files.remove(change.name);
        this.#takeUnsynced(change.name);
        break;
      case "write": {
        const { name, position, bytes } = change;
        const replaced = Buffer.from(this.#files.file(name).subarray(position, position + bytes.byteLength));
        this.#put(change);
        this.#unsynced.push({ write: change, replaced });
      }
    }
  }

  #put({ name, position, bytes }: Write): void {
    this.#files.file(name).set(bytes, position);
  }

  /** Writes everything except a random range in the middle or at the end. */
  #tear(write: Write): void {
    this.#world.coverage.sometimes("a write was torn");
    const { random } = this.#disk;
    const { byteLength } = write.bytes;
    const from = random.below(byteLength);
    const to = random.chance(0.5) ? byteLength : random.between(from + 1, byteLength + 1);
    this.#put({ ...write, bytes: write.bytes.subarray(0, from) });
    this.#put({ ...write, position: write.position + to, bytes: write.bytes.subarray(to) });
  }

  /** A sync covers all earlier writes to the file. */
  #sync(name: string): void {
    for (const { write } of this.#takeUnsynced(name)) this.#note(name, write.position);
  }

  /** Unsynced writes belong to a file, not to its name: they move with the file, and end when it is replaced. */
  #takeUnsynced(name: string): readonly Unsynced[] {
    const taken = this.#unsynced.filter(({ write }) => write.name === name);
    this.#unsynced = this.#unsynced.filter(({ write }) => write.name !== name);
    return taken;
  }

  #note(name: string, position: number): void {
    if (parseSegmentNumber(name) !== null) this.durable.note(name, position, this.#files.file(name));
  }
}

interface SlotWrite {
  readonly position: number;
  readonly bytes: Buffer;
  readonly replaced: Buffer;
}

export class SimulatedSlotFile implements SlotFile, DiskContents {
  readonly location: string;
  readonly #world: World;
  readonly #disk: SimulatedDisk;
  #bytes: Buffer | null = null;
  #unsynced: SlotWrite[] = [];

  constructor(world: World, disk: SimulatedDisk) {
    this.#world = world;
    this.#disk = disk;
    this.location = `${disk.node}/watermark`;
    disk.add(this);
  }

  read(): Promise<Buffer | null> {
    return Promise.resolve(this.#bytes === null ? null : Buffer.from(this.#bytes));
  }

  create(bytes: Buffer): Promise<void> {
    return this.#disk.done("writes", () => {
      this.#bytes = Buffer.from(bytes);
    });
  }

  write(bytes: Buffer, position: number): void {
    const contents = this.#contents();
    const replaced = Buffer.from(contents.subarray(position, position + bytes.byteLength));
    contents.set(bytes, position);
    this.#unsynced.push({ position, bytes, replaced });
  }

  sync(): Promise<void> {
    const covered = new Set(this.#unsynced);
    return this.#disk.done("reads", () => {
      this.#unsynced = this.#unsynced.filter((write) => !covered.has(write));
    });
  }

  close(): void {}

  takeImage(): () => void {
    const bytes = this.#bytes === null ? null : Buffer.from(this.#bytes);
    return () => {
      this.#bytes = bytes;
    };
  }

  onKill(): void {}

  onPowerCut(): void {
    const writes = this.#unsynced.splice(0);
    if (writes.length === 0) return;
    const contents = this.#contents();
    for (const { position, replaced } of writes.toReversed()) contents.set(replaced, position);
    for (const { position, bytes } of writes) {
      const fate = this.#disk.random.below(3);
      if (fate === 0) continue;
      if (fate === 2) this.#world.coverage.sometimes("a write was torn");
      contents.set(fate === 1 ? bytes : bytes.subarray(0, this.#disk.random.below(bytes.byteLength)), position);
    }
  }

  #contents(): Buffer {
    if (this.#bytes === null) throw new Error("a watermark is created before it is written to");
    return this.#bytes;
  }
}
