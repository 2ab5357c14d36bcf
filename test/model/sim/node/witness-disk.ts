/**
 * @module
 * A simulated node's peer records on its disk, replaced atomically.
 */

import type { WitnessRecord } from "../../../../src/raft/rollback/record.ts";
import type { WitnessStorage } from "../../../../src/storage/directory/witness-file.ts";
import type { SimulatedDisk } from "./disk.ts";

export class WitnessDisk implements WitnessStorage {
  readonly #disk: SimulatedDisk;
  /** The durable contents. */
  record: WitnessRecord | null = null;

  constructor(disk: SimulatedDisk) {
    this.#disk = disk;
  }

  read(): Promise<WitnessRecord | null> {
    return Promise.resolve(this.record);
  }

  write(record: WitnessRecord): Promise<void> {
    return this.#disk.done("writes", () => {
      this.record = record;
    });
  }
}
