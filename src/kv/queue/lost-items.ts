/**
 * @module
 * How a line or a group notices an item whose waiting or running key was deleted unseen: in a range, or through etcd's
 * API. Every rule here is part of cluster version 18.
 *
 * No key lists a group's places, or says where an item runs. But if a queue has no running item, none of its lines and
 * groups has one, and likewise for due items. The heads show that without a read, as of the start of the command.
 */

import {
  behindPrefix,
  endOfFolder,
  isDelayed,
  pointerFolder,
  runningFolder,
  waitingFolder,
} from "../../base/queue-format.ts";
import { keyName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import type { NameRange } from "./heads.ts";
import { parseItemRecord, type QueueKeys } from "./keys.ts";

const lostItemsClusterVersion = 18;
/** Beyond this many delayed items, a queue is taken to have a due one. */
const delayedKeysMax = 1024;

const runningRange: NameRange = [runningFolder, endOfFolder(runningFolder)];
/** The waiting keys before those behind fronts. Every front is here, and every item that waits with a place. */
export const frontRange: NameRange = [waitingFolder, waitingFolder + behindPrefix];

/**
 * Whether the items that a line's or group's record counts must all have their keys. An import stores the record before
 * those keys, and its `since` is then a revision from outside the life of the record's key.
 */
export function isCheckable(keys: QueueKeys, record: KeyRecord | undefined, since: number): boolean {
  if (keys.clusterVersion < lostItemsClusterVersion || record === undefined) return false;
  return record.createRevision <= since && since <= record.modRevision;
}

export function* hasRunningItems(keys: QueueKeys): Steps<boolean> {
  const head = keys.headOf(runningRange);
  yield* keys.load(head, 1);
  return head.names.length > 0;
}

export function* mayHaveDueItems(keys: QueueKeys): Steps<boolean> {
  const head = keys.headOf(frontRange);
  for (let at = 0; at < delayedKeysMax; at++) {
    if (at === head.names.length) yield* keys.load(head, at + 1);
    const name = head.names[at];
    if (name === undefined) return false;
    if (!isDelayed(name)) return true;
  }
  return true;
}

export function positionOf(keys: QueueKeys, id: string): string {
  const pointer = keys.get(pointerFolder + id);
  return pointer === undefined ? id : keyName(pointer.value);
}

export function isWaiting(keys: QueueKeys, id: string): boolean {
  return keys.has(waitingFolder + positionOf(keys, id));
}

/** Whether the item neither waits nor runs. It may read every running key, so it is not for a path that clients take. */
export function* isLost(keys: QueueKeys, id: string): Steps<boolean> {
  if (isWaiting(keys, id)) return false;
  return !(yield* keys.find(runningRange, (name) => parseItemRecord(keys.get(name))?.id === id || undefined));
}
