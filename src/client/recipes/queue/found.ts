/**
 * @module
 * An item as a client has read or taken it, and the compares that hold while it stays so.
 */

import { textOf } from "../../../base/bytes.ts";
import type { Item } from "../../api/item.ts";
import type { Compare } from "../../api/transaction.ts";
import { exists, type FilledSlot, type ItemPlan, type QueueLayout, type Waiting, writtenAt } from "./layout.ts";

/** `item` is the key with the value. */
export type Found = { readonly item: Item } & (
  | { readonly state: "waiting"; readonly key: string; readonly waiting: Waiting }
  | { readonly state: "dead" | "done"; readonly record: Item }
  | { readonly state: "running"; readonly slot: FilledSlot; readonly pending: PendingValue | undefined }
  | { readonly state: "orphan"; readonly slot: FilledSlot }
  /** Its other keys were deleted from outside. */
  | { readonly state: "stray" }
);

export type Settled = Exclude<Found, { state: "orphan" }>;

/** A value that `replace` gave an item while the item was running. */
export interface PendingValue {
  readonly plan: ItemPlan;
  readonly value: Uint8Array;
}

/** What decides the state that users see. */
export interface View {
  readonly found: Found | undefined;
  readonly pending: PendingValue | undefined;
  readonly batchId?: string | undefined;
}

export interface Reading extends View {
  readonly revision: number;
  /** The `modRevision` of the pending value's key below `plan/`; 0 without that key. */
  readonly plannedAt: number;
}

/** Holds until the attempt is ended, even if its worker is gone. */
export function isInSlot({ key, modRevision }: FilledSlot): Compare {
  return writtenAt(key, modRevision);
}

/** Like `isInSlot`, but also fails once the worker's lease has ended. It is `job.held`. */
export function isHeld(layout: QueueLayout, { key, modRevision }: FilledSlot): Compare {
  return { key: layout.heldOf(key), target: "createRevision", op: "=", operand: modRevision };
}

export function hasCancelMarker(layout: QueueLayout, { key, modRevision }: FilledSlot): Compare {
  return { key: layout.cancelledOf(key), target: "modRevision", op: ">", operand: modRevision };
}

/** The compares that hold while an item stays as it was found. */
export function comparesAsFound(layout: QueueLayout, id: string, found: Found | undefined): Compare[] {
  if (found === undefined) return [writtenAt(layout.items + id, 0)];
  const item = writtenAt(layout.items + id, found.state === "done" ? 0 : found.item.modRevision);
  switch (found.state) {
    case "waiting":
      return [item, exists(found.key)];
    case "running":
    case "orphan":
      return [item, isInSlot(found.slot)];
    case "dead":
    case "done":
      return [item, writtenAt(textOf(found.record.key), found.record.modRevision)];
    case "stray":
      return [item];
  }
}

/** Like `comparesAsFound`, and its pending value is unchanged too. */
export function comparesAsRead(layout: QueueLayout, id: string, { found, plannedAt }: Reading): Compare[] {
  return [...comparesAsFound(layout, id, found), writtenAt(layout.plans + id, plannedAt)];
}
