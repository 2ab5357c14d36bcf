/**
 * @module
 * Claims the ticks of one job in order, and notices a different job that has the same name.
 */

import { createHash } from "node:crypto";
import { claimTick } from "../adapters/tick-claim.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { cronPrefix } from "../base/recipe-keys.ts";
import { warn } from "../base/warn.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import type { CronJob } from "./ticks.ts";

/** How long the keys of a one-off job outlive its tick. */
const oneOffKeepMs = 86_400_000;

export interface JobClaimsConfig {
  readonly client: BalsaClient;
  /** The option `cron.prefix`. */
  readonly prefix: string;
  readonly name: string;
  /** The source text of the job's function. */
  readonly code: string;
  /** Aborts when the app's shutdown begins. */
  readonly closing: AbortSignal;
}

export class JobClaims {
  readonly name: string;
  readonly code: string;
  readonly #job: CronJob;
  readonly #config: JobClaimsConfig;
  #hash: string;
  /** Since when the job has had this hash. An earlier claim with another hash may be that of its former version. */
  #sinceMs = Date.now();
  #hasWarned = false;
  /** Resolves when all claims in flight have ended, and rejects as soon as one fails. */
  #inFlight: Promise<unknown> | undefined;

  constructor(job: CronJob, config: JobClaimsConfig) {
    this.name = config.name;
    this.code = config.code;
    this.#job = job;
    this.#config = config;
    this.#hash = hashOf(job, config.code);
  }

  /**
   * Returns whether this process is to run the tick. It waits for earlier claims, since a tick that overtook them would
   * make them fail. A failure ends that wait for all ticks, so that an outage builds no backlog.
   */
  claim(tickMs: number): Promise<boolean> {
    const earlier = this.#inFlight;
    const send = (): Promise<boolean> => this.#send(tickMs);
    const claim = earlier === undefined ? send() : earlier.then(send, send);
    const all = Promise.all([earlier, claim]);
    const forget = (): void => {
      if (this.#inFlight === all) this.#inFlight = undefined;
    };
    this.#inFlight = all;
    all.then(forget, forget);
    return claim;
  }

  async #send(tickMs: number): Promise<boolean> {
    const { client, prefix, name, code, closing } = this.#config;
    if (closing.aborted) return false;
    const expires = this.#job.cronTime.realDate ? new Date(tickMs + oneOffKeepMs) : undefined;
    if (expires !== undefined && expires.getTime() <= Date.now())
      throw new Error("it is over a day late, so another process's claim may have expired");
    const hash = hashOf(this.#job, code);
    if (hash !== this.#hash) this.#sinceMs = tickMs;
    this.#hash = hash;
    const job = { hash, onOther: (lastMs: number) => this.#warnOfOther(lastMs) };
    const tick = new Date(tickMs).toISOString();
    return await claimTick(client, { prefix: cronPrefix, name: prefix + name, tick, expires, job });
  }

  #warnOfOther(lastMs: number): void {
    if (this.#hasWarned || lastMs < this.#sinceMs) return;
    this.#hasWarned = true;
    warn(
      `BalsaModule: another process has a job ${formatValue(this.name)} with a different schedule or code, and the ` +
        "two take each other's ticks. Unless a deploy is changing this job, rename it, or give each app a cron.prefix",
    );
  }
}

function hashOf({ cronTime }: CronJob, code: string): string {
  const { realDate, source, timeZone, utcOffset } = cronTime;
  // The zone of an expression without one is the machine's, which may differ between instances of one app.
  const zone = timeZone === Intl.DateTimeFormat().resolvedOptions().timeZone ? undefined : timeZone;
  const schedule = realDate ? [Number(source)] : [source, zone, utcOffset];
  return createHash("sha256")
    .update(JSON.stringify([schedule, code]))
    .digest("hex")
    .slice(0, 16);
}
