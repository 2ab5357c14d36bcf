/**
 * @module
 * The groups of one queue: items of which only a few may run at once. Every rule here is part of a cluster version.
 *
 * A group has `concurrency` places. An item with a place is due or running. The group's other due items wait behind
 * those, as in a line, so no take reads them. An item that is delayed is not in the group until a take finds it due.
 *
 * A group with a rate gives only as many places as its window has starts left. A full window or a pause holds the group,
 * which then parks its next item (`group-holds.ts`).
 *
 * Each add, start or end gives up to two items a free place, which bounds the work of a command.
 *
 * The state machine finds an item's group in its ticket, because a take may drop the field `own`, and `retry` keeps it.
 *
 * A node runs the `DELETE` of an item's key as a transaction, which frees the item's place. A deletion of a range, or
 * through etcd's API, frees none. So an add resets the count of a full group if the item that got the last place has
 * lost its value or ticket, or its waiting key while no item of the group runs. It also takes back the places of any
 * other lost items that it can notice (`lost-items.ts`).
 */

import {
  groupFolder,
  hadFreeAttempt,
  isDelayed,
  isSuspect,
  lineOfGroup,
  markedPosition,
  numberBehind,
  positionBehind,
  ticketFolder,
  waitingFolder,
} from "../../base/queue-format.ts";
import type { Steps } from "../rows/steps.ts";
import { guardsOrder, hasFreePlace, heldMsOf, isFilledBy, isHeld, mayPark, mayStart } from "./group-holds.ts";
import { GroupRate } from "./group-rate.ts";
import { type Group, GroupStore } from "./group-store.ts";
import { parseItemRecord, type QueueKeys } from "./keys.ts";
import { hasRunningItems, isCheckable, isLost, isWaiting, mayHaveDueItems, positionOf } from "./lost-items.ts";
import type { Pauses } from "./pauses.ts";
import type { QueueDraft } from "./queue-drafts.ts";
import { type GroupLimits, hasPlace, type ItemTicket, readTicket, writeTicket } from "./tickets.ts";
import type { WaitingItem, WaitingKeys } from "./waiting.ts";

export interface PositionedItem extends WaitingItem {
  readonly position: string;
}

interface ItemBehind extends WaitingItem {
  readonly ticket: ItemTicket;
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
  readonly #store: GroupStore;

  constructor(queue: QueueDraft, pauses: Pauses) {
    this.#keys = queue.keys;
    this.#waiting = queue.waiting;
    this.#store = new GroupStore(queue, pauses);
  }

  /** For a new item. It sets the limits of a group that is not idle, and joins unless it is delayed. */
  *add(id: string, ticket: ItemTicket): Steps<void> {
    const { group: name } = ticket;
    if (name === undefined) return;
    const position = positionOf(this.#keys, id);
    const record = isDelayed(position) ? undefined : this.#keys.get(waitingFolder + position)?.value;
    const group = yield* this.#store.open(name, ticket);
    yield* this.#reclaimPlaces(group);
    this.#setLimits(group, ticket);
    if (record !== undefined) yield* this.#join(group, { id, record, position }, ticket);
    // An item that has just gone behind may have to be parked, or get a later position.
    if (record === undefined || guardsOrder(group)) yield* this.#advance(group);
    this.#store.save(group);
  }

  /** Sets the limits of a group that is not idle, as an add does. */
  *update(name: string, limits: GroupLimits): Steps<void> {
    const group = yield* this.#store.find(name);
    if (group === undefined) return;
    this.#setLimits(group, limits);
    yield* this.#advance(group);
    this.#store.save(group);
  }

  /** For a group whose hold may now end at another time. */
  *onHoldChanged(name: string): Steps<void> {
    const group = yield* this.#store.find(name);
    if (group === undefined) return;
    if (group.isParked) this.#moveParked(group);
    yield* this.#advance(group);
    this.#store.save(group);
  }

  /** For a due item that a take has found. Returns whether it starts; otherwise it has gone behind. */
  *start(item: PositionedItem, ticket: ItemTicket, stopping = 0): Steps<boolean> {
    const { group: name, place } = ticket;
    if (name === undefined) return true;
    const group = yield* this.#store.open(name, ticket);
    // An item has no place in an idle group, unless the group's key was deleted from outside.
    const joins = place === undefined || group.places === 0;
    const starts = joins ? yield* this.#join(group, item, ticket, stopping) : mayStart(group, place);
    if (starts) countStart(group, item.id);
    else if (!joins) this.#demote(group, item, ticket, place);
    yield* this.#advance(group);
    this.#store.save(group);
    return starts;
  }

  /** Whether only the group's `stopping` attempts, which were cancelled, keep this item from using its place. */
  *waitsForStopping({ group: name, place }: ItemTicket, stopping: number): Steps<boolean> {
    if (stopping === 0 || name === undefined || place === undefined) return false;
    const group = yield* this.#store.find(name);
    return group !== undefined && group.places > 0 && isFilledBy(stopping, group);
  }

  /** For an item whose waiting key, running key, value or ticket is deleted. */
  *leave(id: string, ticket: ItemTicket, wasRunning: boolean): Steps<void> {
    const { group: name, place } = ticket;
    if (name === undefined || place === undefined) return;
    const group = yield* this.#store.open(name, ticket);
    // `retry` makes a parked item due, as it does any delayed one. That item keeps its place, and so its turn.
    const keepsPlace = group.isParked && group.id === id && this.#moveParked(group);
    if (!keepsPlace) {
      // The group may be idle when the item returns, and must not go back to an earlier limit.
      const limits = this.#store.limitsOf(group);
      if (this.#keys.has(ticketFolder + id)) writeTicket(this.#keys, id, { ...ticket, ...limits, place: undefined });
      if (wasRunning) group.running = Math.max(0, group.running - 1);
      this.#freePlace(group, id);
    }
    yield* this.#advance(group);
    this.#store.save(group);
  }

  /** For an item whose value is deleted before it is done. */
  *remove(id: string, ticket: ItemTicket): Steps<void> {
    if (ticket.group === undefined || ticket.place === undefined) return;
    const group = yield* this.#store.open(ticket.group, ticket);
    const mayReclaim = isCheckable(this.#keys, this.#keys.get(groupFolder + group.name), group.since);
    if (!mayReclaim || group.id === id || !(yield* isLost(this.#keys, id))) return yield* this.leave(id, ticket, false);
    // The group may have taken this place back already, and would exceed its limit if that counted twice.
    yield* this.#reclaimPlaces(group);
    yield* this.#advance(group);
    this.#store.save(group);
  }

  /** Limits without a rate leave the group's, unless they have `noRate`. */
  #setLimits(group: Group, limits: GroupLimits): void {
    const formerHeldMs = heldMsOf(group);
    const given = GroupRate.of(this.#keys, limits);
    group.concurrency = limits.concurrency ?? 1;
    if (given !== undefined) {
      group.rate ??= given;
      group.rate.setLimit(given.limit);
      group.noRate = false;
    } else if (this.#store.removesRate(limits)) {
      group.wasHeld ||= group.rate !== undefined;
      group.rate = undefined;
      group.noRate = true;
    }
    // If the hold has ended, `#advance` moves the item.
    if (group.isParked && isHeld(group) && heldMsOf(group) < formerHeldMs) this.#moveParked(group);
  }

  /** Gives the item the group's next number. Returns whether it has a place, and so keeps its position. */
  *#join(group: Group, item: PositionedItem, ticket: ItemTicket, stopping = 0): Steps<boolean> {
    // A deletion of a range, or through etcd's API, frees no place. The group must not wait for those items forever.
    if (!hasFreePlace(group) && group.id !== "" && this.#hasLostLastItem(group))
      Object.assign(group, { places: 0, running: 0, isParked: false });
    yield* this.#advance(group);
    // An item that has to wait with its place needs a due position, which it gets from behind.
    const isFree = hasFreePlace(group) && !isFilledBy(stopping, group);
    const isNext = group.first > group.last && isFree && !this.#wouldOvertake(group, item);
    // A restore may have set the counter back.
    do group.last++;
    while (!isNext && this.#keys.has(keyBehind(group, group.last)));
    if (isNext) this.#place(group, item.id, ticket, group.last);
    else this.#putBehind(group, item, ticket, group.last);
    return isNext;
  }

  /** The item that got the last place may have got a later position with it, as one that was parked does. */
  #wouldOvertake(group: Group, item: PositionedItem): boolean {
    if (!guardsOrder(group) || group.id === "") return false;
    const position = positionOf(this.#keys, group.id);
    return item.position < position && this.#keys.has(waitingFolder + position);
  }

  /** Whether the item that got the last place can no longer give it up. */
  #hasLostLastItem({ id, name, running }: Group): boolean {
    if (!hasPlace(this.#keys, id, name)) return true;
    if (this.#keys.clusterVersion < groupRepairClusterVersion) return false;
    return running === 0 && !isWaiting(this.#keys, id);
  }

  /** Compares the stored counts with the queue's keys, so the command must not have changed the group yet. */
  *#reclaimPlaces(group: Group): Steps<void> {
    const keys = this.#keys;
    const record = keys.get(groupFolder + group.name);
    if (record?.modRevision === keys.revision || !isCheckable(keys, record, group.since)) return;
    const running = group.running > 0 && (yield* hasRunningItems(keys)) ? group.running : 0;
    const places = running + Number(group.isParked);
    // A due item may count as running, after the value or ticket of a running one was deleted.
    if (places >= group.places || (yield* mayHaveDueItems(keys))) return;
    group.places = places;
    group.running = running;
    if (!group.isParked && !isWaiting(keys, group.id)) group.id = "";
  }

  /** After a limit was lowered, or for a parked item that is found too early. The item keeps its number, and so its turn. */
  #demote(group: Group, item: PositionedItem, ticket: ItemTicket, place: number): void {
    this.#freePlace(group, item.id);
    const number = place > group.last || this.#keys.has(keyBehind(group, place)) ? ++group.last : place;
    group.first = Math.min(group.first, number);
    if (guardsOrder(group)) group.demoted.push(number);
    this.#putBehind(group, item, ticket, number);
  }

  /** Gives free places to the next items, or parks the next one. */
  *#advance(group: Group): Steps<void> {
    if (group.isParked && !isHeld(group)) this.#moveParked(group);
    for (let count = 0; count < advancesMax && (hasFreePlace(group) || mayPark(group)); count++) {
      const next = yield* this.#nextOf(group);
      if (next === undefined) return;
      this.#keys.delete(keyBehind(group, group.first));
      this.#putInFront(group, next, next.ticket.marks ?? "");
      this.#place(group, next.id, next.ticket, group.first);
    }
  }

  /** The item is due at once, unless the group is held. */
  #putInFront(group: Group, item: WaitingItem, marks: string): void {
    group.isParked = isHeld(group);
    if (group.isParked) this.#waiting.park(item, marks, heldMsOf(group));
    else this.#waiting.advance(item, this.#waiting.newPosition() + marks);
  }

  /** Gives the parked item the position that the group's hold now calls for. Returns false if it no longer waits. */
  #moveParked(group: Group): boolean {
    const { id, name } = group;
    const position = positionOf(this.#keys, id);
    const record = this.#keys.get(waitingFolder + position)?.value;
    if (record === undefined || !hasPlace(this.#keys, id, name)) return false;
    this.#keys.delete(waitingFolder + position);
    this.#putInFront(group, { id, record }, marksOf(position));
    return true;
  }

  /** Moves `first` to the first item behind, and returns it. Scans only over the gap that removed items have left. */
  *#nextOf(group: Group): Steps<ItemBehind | undefined> {
    const itemAt = (number: number): ItemBehind | undefined => {
      const record = this.#keys.get(keyBehind(group, number));
      const fields = parseItemRecord(record);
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
      const unseen = group.demoted.filter((number) => number > group.first);
      const end = Math.min(Math.max(group.first, group.storedLast) + 1, ...unseen);
      const gap = [keyBehind(group, group.first + 1), keyBehind(group, end)] as const;
      group.first = (group.first + 1 < end ? yield* this.#keys.find(gap, numberOf) : undefined) ?? end;
    }
    return undefined;
  }

  #place(group: Group, id: string, ticket: ItemTicket, number: number): void {
    group.id = id;
    group.places++;
    group.first = number + 1;
    writeTicket(this.#keys, id, { ...ticket, place: number, marks: undefined });
  }

  #freePlace(group: Group, id: string): void {
    group.places = Math.max(0, group.places - 1);
    group.running = Math.min(group.running, group.places);
    if (group.id === id) Object.assign(group, { id: "", isParked: false });
  }

  #putBehind(group: Group, item: PositionedItem, ticket: ItemTicket, number: number): void {
    const marks = marksOf(item.position) || undefined;
    this.#keys.delete(waitingFolder + item.position);
    this.#waiting.put(item, positionBehind(lineOfGroup(group.name), group.since, number));
    if (marks !== ticket.marks || ticket.place !== undefined)
      writeTicket(this.#keys, item.id, { ...ticket, place: undefined, marks });
  }
}

function countStart(group: Group, id: string): void {
  group.running = Math.min(group.running + 1, group.places);
  group.rate?.countStart();
  if (group.id === id) group.isParked = false;
}

function marksOf(position: string): string {
  return markedPosition("", hadFreeAttempt(position), isSuspect(position));
}

function keyBehind({ name, since }: Group, number: number): string {
  return waitingFolder + positionBehind(lineOfGroup(name), since, number);
}
