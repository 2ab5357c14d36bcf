/**
 * @module
 * Controls the faults that `disk-faults.c` injects into one node's reads, writes and syncs.
 */

import { closeSync, openSync, readFileSync, writeSync } from "node:fs";

const failedField = 5;
const patternBytes = 1_024;

export interface Faults {
  /** The delay added to each write and sync. */
  readonly delayMs?: number;
  /** How many fail from now on; -1: all. */
  readonly syncs?: number;
  readonly writes?: number;
  readonly reads?: number;
  /** A shell pattern for the paths whose calls fail. Default: all. */
  readonly pattern?: string;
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

  /** How many calls have failed since the last `set`. */
  get failedCalls(): number {
    return new Int32Array(Uint8Array.from(readFileSync(this.#file)).buffer)[failedField] ?? 0;
  }

  /** Takes effect immediately. Omitted faults are turned off. */
  set({ delayMs = 0, syncs = 0, writes = 0, reads = 0, pattern = "", ignoresSyncs = false }: Faults): void {
    const fields = Int32Array.of(delayMs, syncs, writes, ignoresSyncs ? 1 : 0, reads, 0);
    const text = Buffer.alloc(patternBytes);
    text.write(pattern, 0, patternBytes - 1);
    const file = openSync(this.#file, "a+");
    closeSync(file);
    const descriptor = openSync(this.#file, "r+");
    // No call may fail while the pattern changes.
    writeSync(descriptor, new Uint8Array(fields.byteLength), 0, fields.byteLength, 0);
    writeSync(descriptor, text, 0, patternBytes, fields.byteLength);
    writeSync(descriptor, new Uint8Array(fields.buffer), 0, fields.byteLength, 0);
    closeSync(descriptor);
  }
}
