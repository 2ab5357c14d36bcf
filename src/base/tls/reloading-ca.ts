/**
 * @module
 * CA certificates that are reloaded when their file changes.
 */

import { messageOf } from "../errors/caught.ts";
import { type Logger } from "../logger.ts";
import { readCas } from "./credentials.ts";
import { describeSource, type PemSource, pathOf } from "./source.ts";

const pollMs = 2_000;

export class ReloadingCa {
  readonly #source: PemSource;
  readonly #log: Logger;
  #newest: string;
  /** The number of consecutive polls that failed. */
  #failures = 0;
  #timer: NodeJS.Timeout | undefined;

  private constructor(source: PemSource, log: Logger, newest: string) {
    this.#source = source;
    this.#log = log;
    this.#newest = newest;
  }

  /** Throws a StartError that names the file and the cause. */
  static async read(source: PemSource, log: Logger): Promise<ReloadingCa> {
    return new ReloadingCa(source, log, await readCas(source));
  }

  /** PEM. */
  get newest(): string {
    return this.#newest;
  }

  /** Calls `onRenewed` after each change, until `close`. */
  watch(onRenewed: () => void): void {
    const poll = async (): Promise<void> => {
      if (await this.poll()) onRenewed();
      this.#timer?.refresh();
    };
    if (pathOf(this.#source) !== undefined) this.#timer = setTimeout(() => void poll(), pollMs).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Resolves with whether the certificates changed; never rejects. An unusable file changes nothing. */
  async poll(): Promise<boolean> {
    try {
      const found = await readCas(this.#source);
      this.#failures = 0;
      if (found === this.#newest) return false;
      this.#newest = found;
      this.#log.info(`${describeSource(this.#source, "CA")}: reloaded`);
      return true;
    } catch (cause) {
      // The first failure may be a file that is being replaced.
      if (++this.#failures === 2) this.#log.error(`${messageOf(cause)}; the previous CAs stay`);
      return false;
    }
  }
}
