/**
 * @module
 * The groups of one queue: items of which only a few may run at once. Every rule here is part of a cluster version.
 *
 * A group has `concurrency` places. An item with a place is due or running. The group's other due items wait behind
 * those, as in a line, so no take reads them. An item that is delayed is not in the group until a take finds it due.
 */

import {
  groupFolder,
  hadFreeAttempt,
  isDelayed,
  isSuspect,
  lineOfGroup,
  markedPosition,
  numberBehind,
  pointerFolder,
  positionBehind,
  ticketFolder,
  waitingFolder,
} from "../../base/queue-format.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { Steps } from "../rows/steps.ts";
import { isCount, itemRecordOf, type QueueKeys } from "./keys.ts";
import type { QueueDraft } from "./queue-drafts.ts";
import { hasPlace, isConcurrency, readTicket, type Ticket, writeTicket } from "./tickets.ts";
import type { WaitingItem, WaitingKeys } from "./waiting.ts";

/** The value of `group/<group>`. */
interface Counters {
  /** The item that got the last place. Empty once it has given it up. */
  id: string;
  concurrency: number;
  /** The items that have a place, and those of them that run. */
  places: number;
  running: number;
  /** The revision at which the group began. It keeps positions unique, which the compares of clients rely on. */
  readonly since: number;
  /** The numbers of the items behind are in this range, with gaps. None waits there if `first` is above `last`. */
  first: number;
  last: number;
}

interface Group extends Counters {
  readonly name: string;
  /** `last` before the command. A scan sees no item with a higher number. */
  readonly storedLast: number;
}

export interface PositionedItem extends WaitingItem {
  readonly position: string;
}

interface ItemBehind extends WaitingItem {
  readonly ticket: Ticket;
}

/**
 * The items that get a place after one event in a group. The start of each is a further event, so a raised limit is
 * soon reached.
 */
const advancesMax = 2;

/** The first cluster version in which a group gets back the place of an item that has lost its ticket or waiting key. */
export const groupRepairClusterVersion = 17;

export class Groups {
  readonly #keys: QueueKeys;
  readonly #waiting: WaitingKeys;
  /** The groups that the command has read, unless they are idle. */
  readonly #groups = new Map<string, Group>();

  constructor({ keys, waiting }: QueueDraft) {
    this.#keys = keys;
    this.#waiting = waiting;
  }

  /** For a new item. It sets the limit of a group that is not idle, and joins unless it is delayed. */
  *add(id: string, ticket: Ticket): Steps<void> {
    const { group: name, concurrency = 1 } = ticket;
    if (name === undefined) return;
    const position = this.#positionOf(id);
    const record = isDelayed(position) ? undefined : this.#keys.get(waitingFolder + position)?.value;
    const group = this.#open(name, concurrency);
    group.concurrency = concurrency;
    if (record === undefined) yield* this.#advance(group);
    else yield* this.#join(group, { id, record, position }, ticket);
    this.#save(group);
  }

  /** For a due item that a take has found. Returns whether it starts; otherwise it has gone behind. */
  *start(item: PositionedItem, ticket: Ticket): Steps<boolean> {
    const { group: name, concurrency = 1, place } = ticket;
    if (name === undefined) return true;
    const group = this.#open(name, concurrency);
    // An item has no place in an idle group, unless the group's key was deleted from outside.
    const joins = place === undefined || group.places === 0;
    const starts = joins ? yield* this.#join(group, item, ticket) : group.running < group.concurrency;
    if (starts) group.running = Math.min(group.running + 1, group.places);
    else if (!joins) this.#demote(group, item, ticket, place);
    yield* this.#advance(group);
    this.#save(group);
    return starts;
  }

  /** For an item whose waiting key, running key, value or ticket is deleted. */
  *leave(id: string, ticket: Ticket, wasRunning: boolean): Steps<void> {
    const { group: name, concurrency = 1, place } = ticket;
    if (name === undefined || place === undefined) return;
    const group = this.#open(name, concurrency);
    // The group may be idle when the item returns, and must not go back to an earlier limit.
    if (this.#keys.has(ticketFolder + id))
      writeTicket(this.#keys, id, { ...ticket, concurrency: group.concurrency, place: undefined });
    if (wasRunning) group.running = Math.max(0, group.running - 1);
    this.#freePlace(group, id);
    yield* this.#advance(group);
    this.#save(group);
  }

  /** Gives the item the group's next number. Returns whether it has a place, and so keeps its position. */
  *#join(group: Group, item: PositionedItem, ticket: Ticket): Steps<boolean> {
    // A deletion of a range, or through etcd's API, frees no place. The group must not wait for those items forever.
    if (group.places >= group.concurrency && group.id !== "" && this.#hasLostLastItem(group))
      Object.assign(group, { places: 0, running: 0 });
    yield* this.#advance(group);
    const isNext = group.first > group.last && group.places < group.concurrency;
    // A restore may have set the counter back.
    do group.last++;
    while (!isNext && this.#keys.has(keyBehind(group, group.last)));
    if (isNext) this.#place(group, item.id, ticket, group.last);
    else this.#putBehind(group, item, ticket, group.last);
    return isNext;
  }

  /** Whether the item that got the last place can no longer give it up. */
  #hasLostLastItem({ id, name, running }: Group): boolean {
    if (!hasPlace(this.#keys, id, name)) return true;
    if (this.#keys.clusterVersion < groupRepairClusterVersion) return false;
    return running === 0 && !this.#keys.has(waitingFolder + this.#positionOf(id));
  }

  #positionOf(id: string): string {
    const pointer = this.#keys.get(pointerFolder + id);
    return pointer === undefined ? id : keyName(pointer.value);
  }

  /** After the limit was lowered. The item keeps its number, and so its turn. */
  #demote(group: Group, item: PositionedItem, ticket: Ticket, place: number): void {
    this.#freePlace(group, item.id);
    const number = place > group.last || this.#keys.has(keyBehind(group, place)) ? ++group.last : place;
    group.first = Math.min(group.first, number);
    this.#putBehind(group, item, ticket, number);
  }

  /** Gives free places to the next items. */
  *#advance(group: Group): Steps<void> {
    for (let count = 0; count < advancesMax && group.places < group.concurrency; count++) {
      const next = yield* this.#nextOf(group);
      if (next === undefined) return;
      this.#keys.delete(keyBehind(group, group.first));
      this.#waiting.advance(next, this.#waiting.newPosition() + (next.ticket.marks ?? ""));
      this.#place(group, next.id, next.ticket, group.first);
    }
  }

  /** Moves `first` to the first item behind, and returns it. Scans only over the gap that removed items have left. */
  *#nextOf(group: Group): Steps<ItemBehind | undefined> {
    const itemAt = (number: number): ItemBehind | undefined => {
      const record = this.#keys.get(keyBehind(group, number));
      const fields = itemRecordOf(record);
      if (record === undefined || fields === undefined || !Number.isSafeInteger(fields["attempts"])) return undefined;
      const ticket = readTicket(this.#keys, fields.id);
      return ticket?.group === group.name ? { id: fields.id, record: record.value, ticket } : undefined;
    };
    const numberOf = (key: string): number | undefined => {
      const number = numberBehind(key);
      return number > group.first && itemAt(number) !== undefined ? number : undefined;
    };
    while (group.first <= group.last) {
      const item = itemAt(group.first);
      if (item !== undefined) return item;
      const end = Math.max(group.first, group.storedLast) + 1;
      const gap = [keyBehind(group, group.first + 1), keyBehind(group, end)] as const;
      group.first = (group.first + 1 < end ? yield* this.#keys.find(gap, numberOf) : undefined) ?? end;
    }
    return undefined;
  }

  #place(group: Group, id: string, ticket: Ticket, number: number): void {
    Object.assign(group, { id, places: group.places + 1, first: number + 1 });
    writeTicket(this.#keys, id, { ...ticket, place: number, marks: undefined });
  }

  #freePlace(group: Group, id: string): void {
    group.places = Math.max(0, group.places - 1);
    group.running = Math.min(group.running, group.places);
    if (group.id === id) group.id = "";
  }

  #putBehind(group: Group, item: PositionedItem, ticket: Ticket, number: number): void {
    const marks = markedPosition("", hadFreeAttempt(item.position), isSuspect(item.position)) || undefined;
    this.#keys.delete(waitingFolder + item.position);
    this.#waiting.put(item, positionBehind(lineOfGroup(group.name), group.since, number));
    if (marks !== ticket.marks || ticket.place !== undefined)
      writeTicket(this.#keys, item.id, { ...ticket, place: undefined, marks });
  }

  /** An idle group gets `concurrency`. */
  #open(name: string, concurrency: number): Group {
    let group = this.#groups.get(name);
    if (group === undefined) {
      const idle = { id: "", concurrency, places: 0, running: 0, since: this.#keys.revision, first: 1, last: 0 };
      const counters = this.#read(name) ?? idle;
      group = { ...counters, name, storedLast: counters.last };
      this.#groups.set(name, group);
    }
    return group;
  }

  #read(name: string): Counters | undefined {
    const fields = itemRecordOf(this.#keys.get(groupFolder + name));
    if (fields === undefined) return undefined;
    const { id, concurrency, places, running, since, first, last } = fields;
    if (!isConcurrency(concurrency) || !isCount(places) || !isCount(running)) return undefined;
    if (!isCount(since) || !isCount(first) || !isCount(last)) return undefined;
    return { id, concurrency, places, running, since, first, last };
  }

  /** Follows `#advance`, so a group without a place has no item behind. */
  #save({ name, id, concurrency, places, running, since, first, last }: Group): void {
    if (places > 0) {
      const counters: Counters = { id, concurrency, places, running, since, first, last };
      return this.#keys.update(groupFolder + name, bytesOfName(JSON.stringify(counters)));
    }
    this.#keys.delete(groupFolder + name);
    this.#groups.delete(name);
  }
}

function keyBehind({ name, since }: Group, number: number): string {
  return waitingFolder + positionBehind(lineOfGroup(name), since, number);
}
