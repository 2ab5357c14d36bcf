/**
 * @module
 * The messages between Socket.IO servers as JSON. What JSON cannot hold travels beside a message, with the path to its
 * place, so no payload can be mistaken for a placeholder.
 */

import { Buffer } from "node:buffer";
import { isAnyArrayBuffer, isDate } from "node:util/types";
import { type AdapterMessage, types } from "./message.ts";

type Path = readonly (string | number)[];

interface Extras {
  readonly binaries: [path: Path, base64: string][];
  /** The values that a parser such as MessagePack tells from their JSON. */
  readonly typed?: [path: Path, type: string, text?: string][] | undefined;
}

export interface MessageEnvelope extends Extras {
  readonly message: AdapterMessage;
}

/** With the default parser, the types would change nothing, and only bring a message closer to its limit. */
export function encodeAdapterMessage(message: AdapterMessage, hasCustomParser: boolean): string {
  // Only the arguments of clients pass through the app's parser.
  const isParsed = message.type === types.broadcast || message.type === types.clientAck;
  const extras: Extras = { binaries: [], typed: isParsed && hasCustomParser ? [] : undefined };
  // Not `encodeJson`, which is slower, and would give remote clients another Set or Map than local ones get.
  return JSON.stringify({ message: extract(message, [], extras), ...extras });
}

/** About the bytes that a value adds to a message. */
export function estimateEncodedBytes(value: object): number {
  const extras: Extras = { binaries: [] };
  return Buffer.byteLength(JSON.stringify([extract(value, [], extras), extras.binaries]));
}

/** Puts the extras back into the envelope's message. Binary data becomes Buffers. */
export function decodeAdapterMessage({ message, binaries, typed = [] }: MessageEnvelope): AdapterMessage {
  for (const [path, base64] of binaries) replaceAt(message, path, () => Buffer.from(base64, "base64"));
  for (const [path, type, text] of typed) replaceAt(message, path, (found) => restore(found, type, text));
  return message;
}

function replaceAt(message: AdapterMessage, path: Path, replace: (found: unknown) => unknown): void {
  let holder: object = message;
  for (const name of path.slice(0, -1)) {
    if (!Object.hasOwn(holder, name)) throw new Error("a message has a value for a field that it lacks");
    holder = Reflect.get(holder, name) as object;
  }
  const name = path.at(-1) ?? "";
  const value = replace(Reflect.get(holder, name));
  Object.defineProperty(holder, name, { value, enumerable: true, writable: true, configurable: true });
}

const views: readonly { readonly name: string; new (buffer: ArrayBuffer): ArrayBufferView }[] = [
  DataView,
  Int8Array,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
];

function restore(found: unknown, type: string, text: string | undefined): unknown {
  if (type === "undefined") return undefined;
  if (type === "number") return Number(text);
  if (type === "Date") {
    const date = new Date(Number(text));
    // The original had a `toJSON` of its own.
    return date.toJSON() === found ? date : Object.assign(date, { toJSON: () => found });
  }
  const View = views.find(({ name }) => name === type);
  return View === undefined ? found : new View(Uint8Array.from(found as Buffer).buffer);
}

/** Replaces binary data with null, and copies only the objects that change. Calls `toJSON`, as Socket.IO does. */
function extract(given: unknown, path: (string | number)[], extras: Extras): unknown {
  const value = hasToJson(given) && !ArrayBuffer.isView(given) ? given.toJSON(String(path.at(-1))) : given;
  if (isDate(given)) {
    extras.typed?.push([[...path], "Date", String(given.getTime())]);
    return value;
  }
  if (value === undefined) extras.typed?.push([[...path], "undefined"]);
  if (typeof value === "number" && !Number.isFinite(value)) extras.typed?.push([[...path], "number", String(value)]);
  if (typeof value !== "object" || value === null) return value;
  if (ArrayBuffer.isView(value) || isAnyArrayBuffer(value)) return extractBinary(value, [...path], extras);
  let copy: object | undefined;
  for (const name of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const field: unknown = Reflect.get(value, name);
    if (typeof field === "string" || Number.isFinite(field)) continue;
    path.push(name);
    const replaced = extract(field, path, extras);
    path.pop();
    if (Object.is(replaced, field)) continue;
    copy ??= Array.isArray(value) ? value.slice() : { ...value };
    Reflect.set(copy, name, replaced);
  }
  return copy ?? value;
}

function extractBinary(value: ArrayBufferView | ArrayBufferLike, path: Path, { binaries, typed }: Extras): null {
  const bytes = ArrayBuffer.isView(value)
    ? Buffer.from(value.buffer, value.byteOffset, value.byteLength)
    : Buffer.from(value);
  binaries.push([path, bytes.toString("base64")]);
  const View = views.find((each) => value instanceof each);
  if (View !== undefined) typed?.push([path, View.name]);
  return null;
}

function hasToJson(value: unknown): value is { toJSON(key: string): unknown } {
  return typeof (value as { toJSON?: unknown } | null | undefined)?.toJSON === "function";
}
