/**
 * @module
 * Encodes and decodes the messages of the table with protobufjs's reader and writer. No code is generated.
 */

import protobuf, { type Long, type Reader, type Writer } from "protobufjs/minimal.js";
import { messageOf } from "../../base/errors/caught.ts";
import { isObject } from "../../base/json/object.ts";
import { EtcdError, etcdError } from "../errors.ts";
import {
  delimitedType,
  isBytesField,
  isDefault,
  type MessageLayout,
  type ProtobufField,
  type ProtobufFields,
} from "./layout.ts";
import { containsLists, pieceBytes, valuesOf } from "./steps.ts";

/** Only transactions nest, two messages a level, and etcd's limit of 128 operations allows 128 levels. */
export const nestingMax = 260;
/** The list items of one request. An empty message takes two bytes on the wire, and about a hundred in memory. */
export const itemsMax = 65_536;

/** A larger buffer is not kept for the next message. */
const scratchBytesMax = 4 * 1024 * 1024;
const bits = new DataView(new ArrayBuffer(8));
let scratch: Writer | undefined;

/** Leaves `prefixBytes` zeroes before the message. */
export function encodeMessage(layout: MessageLayout, message: object, prefixBytes = 0): Buffer {
  const writer = scratch ?? protobuf.Writer.create();
  // An exception must not leave half a message for the next call.
  scratch = undefined;
  for (let at = 0; at < prefixBytes; at++) writer.bool(false);
  writeFields(writer, layout, message);
  const bytes = bytesOf(writer);
  if (bytes.length <= scratchBytesMax) scratch = writer.reset();
  return bytes;
}

/** Appends the message to `pieces`, and yields after each large piece. Returns the size of the message. */
export function* encodeMessageInSteps(
  layout: MessageLayout,
  message: unknown,
  pieces: Buffer[],
): Generator<void, number> {
  const writer = protobuf.Writer.create();
  let size = 0;
  let stepEnd = pieceBytes;
  const flush = (): void => {
    size += writer.pos;
    if (writer.pos > 0) pieces.push(bytesOf(writer));
    writer.reset();
  };
  function* write({ fields }: MessageLayout, values: unknown): Generator<void, void> {
    if (!isObject(values)) throw new TypeError("a message is not an object");
    for (const field of fields)
      for (const value of valuesOf(field, values[field.name])) {
        if (containsLists(field)) yield* writeNested(field, value);
        else writeValue(writer, field, value);
        if (size + writer.pos < stepEnd) continue;
        flush();
        stepEnd = size + pieceBytes;
        yield;
      }
  }
  /** The length precedes the message, so its piece is filled in afterwards. */
  function* writeNested(field: ProtobufField, value: unknown): Generator<void, void> {
    flush();
    const at = pieces.push(Buffer.alloc(0)) - 1;
    const start = size;
    yield* write(field.message, value);
    flush();
    const prefix = bytesOf(writer.uint32(field.tag).uint32(size - start));
    writer.reset();
    pieces[at] = prefix;
    size += prefix.length;
  }
  yield* write(layout, message);
  flush();
  return size;
}

function bytesOf(writer: Writer): Buffer {
  const bytes = writer.finish();
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes);
}

function writeFields(writer: Writer, { fields }: MessageLayout, message: unknown): void {
  if (!isObject(message)) throw new TypeError("a message is not an object");
  for (const field of fields) {
    const value = message[field.name];
    if (isDefault(value)) continue;
    if (field.isRepeated && Array.isArray(value)) for (const item of value) writeValue(writer, field, item);
    else writeValue(writer, field, value);
  }
}

function writeValue(writer: Writer, field: ProtobufField, value: unknown): void {
  writer.uint32(field.tag);
  if (typeof value === "number") {
    if (value >>> 0 === value) writer.uint32(value);
    else writer.int64(value);
  } else if (field.kind === "message") {
    writeFields(writer.fork(), field.message, value);
    writer.ldelim();
  } else if (isBytesField(value)) writer.bytes(value);
  else if (typeof value === "bigint") writer.uint64(longOf(value));
  else if (typeof value === "string") writer.string(value);
  else writer.bool(value === true);
}

function longOf(value: bigint): Long {
  bits.setBigUint64(0, value);
  return { high: bits.getInt32(0), low: bits.getInt32(4), unsigned: true };
}

/** Throws an EtcdError. Unknown fields are skipped. */
export function decodeMessage(layout: MessageLayout, bytes: Uint8Array): ProtobufFields {
  try {
    return new Decoder(bytes).readFields(layout, 0);
  } catch (error) {
    if (error instanceof EtcdError) throw error;
    throw new EtcdError("internal", `grpc: error unmarshalling request: ${messageOf(error)}`);
  }
}

class Decoder {
  readonly #reader: Reader;
  #items = 0;

  constructor(bytes: Uint8Array) {
    this.#reader = protobuf.Reader.create(bytes);
  }

  readFields({ byNumber, defaults }: MessageLayout, depth: number): ProtobufFields {
    if (depth > nestingMax) throw etcdError("tooManyOps");
    const reader = this.#reader;
    const message: ProtobufFields = { ...defaults };
    while (reader.pos < reader.len) {
      const tag = reader.tag();
      const field = byNumber[tag >>> 3];
      if (field === undefined) {
        if (tag >>> 3 === 0) throw new Error("a field has the number 0");
        reader.skipType(tag & 7, 0, tag >>> 3);
      } else if (field.isRepeated) {
        const before = message[field.name];
        const list: unknown[] = Array.isArray(before) && before.length > 0 ? before : [];
        message[field.name] = list;
        this.#readItems(list, field, tag, depth);
      } else {
        for (const name of field.excludes) message[name] = defaults[name];
        message[field.name] = this.#readValue(field, tag, depth);
      }
    }
    return message;
  }

  #readItems(list: unknown[], field: ProtobufField, tag: number, depth: number): void {
    const reader = this.#reader;
    const isPacked = field.kind === "enum" && (tag & 7) === delimitedType;
    if (!isPacked) return this.#add(list, this.#readValue(field, tag, depth));
    const outerEnd = this.#narrow();
    while (reader.pos < reader.len) this.#add(list, reader.int32());
    reader.len = outerEnd;
  }

  #add(list: unknown[], item: unknown): void {
    if (++this.#items > itemsMax) throw etcdError("tooManyOps");
    list.push(item);
  }

  #readValue(field: ProtobufField, tag: number, depth: number): unknown {
    if (tag !== field.tag) throw new Error(`the field ${field.jsonName} has the wire type ${tag & 7}`);
    const reader = this.#reader;
    switch (field.kind) {
      case "bytes":
        return reader.bytes();
      case "string":
        return reader.string();
      case "bool":
        return reader.bool();
      case "enum":
        return reader.int32();
      case "uint32":
        return reader.uint32();
      case "int": {
        const { high, low } = reader.int64();
        return Math.max(Number.MIN_SAFE_INTEGER, Math.min(high * 2 ** 32 + (low >>> 0), Number.MAX_SAFE_INTEGER));
      }
      case "id":
      case "uid": {
        const { high, low } = reader.int64();
        bits.setInt32(0, high);
        bits.setInt32(4, low);
        return field.kind === "id" ? bits.getBigInt64(0) : bits.getBigUint64(0);
      }
      case "message": {
        const outerEnd = this.#narrow();
        const message = this.readFields(field.message, depth + 1);
        reader.len = outerEnd;
        return message;
      }
    }
  }

  /** Reads a length, and limits the reader to it. Returns the previous limit. */
  #narrow(): number {
    const reader = this.#reader;
    const length = reader.size();
    const outerEnd = reader.len;
    if (reader.pos + length > outerEnd) throw new Error("a field is longer than its message");
    reader.len = reader.pos + length;
    return outerEnd;
  }
}
