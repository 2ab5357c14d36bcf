/**
 * @module
 * The destination that the simulated instances share, and its faults.
 */

import type { Random } from "../../../scripts/stage/random.ts";
import type { BackupFacts } from "../../../src/cluster/auto/decide/backup-name.ts";

export interface SimBackup extends BackupFacts {
  readonly name: string;
  readonly writes: readonly string[];
  readonly isDamaged: boolean;
  /** The id of the instance that uploads it, and when the upload ends. */
  readonly sender: string;
  readonly endMs: number;
}

export class Store {
  /** For all that concerns backups. Runs without them never draw from it. */
  readonly random: Random;
  readonly everyMs: number;
  readonly keep: number;
  /** A marker has no content. */
  readonly files: Map<string, SimBackup | null> = new Map();
  /** Every backup whose upload has not failed, whether it has yet to arrive or has been deleted. */
  readonly sent: Map<string, SimBackup> = new Map();
  isReachable = true;
  #isFaulty = false;
  #uploads: SimBackup[] = [];
  readonly #rates: Record<"outage" | "damage" | "late", number>;
  readonly #log: (line: string) => void;

  constructor(random: Random, log: (line: string) => void) {
    this.random = random;
    this.#log = log;
    this.everyMs = random.pick([1_000, 4_000, 60_000]);
    this.keep = random.pick([1, 1, 3]);
    this.#rates = {
      outage: random.pick([0, 0, 0.02]),
      damage: random.pick([0, 0, 0.3]),
      late: random.pick([0, 0.3, 0.9]),
    };
  }

  get names(): string[] {
    return [...this.files.keys()];
  }

  get backups(): SimBackup[] {
    return [...this.files.values()].filter((file) => file !== null);
  }

  chance(probability: number): boolean {
    return this.random.next() < probability;
  }

  /** Some final backups take longer than a founding waits. */
  upload(backup: Omit<SimBackup, "isDamaged" | "endMs">): void {
    const slowMs = backup.final === null ? 5_000 : this.random.pick([5_000, 25_000, 40_000]);
    const endMs = backup.timeMs + (this.chance(this.#rates.late) ? slowMs - this.random.below(5_000) : 0);
    const upload = { ...backup, endMs, isDamaged: this.#isFaulty && this.chance(this.#rates.damage) };
    this.#uploads.push(upload);
    this.sent.set(upload.name, upload);
  }

  isUploading(sender: string): boolean {
    return this.#uploads.some((upload) => upload.sender === sender);
  }

  cancelUploads(sender: string): void {
    for (const { name } of this.#takeUploads((upload) => upload.sender === sender)) this.sent.delete(name);
  }

  /** An upload that ends during an outage fails. */
  tick(nowMs: number, isFaulty: boolean): void {
    this.#isFaulty = isFaulty;
    const wasReachable = this.isReachable;
    this.isReachable = !isFaulty || !this.chance(wasReachable ? this.#rates.outage : 0.95);
    if (this.isReachable !== wasReachable) this.#log(`the store is ${wasReachable ? "unreachable" : "reachable"}`);
    for (const backup of this.#takeUploads(({ endMs }) => endMs <= nowMs)) {
      if (this.isReachable) this.write(backup.name, backup);
      else this.sent.delete(backup.name);
    }
  }

  write(name: string, content: SimBackup | null = null): void {
    this.#log(`the store has ${name}${content?.isDamaged ? ", damaged" : ""}`);
    this.files.set(name, content);
  }

  delete(name: string): void {
    if (this.files.delete(name)) this.#log(`the store no longer has ${name}`);
  }

  #takeUploads(isTaken: (upload: SimBackup) => boolean): SimBackup[] {
    const taken = this.#uploads.filter(isTaken);
    this.#uploads = this.#uploads.filter((upload) => !isTaken(upload));
    return taken;
  }
}
