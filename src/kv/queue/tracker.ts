/**
 * @module
 * Passes the events of one queue's items to their groups and batches, and keeps their tickets. Every rule here is part
 * of a cluster version.
 */

import {
  batchFolder,
  countsKeyOf,
  endOfFolder,
  groupControlClusterVersion,
  limitsFolder,
  pausedKey,
  pauseFolder,
  queuesPrefix,
  ticketFolder,
} from "../../base/queue-format.ts";
import { keyName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import { Batches, type ItemOutcome, parseBatchCounts, queueNameBytesMax } from "./batches.ts";
import { parseRateFields } from "./group-rate.ts";
import { Groups, type PositionedItem } from "./groups.ts";
import type { NameRange } from "./heads.ts";
import type { QueueKeys } from "./keys.ts";
import { Pauses, parsePauseMs } from "./pauses.ts";
import type { QueueDrafts } from "./queue-drafts.ts";
import type { StoppingAttempts } from "./stopping.ts";
import { queuePrefixLengthOf } from "./take.ts";
import { type GroupLimits, parseLimits, parseTicket, readTicket, ticketNamePattern, writeTicket } from "./tickets.ts";

const ticketRange: NameRange = [ticketFolder, endOfFolder(ticketFolder)];
/** With a longer prefix, a group's keys could exceed the limit on keys. */
const prefixBytesMax = queuesPrefix.length + queueNameBytesMax + 1;

/** Whether a put of this key and value may have `track`: a new ticket, a batch's record, a pause, or a group's limits. */
export function isTrackable(key: Uint8Array, value: Uint8Array): boolean {
  const prefixBytes = queuePrefixLengthOf(key);
  if (prefixBytes === undefined) return false;
  const name = keyName(key).slice(prefixBytes);
  if (name === pausedKey) return parsePauseMs({ value }) !== undefined;
  if (prefixBytes > prefixBytesMax) return false;
  if (name.startsWith(ticketFolder)) {
    const ticket = parseTicket({ value });
    return ticket?.place === undefined && hasValidRate(ticket);
  }
  if (groupBelow(pauseFolder, name) !== undefined) return parsePauseMs({ value }) !== undefined;
  if (groupBelow(limitsFolder, name) !== undefined) return hasValidRate(parseLimits({ value }));
  return batchOfKey(name) !== undefined && parseBatchCounts({ value }) !== undefined;
}

function hasValidRate(limits: GroupLimits | undefined): boolean {
  if (limits === undefined) return false;
  return (limits.rateMax ?? limits.ratePerMs) === undefined || parseRateFields(limits) !== undefined;
}

/** Whether the queue had tickets before the command. The result is cached, so other queues read no key for an item. */
export function* hasTickets(keys: QueueKeys): Steps<boolean> {
  if (keys.prefix.length > prefixBytesMax) return false;
  const head = keys.headOf(ticketRange);
  yield* keys.load(head, 1);
  return head.names.length > 0;
}

export class Tracker {
  readonly #keys: QueueKeys;
  readonly #pauses: Pauses;
  readonly #groups: Groups;
  readonly #batches: Batches;

  constructor(queues: QueueDrafts, prefix: string) {
    this.#keys = queues.of(prefix).keys;
    this.#pauses = new Pauses(queues.of(prefix));
    this.#groups = new Groups(queues.of(prefix), this.#pauses);
    this.#batches = new Batches(queues, prefix);
  }

  /** For the key of a put with `track`. */
  *track(name: string): Steps<void> {
    const batch = batchOfKey(name);
    if (batch !== undefined) return this.#batches.open(batch);
    if (name.startsWith(ticketFolder)) {
      const id = name.slice(ticketFolder.length);
      const ticket = readTicket(this.#keys, id);
      if (ticket !== undefined) yield* this.#groups.add(id, ticket);
    } else if (this.#keys.clusterVersion >= groupControlClusterVersion) yield* this.#control(name);
  }

  *#control(name: string): Steps<void> {
    const updated = groupBelow(limitsFolder, name);
    if (updated !== undefined) {
      const limits = parseLimits(this.#keys.get(name));
      this.#keys.delete(name);
      if (limits !== undefined) yield* this.#groups.update(updated, limits);
    } else if (name === pausedKey || name.startsWith(pauseFolder)) {
      this.#pauses.begin(name);
      yield* this.onPauseChanged(name);
    }
  }

  /** For the key of a pause that is put or deleted. A queue's own pause needs nothing, since workers watch its key. */
  *onPauseChanged(name: string): Steps<void> {
    const group = groupBelow(pauseFolder, name);
    if (group !== undefined) yield* this.#groups.onHoldChanged(group);
  }

  /** Returns whether a take may start this due item. Otherwise the item now waits for a place. */
  *start(item: PositionedItem, stopping?: StoppingAttempts): Steps<boolean> {
    const ticket = readTicket(this.#keys, item.id);
    return ticket === undefined || (yield* this.#groups.start(item, ticket, stopping?.inGroup(ticket.group)));
  }

  /** Whether this due item has a place that a cancelled attempt of its group still uses. */
  *waitsFor(stopping: StoppingAttempts, id: string): Steps<boolean> {
    const ticket = readTicket(this.#keys, id);
    return ticket !== undefined && (yield* this.#groups.waitsForStopping(ticket, stopping.inGroup(ticket.group)));
  }

  /** For an item whose waiting or running key is deleted. */
  *vacate(id: string, wasRunning: boolean): Steps<void> {
    const ticket = readTicket(this.#keys, id);
    if (ticket !== undefined) yield* this.#groups.leave(id, ticket, wasRunning);
  }

  /** For an item whose ticket is deleted. `stored` is that key's value before the command. */
  *dropTicket(id: string, stored: Pick<KeyRecord, "value"> | undefined): Steps<void> {
    const ticket = parseTicket(stored);
    if (ticket !== undefined) yield* this.#groups.leave(id, ticket, false);
  }

  /** For an item that is dead, or whose value is deleted. A dead item keeps its group for a `retry`. */
  *end(id: string, outcome: ItemOutcome): Steps<void> {
    const ticket = readTicket(this.#keys, id);
    if (ticket === undefined) return;
    this.#batches.count(ticket, outcome);
    if (outcome !== "dead") {
      yield* outcome === "done" ? this.#groups.leave(id, ticket, true) : this.#groups.remove(id, ticket);
      this.#keys.delete(ticketFolder + id);
    } else if (ticket.token !== undefined) writeTicket(this.#keys, id, { ...ticket, token: undefined });
  }
}

/** Undefined unless `name` is a group's key in this folder. */
function groupBelow(folder: string, name: string): string | undefined {
  const group = name.slice(folder.length);
  return name.startsWith(folder) && ticketNamePattern.test(group) ? group : undefined;
}

/** Undefined unless `name` is the key of a batch's record. */
function batchOfKey(name: string): string | undefined {
  if (!name.startsWith(batchFolder)) return undefined;
  const batch = name.slice(batchFolder.length, name.lastIndexOf("/"));
  return ticketNamePattern.test(batch) && name === countsKeyOf(batch) ? batch : undefined;
}
