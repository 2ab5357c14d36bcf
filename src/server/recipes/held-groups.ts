/**
 * @module
 * Counts the items that a pause or a full window of their group holds back. It remembers the held groups, so that a
 * later reading counts only the backlog of a group that was not held before.
 */

import { textOf } from "../../base/bytes.ts";
import { endOfFolder, isParked, lineBehind, lineOfGroup, pauseFolder, startOfLine } from "../../base/queue-format.ts";
import { parseWaiting, type QueueLayout } from "../../client/recipes/queue/layout.ts";
import type { KeyRecord } from "../../kv/rows/record.ts";
import type { PacedReader } from "./paced-reader.ts";

/** Groups are named by their `lineOfGroup`. */
export interface HeldGroups {
  /** The group of each parked item, by its waiting key. */
  readonly parked: ReadonlyMap<string, string>;
  /** The number of items behind in each held group. */
  readonly backlogs: ReadonlyMap<string, number>;
  /** The parked items and the backlogs, by what holds their group. A pause goes before a full window. */
  readonly items: Readonly<Record<"pause" | "rate", number>>;
  readonly pausedGroups: number;
  /** The groups whose pause has no end. */
  readonly endlessPauses: number;
}

/** What has changed in one queue since its last reading. */
export class HoldChanges {
  readonly #layout: QueueLayout;
  /** A new key has no group yet. */
  readonly parked: Map<string, string | undefined>;
  readonly backlogs: Map<string, number>;

  constructor(layout: QueueLayout, { parked, backlogs }: HeldGroups) {
    this.#layout = layout;
    this.parked = new Map(parked);
    this.backlogs = new Map(backlogs);
  }

  /** For a key that `isHeldBack`. `growth` is that of a `ChangeVisitor`. */
  add(key: string, growth: number): void {
    const { waiting, behind } = this.#layout;
    if (key.startsWith(behind)) {
      const line = lineBehind(key.slice(waiting.length)) ?? "";
      const count = this.backlogs.get(line);
      if (count !== undefined) this.backlogs.set(line, count + growth);
    } else if (growth < 0) this.parked.delete(key);
    else this.parked.set(key, undefined);
  }
}

export async function readHeldGroups(
  reader: PacedReader,
  layout: QueueLayout,
  changes: HoldChanges | undefined,
): Promise<HeldGroups> {
  const parked = new Map<string, string>();
  for (const [key, known] of changes?.parked ?? (await findParked(reader, layout)))
    parked.set(key, known ?? lineOfItem(await reader.get(key)));
  const folder = layout.prefix + pauseFolder;
  const paused = new Set<string>();
  let endlessPauses = 0;
  for await (const pause of reader.heads(folder)) {
    paused.add(lineOfGroup(textOf(pause.key).slice(folder.length)));
    if (isEndlessPause(pause)) endlessPauses += 1;
  }
  const backlogs = new Map<string, number>();
  const items = { pause: 0, rate: 0 };
  for (const line of parked.values()) items[paused.has(line) ? "pause" : "rate"] += 1;
  for (const line of paused.union(new Set(parked.values()))) {
    const count = changes?.backlogs.get(line) ?? (await reader.count(layout.waiting + startOfLine(line)));
    backlogs.set(line, count);
    items[paused.has(line) ? "pause" : "rate"] += count;
  }
  return { parked, backlogs, items, pausedGroups: paused.size, endlessPauses };
}

/** A timed pause has a time to live, or an expiry after an import. */
export function isEndlessPause(record: Omit<KeyRecord, "value"> | undefined): boolean {
  return record?.leaseId === 0 && record.expiresAt === undefined;
}

/** Only a queue with groups has such keys among the other waiting ones. */
async function findParked(reader: PacedReader, layout: QueueLayout): Promise<Map<string, string>> {
  const parked = new Map<string, string>();
  if ((await reader.firstKey(layout.groups, endOfFolder(layout.groups))) === undefined) return parked;
  for await (const { key, value } of reader.recordsBetween(layout.waiting, layout.behind))
    if (isParked(textOf(key))) parked.set(textOf(key), lineOfItem(value));
  return parked;
}

function lineOfItem(value: Uint8Array | undefined): string {
  return lineOfGroup((value && parseWaiting(value)?.own?.group) ?? "");
}
