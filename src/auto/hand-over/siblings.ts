/**
 * @module
 * The processes that share one directory, as under pm2 or `node:cluster`. The one that runs the node hands nothing over
 * if another will take it over. They agree on that through files in `auto/siblings`:
 *
 *     <start time>-<random>  rewritten in each round of waiting for the lock, until the process is asked to stop
 *     passed-on              written by a closing owner, and removed by the next one
 *
 * The owner writes `passed-on` before it checks the other files, and a sibling removes its file before it checks
 * `passed-on`. So if both stop at once, at least one of them notices the other, and hands over.
 *
 * Nothing in the folder has to survive a restart. A file's start time is in milliseconds, and a name without one counts
 * as the oldest.
 *
 * The newest ready process is preferred, so that a reload moves the node only once. The last process waits up to 20 s
 * for a node that is still starting. With `restore`, a voter's process makes one attempt at a backup before it passes
 * the node on, since a container may kill the others next.
 */

import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "../../base/async/timer.ts";
import { privateFileMode } from "../../storage/disk/files.ts";

const marker = "passed-on";
/** A sibling that is silent for this long was killed, or is blocked. */
const silenceMs = 1_000;
const checkMs = 50;

/** Uses synchronous calls, so that it works in an `exit` listener. After a failed call, the owner hands over. */
export class Siblings {
  readonly #folder: string;
  readonly #name = `${Date.now()}-${randomBytes(8).toString("hex")}`;
  #offers = 0;
  #isWithdrawn = false;

  constructor(root: string) {
    this.#folder = join(root, "auto", "siblings");
  }

  /** Whether the last owner relies on another process, which has not started the node yet. */
  get isPassedOn(): boolean {
    return existsSync(join(this.#folder, marker));
  }

  /**
   * Whether this process, which has offered, leaves the lock to a newer one. A reload replaces the older processes, so
   * the node would move again. A process stops offering once it holds the lock. So the wait for a newer process that
   * fails, is killed or is blocked lasts at most `silenceMs`.
   */
  get hasNewerOffer(): boolean {
    if (this.#offers === 0) return false;
    // The age is negative if the clock was set back.
    const isFresh = (name: string): boolean => Math.abs(this.#ageMsOf(name)) < silenceMs;
    return this.#list().some((name) => startMsOf(name) > startMsOf(this.#name) && isFresh(name));
  }

  /** Shows the owner that this process would take over. */
  offer(): void {
    if (!this.#isWithdrawn) this.#write(this.#name, String(++this.#offers));
  }

  withdraw(): void {
    this.#isWithdrawn = true;
    if (this.#offers > 0) this.#remove(this.#name);
  }

  /** Called by a new owner once its node runs. Also removes the files of killed processes. */
  confirmTakeOver(): void {
    const isStale = (name: string): boolean => this.#ageMsOf(name) > silenceMs;
    for (const name of this.#list()) if (name === marker || name === this.#name || isStale(name)) this.#remove(name);
  }

  /** Resolves with true if a sibling takes over, which is then responsible for the node. */
  async passOn(): Promise<boolean> {
    if (this.#readOffers().size === 0) return false;
    const isPassedOn = this.#write(marker, "") && (await this.hasLiveOffer());
    if (!isPassedOn) this.#remove(marker);
    return isPassedOn;
  }

  /** Waits for two new offers of one sibling, so that one which is stopped together with this process does not count. */
  async hasLiveOffer(): Promise<boolean> {
    const before = this.#readOffers();
    for (let waitedMs = 0; waitedMs < silenceMs; waitedMs += checkMs) {
      const offers = this.#readOffers();
      if (offers.size === 0) return false;
      for (const [name, count] of offers) {
        const first = before.get(name) || count;
        before.set(name, first);
        if (count >= first + 2) return true;
      }
      await sleep(checkMs);
    }
    // Another wait for a killed sibling would delay the final backup. One that is only blocked writes its file again.
    for (const [name, count] of this.#readOffers()) if (count === before.get(name)) this.#remove(name);
    return false;
  }

  /** The count is 0 for a file that is being rewritten. */
  #readOffers(): Map<string, number> {
    const names = this.#list().filter((name) => name !== marker && name !== this.#name);
    const countIn = (name: string): number => Number(orNull(() => readFileSync(join(this.#folder, name), "utf8")));
    return new Map(names.map((name) => [name, countIn(name)]));
  }

  #ageMsOf(name: string): number {
    return Date.now() - (orNull(() => statSync(join(this.#folder, name)).mtimeMs) ?? 0);
  }

  #list(): string[] {
    return orNull(() => readdirSync(this.#folder)) ?? [];
  }

  #write(name: string, text: string): boolean {
    const write = (): true => {
      if (!existsSync(this.#folder)) mkdirSync(this.#folder, { mode: 0o700 });
      writeFileSync(join(this.#folder, name), text, { mode: privateFileMode });
      return true;
    };
    return orNull(write) ?? false;
  }

  #remove(name: string): void {
    orNull(() => rmSync(join(this.#folder, name), { force: true }));
  }
}

/** 0 for a name without a time, such as the marker's. */
function startMsOf(name: string): number {
  return Number(/^(\d+)-/.exec(name)?.[1] ?? 0);
}

function orNull<Result>(call: () => Result): Result | null {
  try {
    return call();
  } catch {
    return null;
  }
}
