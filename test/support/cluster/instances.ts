/**
 * @module
 * Instances of `auto` in this process, on free loopback ports and with short ticks.
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import { type AutoInstance, type AutoOptions, auto } from "../../../src/index.ts";

export class Instances {
  /** The lines that all instances have logged. */
  readonly lines: string[] = [];
  readonly root: string;
  readonly #firstPort: number;
  readonly #cancellation = new AbortController();
  readonly #started: Promise<AutoInstance>[] = [];

  private constructor(root: string, firstPort: number) {
    this.root = root;
    this.#firstPort = firstPort;
  }

  /** With addresses for the slots 0 to `slots - 1`. */
  static async create(slots: number): Promise<Instances> {
    return new Instances(await mkdtemp(join(tmpdir(), "balsa-auto-")), await freePortRange(2 * slots));
  }

  address(slot: number): string {
    return `127.0.0.1:${this.#firstPort + 2 * slot}`;
  }

  addresses(...slots: readonly number[]): string[] {
    return slots.map((slot) => this.address(slot));
  }

  data(slot: number): string {
    return join(this.root, String(slot));
  }

  /** Starts an instance at a slot's address and on its directory. By default, the peers are the slots 0 to 2. */
  start(slot: number, options: Partial<AutoOptions> = {}): Promise<AutoInstance> {
    const started = auto({
      name: "shop",
      peers: this.addresses(0, 1, 2),
      http: this.address(slot),
      data: this.data(slot),
      tickMs: 40,
      log: ({ level, message }) => void this.lines.push(`${slot} ${level} ${message}`),
      signal: this.#cancellation.signal,
      ...options,
    });
    started.catch(() => undefined);
    this.#started.push(started);
    return started;
  }

  startAll(slots: readonly number[], options: Partial<AutoOptions> = {}): Promise<AutoInstance[]> {
    return Promise.all(slots.map((slot) => this.start(slot, options)));
  }

  async close(): Promise<void> {
    this.#cancellation.abort();
    await Promise.allSettled(this.#started.map(async (started) => (await started).close()));
    // An instance does not wait for a marker that it has begun to write, since the destination may hang.
    await rm(this.root, { recursive: true, force: true, maxRetries: 3 });
  }
}
