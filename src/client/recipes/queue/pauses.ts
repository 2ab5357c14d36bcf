/**
 * @module
 * The pauses of a queue and of its groups. A pause lasts while its key exists (src/kv/queue/pauses.ts).
 */

import type { KeyLike } from "../../../base/bytes.ts";
import { isPlain } from "../../../base/errors/format-value.ts";
import type { Duration } from "../../../base/json/duration.ts";
import { groupControlClusterVersion, pauseFolder } from "../../../base/queue-format.ts";
import type { Operation } from "../../api/transaction.ts";
import { checkOptions } from "../../check/options.ts";
import { parseDurationOption } from "../../check/value.ts";
import type { QueueLayout } from "./layout.ts";
import { parseGroupId } from "./options/group.ts";
import type { QueueContext } from "./orphans.ts";

/** The options of `pause` and `pauseGroup`. */
export interface PauseOptions {
  /** The pause ends by itself after this long, as `"30s"`, up to a year. Default: it lasts until it is resumed. */
  readonly for?: Duration | undefined;
}

/** As a callback, `pause` may get anything in place of its options. */
export function isPauseOptions(first: unknown): first is PauseOptions {
  return isPlain(first) && "for" in first;
}

export async function pauseQueue({ client, layout }: QueueContext, first: unknown): Promise<void> {
  const forMs = isPauseOptions(first) ? parsePauseOptions("pause", first) : undefined;
  // No pause is longer than one without an end, so a plain put does, in every cluster version.
  if (forMs === undefined) await client.put(layout.paused, "");
  else await client.txn({ then: [pausing(layout.paused, forMs)] });
}

export async function pauseGroup({ client, layout }: QueueContext, id: unknown, options?: PauseOptions): Promise<void> {
  await client.txn({ then: [pausing(pauseKeyOf(layout, id), parsePauseOptions("pauseGroup", options))] });
}

export async function resumeGroup({ client, layout }: QueueContext, id: unknown): Promise<void> {
  const key = pauseKeyOf(layout, id);
  // The put never runs. Only a put can ask for the cluster version in which the deletion has its effect.
  await client.txn({ then: [{ delete: { key } }], else: [pausing(key, undefined)] });
}

/** Throws `BAD_REQUEST` for an unusable id. */
export function pauseKeyOf({ prefix }: QueueLayout, id: unknown): string {
  return prefix + pauseFolder + parseGroupId("the id", id);
}

function parsePauseOptions(call: string, options: PauseOptions | undefined): number | undefined {
  checkOptions(call, options, { known: ["for"] });
  return options?.for === undefined ? undefined : parseDurationOption("for", options.for, 0);
}

/** A service may send `Retry-After: 0`, but the node takes no pause below a millisecond. */
function pausing(key: KeyLike, forMs: number | undefined): Operation {
  const value = JSON.stringify({ forMs: forMs === 0 ? 1 : forMs });
  return { put: { key, value, track: true, clusterVersion: groupControlClusterVersion } };
}
