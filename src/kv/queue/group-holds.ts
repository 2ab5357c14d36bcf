/**
 * @module
 * When a group may give a place, and when it may start an item. Every rule here is part of a cluster version.
 *
 * A group is *held* while none of its items may start, whatever its concurrency. Each reason for that lasts until a
 * time. A held group parks its next item until the last of those times: the item gets a place, and a delayed position,
 * so idle workers return by themselves. If a reason ends early, the group moves that item.
 */

import type { Group } from "./group-store.ts";

/** The cluster time for which the group is held; 0 if it is not. */
export function heldMsOf({ rate, pauseMs }: Group): number {
  const windowMs = rate?.isFull === true ? rate.remainingMs : 0;
  return Math.max(windowMs, pauseMs);
}

export function isHeld(group: Group): boolean {
  return heldMsOf(group) > 0;
}

/** Whether its items may have been parked, or sent behind again. Their positions alone do not keep them in order then. */
export function guardsOrder({ rate, wasHeld }: Group): boolean {
  return rate !== undefined || wasHeld;
}

/** Each item that waits with a place will use one of the window's starts. */
export function hasFreePlace(group: Group): boolean {
  const { concurrency, places, running, rate } = group;
  if (places >= concurrency || isHeld(group)) return false;
  return rate === undefined || Math.max(0, places - running) < rate.allowed;
}

/** Whether these cancelled attempts, which may still run, use all the places in which no item runs. */
export function isFilledBy(stopping: number, { concurrency, running }: Group): boolean {
  return running < concurrency && running + stopping >= concurrency;
}

/** While an item waits with a place, the take that finds it advances the group. */
export function mayPark(group: Group): boolean {
  return isHeld(group) && !group.isParked && group.places < group.concurrency && group.places <= group.running;
}

/** For an item with a place. It does not overtake one that a hold or a lowered rate has sent behind. */
export function mayStart(group: Group, place: number): boolean {
  if (group.running >= group.concurrency || isHeld(group)) return false;
  return !guardsOrder(group) || place < group.first;
}
