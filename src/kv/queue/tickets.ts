/**
 * @module
 * An item's ticket names its group and its batch, since cluster version 16. It is found by the item's id, so it holds
 * through every step that a client of any release takes.
 */

import { groupConcurrencyMax, itemFolder, ticketFolder } from "../../base/queue-format.ts";
import { bytesOfName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import { isCount, parseFlatRecord, type QueueKeys } from "./keys.ts";

/** A group's limits, as a ticket has them, and the put of `limits/<group>`. */
export interface GroupLimits {
  readonly concurrency?: number | undefined;
  /** `parseRateFields` checks them. Since cluster version 18. */
  readonly rateMax?: unknown;
  readonly ratePerMs?: unknown;
  /** True removes the group's rate. Since cluster version 19. */
  readonly noRate?: unknown;
}

/** The value of `ticket/<id>`. Its limits are those that the item was added with, or had at its last place. */
export interface ItemTicket extends GroupLimits {
  /** Comes with `concurrency`. */
  readonly group?: string | undefined;
  /** The item's number in its group, while it has a place. */
  readonly place?: number | undefined;
  /** The marks of the position that the item had before it went behind. */
  readonly marks?: string | undefined;
  readonly batch?: string | undefined;
  /** Tells the batch from a later one of the same id. It is dropped once the item has counted. */
  readonly token?: string | undefined;
}

/** An id of up to 256 bytes, in base64url. */
export const ticketNamePattern: RegExp = /^[\w-]{1,342}$/;

/** Undefined for a value that no queue wrote. */
export function parseTicket(record: Pick<KeyRecord, "value"> | undefined): ItemTicket | undefined {
  const fields = parseFlatRecord(record);
  if (fields === undefined) return undefined;
  const { group, concurrency, place, marks, batch, token } = fields;
  const isValid =
    (group === undefined || (matches(group, ticketNamePattern) && isConcurrency(concurrency))) &&
    (place === undefined || isCount(place)) &&
    (marks === undefined || matches(marks, /^(-postponed)?(-suspect)?$/)) &&
    (batch === undefined || matches(batch, ticketNamePattern)) &&
    (token === undefined || typeof token === "string");
  return isValid ? fields : undefined;
}

/** Undefined for a value that no queue wrote. */
export function parseLimits(record: Pick<KeyRecord, "value"> | undefined): GroupLimits | undefined {
  const fields = parseFlatRecord(record);
  return isConcurrency(fields?.["concurrency"]) ? fields : undefined;
}

export function readTicket(keys: QueueKeys, id: string): ItemTicket | undefined {
  return keys.parsed(ticketFolder + id, parseTicket);
}

export function writeTicket(keys: QueueKeys, id: string, ticket: ItemTicket): void {
  keys.update(ticketFolder + id, bytesOfName(JSON.stringify(ticket)));
}

/** Whether the item exists, and has a place in this group. */
export function hasPlace(keys: QueueKeys, id: string, group: string): boolean {
  const ticket = readTicket(keys, id);
  return ticket?.group === group && ticket.place !== undefined && keys.has(itemFolder + id);
}

export function isConcurrency(value: unknown): value is number {
  return isCount(value) && value >= 1 && value <= groupConcurrencyMax;
}

function matches(value: unknown, pattern: RegExp): boolean {
  return typeof value === "string" && pattern.test(value);
}
