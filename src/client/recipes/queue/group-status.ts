/**
 * @module
 * Reads and changes the limits of one group, and tells what holds it.
 */

import { type GroupRecord, parseGroupRecord } from "../../../base/group-record.ts";
import { typeWithExpiries } from "../../../base/http/listing-end.ts";
import { groupControlClusterVersion, limitsFolder } from "../../../base/queue-format.ts";
import { parseItem } from "../../api/item.ts";
import { Listings } from "../../api/listing.ts";
import { itemIn } from "../../api/transaction.ts";
import type { ClusterLink } from "../../call/cluster-link.ts";
import { exists } from "./layout.ts";
import { limitsOf, parseGroup, parseGroupId } from "./options/group.ts";
import type { QueueContext } from "./orphans.ts";
import { pauseKeyOf } from "./pauses.ts";

/** The result of `queue.group`. */
export interface GroupStatus {
  /** Absent for an idle group, as is `rate`. */
  readonly concurrency?: number;
  /** `per` is a whole number with one unit, as `"1m"`. */
  readonly rate?: { readonly max: number; readonly per: string };
  /** Whether the group itself is paused. The queue's pause does not count. */
  readonly isPaused: boolean;
  /** The end of a timed pause, or an estimate of a full window's end: the later one. Absent in a pause without an end. */
  readonly heldUntil?: Date;
}

/** Largest first. */
const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1_000],
] as const;

/** Returns false if the group has no record. */
export async function updateGroup({ client, layout }: QueueContext, given: unknown): Promise<boolean> {
  const group = parseGroup(given);
  const key = layout.prefix + limitsFolder + group.name;
  const put = { key, value: JSON.stringify(limitsOf(group)), track: true, clusterVersion: groupControlClusterVersion };
  return (await client.txn({ if: [exists(layout.groups + group.name)], then: [{ put }] })).succeeded;
}

export async function getGroup(context: QueueContext, id: unknown): Promise<GroupStatus | undefined> {
  const { client, runtime, clock, layout } = context;
  const pauseKey = pauseKeyOf(layout, id);
  const keys = [layout.groups + parseGroupId("the id", id), pauseKey];
  const { results } = await client.txn({ then: keys.map((key) => ({ get: { key } })) });
  const [record, pause] = (results ?? []).map(itemIn);
  const pauseEnd = pause && (await readPauseEnd(runtime.link, pauseKey));
  return groupStatusOf(record && parseGroupRecord(record.value), pauseEnd, clock.now());
}

/** When the pause of this key ends, in milliseconds since 1970. Infinity if it has no end; undefined without a pause. */
export async function readPauseEnd(link: ClusterLink, key: string): Promise<number | undefined> {
  // Only this listing tells when a time to live ends, without a permission for leases.
  const shape = { call: "list", values: true, parse: parseItem, accept: typeWithExpiries } as const;
  const [pause] = await Array.fromAsync(new Listings(link).stream({ start: key, end: `${key}\0` }, {}, shape));
  return pause && (pause.expires?.getTime() ?? Number.POSITIVE_INFINITY);
}

/** `pauseEnd` is from `readPauseEnd`. A `heldUntil` without `isPaused` means that the rate's window is full. */
export function groupStatusOf(
  record: GroupRecord | undefined,
  pauseEnd: number | undefined,
  now: number,
): GroupStatus | undefined {
  if (record === undefined && pauseEnd === undefined) return undefined;
  const { concurrency, rate, fullUntil = 0 } = record ?? {};
  const heldUntil = Math.max(pauseEnd ?? 0, fullUntil > now ? fullUntil : 0);
  return {
    ...(concurrency !== undefined && { concurrency }),
    ...(rate !== undefined && { rate: { max: rate.max, per: durationOf(rate.perMs) } }),
    isPaused: pauseEnd !== undefined,
    ...(heldUntil > 0 && Number.isFinite(heldUntil) && { heldUntil: new Date(heldUntil) }),
  };
}

function durationOf(ms: number): string {
  const [unit, unitMs] = units.find(([, each]) => ms % each === 0) ?? ["ms", 1];
  return `${ms / unitMs}${unit}`;
}
