/**
 * @module
 * Claims a tick for node-cron and NestJS, by compare-and-set on a key that holds the job's last tick.
 * docs/reference/formats.md describes the layout.
 */

import { textOf } from "../base/bytes.ts";
import { BalsaError } from "../base/errors/balsa-error.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { cronJobSuffix } from "../base/recipe-keys.ts";
import { warn, warnOnce } from "../base/warn.ts";
import type { Compare, Operation } from "../client/api/transaction.ts";
import { internalsOf } from "../client/internals.ts";
import {
  describeStoredTick,
  isTooFarAhead,
  readWithTime,
  tooFarAhead,
} from "../client/recipes/schedule/cluster-time.ts";
import type { StoreClient } from "../client/store-client.ts";

export interface TickClaim {
  readonly prefix: string;
  readonly name: string;
  /** In ISO 8601. */
  readonly tick: string;
  /** When the job's keys are deleted. Default: never. */
  readonly expires?: Date | undefined;
  /** Distinguishes jobs of one name. `onOther` receives the last tick, if a job with another hash has claimed it. */
  readonly job?: { readonly hash: string; onOther(lastMs: number): void };
}

/** Returns whether this process is to run the tick. Throws if the outcome is unknown. */
export async function claimTick(client: StoreClient, claim: TickClaim): Promise<boolean> {
  const { prefix, name, tick, expires, job } = claim;
  const { link } = internalsOf(client);
  const key = `${prefix}${encodeURIComponent(name)}`;
  const puts = [{ key, value: tick }, ...(job === undefined ? [] : [{ key: key + cronJobSuffix, value: job.hash }])];
  const keys = puts.map((put) => put.key);
  const writes = puts.map((put): Operation => ({ put: { ...put, expires } }));
  for (;;) {
    const { items, clusterMs } = await readWithTime(keys, (request) => link.sendRead(request));
    const [last, lastJob] = items;
    const lastMs = last === undefined ? Number.NaN : Date.parse(textOf(last.value));
    // A claim without a hash leaves that of an earlier claim.
    if (lastJob !== undefined && lastJob.modRevision === last?.modRevision && textOf(lastJob.value) !== job?.hash)
      job?.onOther(lastMs);
    if (lastMs >= Date.parse(tick)) {
      if (isTooFarAhead(lastMs, Math.max(link.clock.now(), Date.parse(tick))))
        warn(`the cron task ${formatValue(name)}: ${describeStoredTick(key, lastMs, clusterMs)}`);
      return false;
    }
    if (isTooFarAhead(Date.parse(tick), clusterMs)) {
      warnOnce(`the cron task ${formatValue(name)}: ${tooFarAhead}`);
      return false;
    }
    const unchanged: Compare = { key, target: "modRevision", op: "=", operand: last?.modRevision ?? 0 };
    try {
      if ((await client.txn({ if: [unchanged], then: writes })).succeeded) return true;
    } catch (cause) {
      if (writes.length === 1 || !(cause instanceof BalsaError && cause.code === "STORAGE_FULL")) throw cause;
      // A full disk admits only the tick.
      writes.pop();
    }
  }
}
