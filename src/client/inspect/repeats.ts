/**
 * @module
 * Pages of a queue's repeats, for operators. It also lists a repeat that is damaged.
 */

import { textOf } from "../../base/bytes.ts";
import type { Item } from "../api/item.ts";
import { parseRepeatProgress, parseRule, RepeatKeys } from "../recipes/queue/repeats/records.ts";
import { nextTickOf } from "../recipes/queue/repeats/step.ts";
import { floorOf } from "../recipes/schedule/record.ts";
import { noBytes } from "./key-bytes.ts";
import { type ItemRow, readItemPage } from "./queues.ts";
import { loadEach, type Named, type PageRequest, type Reader, type RowPage, readKeys } from "./scan.ts";
import type { ValueStart } from "./value-starts.ts";

export interface RepeatRow extends ItemRow {
  /** Undefined, like `timezone`, if the rule's key holds something else. */
  readonly cron: string | undefined;
  readonly timezone: string | undefined;
  readonly priority: number;
  /** The last tick that a worker has handled, in Unix milliseconds. */
  readonly lastMs: number | undefined;
  /** The last tick that has added an item. */
  readonly addedMs: number | undefined;
  /** Whether the item before the last one was dead. */
  readonly followsDead: boolean;
  /** The revision at which the repeat was stored. */
  readonly revision: number;
  /** The first tick that no worker has handled. It passes while the queue has no worker. */
  readonly nextMs: number | undefined;
}

/** A node sends only whole values, so a listing does not read a larger one for its start. */
const smallBytesMax = 16 * 1024;

/**
 * The repeats by id, at most 128. The filter is the start of the id. Values are cut after `bytesMax`, and a large one has
 * only its size, unless `bytesMax` covers it.
 */
export async function loadRepeats(
  reader: Reader,
  named: Named,
  request: PageRequest,
  bytesMax: number,
): Promise<RowPage<RepeatRow>> {
  const keys = new RepeatKeys(named.prefix);
  const page = await readItemPage(reader, keys.rules, request);
  const rules = page.rows.map(({ key, value, modRevision }) => {
    const rule = parseRule(value);
    return { id: textOf(key).slice(keys.rules.length), rule, size: rule?.bytes ?? 0, modRevision };
  });
  const small = rules.filter(({ size }) => size <= smallBytesMax);
  const records = await readById(reader, keys.progress, rules);
  const values = await readById(reader, keys.values, small);
  const rows = await loadEach(rules, async ({ id, rule, size, modRevision }): Promise<RepeatRow> => {
    const record = records.get(id);
    const progress = record && parseRepeatProgress(record.value);
    let value: ValueStart | undefined = { bytes: noBytes, size, modRevision };
    if (size <= Math.max(smallBytesMax, bytesMax)) {
      const item = size <= smallBytesMax ? values.get(id) : await loadRepeatValue(reader, named, id);
      value = item && { bytes: item.value.subarray(0, bytesMax), size: item.value.length, modRevision };
    }
    // The tick is computed, since `progress.due` may be the time of a report.
    const times = {
      lastMs: progress?.last,
      addedMs: progress?.added,
      followsDead: progress?.added !== undefined && progress.afterDead === progress.added,
      revision: modRevision,
      nextMs: rule && progress && nextTickOf(rule, floorOf(progress))?.getTime(),
    };
    return { id, cron: rule?.cron, timezone: rule?.timezone, priority: Number(rule?.priority ?? 0), ...times, value };
  });
  return { rows, next: page.next };
}

/** Undefined if the repeat no longer exists. */
export async function loadRepeatValue(reader: Reader, { prefix }: Named, id: string): Promise<Item | undefined> {
  return (await readKeys(reader, [new RepeatKeys(prefix).values + id]))[0];
}

async function readById(reader: Reader, prefix: string, rows: readonly ItemRow[]) {
  const keys = rows.map(({ id }) => prefix + id);
  const items = keys.length === 0 ? [] : await readKeys(reader, keys);
  return new Map(rows.map(({ id }, at) => [id, items[at]]));
}
