/**
 * @module
 * The processes that list each other. A story starts and stops them.
 */

import { SimProcess } from "../deploys/process.ts";
import type { Disk, World } from "../deploys/world.ts";

export interface Start {
  /** Default: empty ones. */
  readonly disks?: readonly Disk[] | undefined;
  /** Default: the fleet's replicas, or one for each disk. */
  readonly count?: number;
  /** Whether the processes are listed, but never call `auto`. */
  readonly isStuck?: boolean;
}

export class Fleet {
  readonly world: World;
  running: SimProcess[] = [];
  /** The secret of the processes that start from now on. */
  secret = 1;
  readonly #name: string;
  readonly #listsStopping: boolean;
  #started = 0;

  /** Unless `listsStopping`, DNS drops a process as soon as it is asked to stop. */
  constructor(name: string, world: World, listsStopping: boolean) {
    this.world = world;
    this.#name = name;
    this.#listsStopping = listsStopping;
  }

  /** Whether all processes are ready, and one of them leads. */
  get isServing(): boolean {
    const { leaders } = this.world.cores;
    const leads = this.running.some(({ instance }) => leaders.some((leader) => leader === instance?.core));
    return leads && this.running.every(({ instance, stop }) => stop === null && instance?.isReady === true);
  }

  start({ disks, count = disks?.length ?? this.world.plan.replicas, isStuck = false }: Start = {}): SimProcess[] {
    const started = Array.from({ length: count }, (_, at) => {
      const disk = disks?.[at] ?? { record: null, core: null, download: null };
      const process = new SimProcess(this.world, this.#nextAddress(), {
        version: 1,
        secret: this.secret,
        disk,
        isStuck,
      });
      this.world.log(`${process.address} starts${disk.record === null ? "" : " on an earlier disk"}`);
      this.running.push(process);
      return process;
    });
    this.#publishList();
    return started;
  }

  /** Starts another process on the address and the disk of `first`, as pm2 does. */
  startSibling({ address, disk }: SimProcess): SimProcess {
    const process = new SimProcess(this.world, address, { version: 1, secret: this.secret, disk });
    this.world.log(`${address} starts a second process`);
    this.running.push(process);
    return process;
  }

  tick(): void {
    for (const process of this.running) process.tick();
    this.running = this.running.filter(({ endedAtMs }) => endedAtMs > this.world.nowMs);
    this.#publishList();
    for (const { instance } of this.running) instance?.tick();
  }

  #nextAddress(): string {
    const addressOf = (number: number): string => `${this.#name}${number}:8091`;
    if (!this.world.plan.reusesAddresses) return addressOf(++this.#started);
    let number = 1;
    while (this.running.some(({ address }) => address === addressOf(number))) number += 1;
    return addressOf(number);
  }

  #publishList(): void {
    const { listings, nowMs } = this.world;
    const listed = this.running.filter(({ stop }) => this.#listsStopping || stop === null);
    const addresses = [...new Set(listed.map(({ address }) => address))].sort();
    if (addresses.join() !== listings.at(-1)?.addresses.join()) listings.push({ atMs: nowMs, addresses });
  }
}
