/**
 * @module
 * Controls the faults that `disk-faults.c` injects into one node's writes and syncs.
 */

import { closeSync, openSync, writeSync } from "node:fs";

export interface Faults {
  /** The delay added to each write and sync. */
  readonly delayMs?: number;
  /** How many fail from now on; -1: all. */
  readonly syncs?: number;
  readonly writes?: number;
  /** Syncs do nothing but report success. */
  readonly ignoresSyncs?: boolean;
}

export class DiskFaults {
  readonly #library: string;
  readonly #file: string;

  /** Creates `file`. */
  constructor(library: string, file: string) {
    this.#library = library;
    this.#file = file;
    this.set({});
  }

  /** The prefix for a node's command. */
  get within(): readonly string[] {
    return ["env", `LD_PRELOAD=${this.#library}`, `BALSA_DISK_FAULTS=${this.#file}`];
  }

  /** Takes effect immediately. Omitted faults are turned off. */
  set({ delayMs = 0, syncs = 0, writes = 0, ignoresSyncs = false }: Faults): void {
    const fields = Int32Array.of(delayMs, syncs, writes, ignoresSyncs ? 1 : 0);
    const file = openSync(this.#file, "a+");
    closeSync(file);
    const descriptor = openSync(this.#file, "r+");
    writeSync(descriptor, new Uint8Array(fields.buffer), 0, fields.byteLength, 0);
    closeSync(descriptor);
  }
}
