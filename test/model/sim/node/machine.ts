/**
 * @module
 * One machine of a simulated cluster: what outlives its processes, and its clock.
 */

import type { Identity } from "../../../../src/actors/protocol/config.ts";
import type { Reach } from "../../../../src/raft/rollback/record.ts";
import type { Configuration } from "../../../../src/raft/types.ts";
import { levelMax } from "../../../../src/storage/format/level.ts";
import type { World } from "../world.ts";
import { SimulatedDisk } from "./disk.ts";
import { LogDisk, SimulatedSlotFile } from "./log-disk.ts";
import { StateDisk } from "./state-disk.ts";
import { WitnessDisk } from "./witness-disk.ts";

/** Of formats, that the release under test reads. */
export const newestLevel: number = levelMax;

const clusterId = "simulated";

export interface DiskImage {
  /** The number of the last start before. */
  readonly start: number;
  readonly reach: Reach;
  /** As it had been applied. */
  readonly configuration: Configuration;
  readonly putBack: () => void;
}

export class Hardware {
  /** Names the machine: its node's id, and for a later data directory under that id a number behind it (`n3.2`). */
  readonly id: string;
  readonly nodeId: string;
  readonly identity: Identity;
  readonly disk: SimulatedDisk;
  readonly log: LogDisk;
  readonly slots: SimulatedSlotFile;
  readonly states: StateDisk;
  readonly witness: WitnessDisk;
  /** Whether it founds a cluster when its log is empty. */
  readonly founds: boolean;
  /** Of the release that its next process is. */
  levelMax: number;
  /** Whether the cluster's level was raised in its log, so that it cannot go back to the older release. */
  isRaised = false;
  /** Processes that it has had. */
  starts = 0;
  /** Whether it stays down, once it is. */
  isRetired = false;
  /** Whether an older image was ever put back. */
  wasSetBack = false;
  /** Whether its node was refilled, with a new directory: nobody starts this one again. */
  isGivenUp = false;
  readonly #world: World;
  #rate = 1;
  #sinceUs = 0;
  #sinceMs = 0;

  constructor(world: World, id: string, founds: boolean) {
    this.#world = world;
    this.id = id;
    this.nodeId = nodeIdOf(id);
    this.founds = founds;
    this.identity = { nodeId: this.nodeId, clusterId, incarnation: incarnationOf(id) };
    this.disk = new SimulatedDisk(world, id);
    this.log = new LogDisk(world, this.disk);
    this.slots = new SimulatedSlotFile(world, this.disk);
    this.states = new StateDisk(world, this.disk);
    this.witness = new WitnessDisk(this.disk);
    this.levelMax = world.swarm.isUpgraded ? 1 : newestLevel;
  }

  /** Milliseconds of its own monotonic clock. */
  nowMs(): number {
    return this.#sinceMs + ((this.#world.now - this.#sinceUs) / 1000) * this.#rate;
  }

  /**
   * What it holds while no process runs, to be put back later. The power is cut both times: a process that was killed before
   * may have left writes that are not synced, and they belong to neither image.
   */
  takeImage(): DiskImage {
    this.disk.end(false);
    const { record } = this.witness;
    const putBack = [this.log.takeImage(), this.slots.takeImage(), this.states.takeImage()];
    return {
      start: record?.start.number ?? 0,
      reach: this.log.durable.reach,
      configuration: this.states.configuration,
      putBack: () => {
        this.disk.end(false);
        for (const each of putBack) each();
        this.wasSetBack = true;
        this.witness.record = record;
      },
    };
  }

  /** Does it lack, since an older image was put back, what it once held? */
  get isSetBack(): boolean {
    return this.log.forgotten !== null;
  }

  /** How many of its own milliseconds pass in one true one. */
  get clockRate(): number {
    return this.#rate;
  }

  setClock(change: { readonly rate?: number; readonly aheadMs?: number }): void {
    this.#sinceMs = this.nowMs() + (change.aheadMs ?? 0);
    this.#sinceUs = this.#world.now;
    this.#rate = change.rate ?? this.#rate;
  }
}

/** The id under which the node of that machine speaks. */
export function nodeIdOf(id: string): string {
  return id.replace(/\..*$/, "");
}

/** The same for the whole life of a machine's disk. */
export function incarnationOf(id: string): string {
  return id.slice(1).replace(".", "f").padStart(32, "0");
}
