/**
 * @module
 * What both codecs need to encode a large message in steps.
 */

import { isDefault, type MessageLayout, type ProtobufField } from "./layout.ts";

/** One step encodes about this much. */
export const pieceBytes: number = 128 * 1024;

const cached = new Map<MessageLayout, boolean>();

/** Whether the field's messages contain a list, at any depth. Any other value is encoded in one step. */
export function containsLists({ message }: ProtobufField): boolean {
  let contains = cached.get(message);
  if (contains === undefined) {
    // Only a list lets a message contain itself, so the recursion ends.
    contains = message.fields.some((field) => field.isRepeated) || message.fields.some(containsLists);
    cached.set(message, contains);
  }
  return contains;
}

/** The values to encode for a field: none, one, or the items of its list. */
export function valuesOf({ isRepeated }: ProtobufField, value: unknown): Iterable<unknown> {
  if (isDefault(value)) return [];
  return isRepeated && isIterable(value) ? value : [value];
}

function isIterable(value: unknown): value is Iterable<unknown> {
  return typeof value === "object" && value !== null && Symbol.iterator in value;
}
