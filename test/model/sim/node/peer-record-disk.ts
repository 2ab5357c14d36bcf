/**
 * @module
 * A simulated node's peer records on its disk, replaced atomically.
 */

import type { PeerRecords } from "../../../../src/raft/rollback/record.ts";
import type { PeerRecordStorage } from "../../../../src/storage/directory/peer-record-file.ts";
import type { SimulatedDisk } from "./disk.ts";

export class PeerRecordDisk implements PeerRecordStorage {
  readonly #disk: SimulatedDisk;
  /** The durable contents. */
  record: PeerRecords | null = null;

  constructor(disk: SimulatedDisk) {
    this.#disk = disk;
  }

  read(): Promise<PeerRecords | null> {
    return Promise.resolve(this.record);
  }

  write(record: PeerRecords): Promise<void> {
    return this.#disk.done("writes", () => {
      this.record = record;
    });
  }
}
