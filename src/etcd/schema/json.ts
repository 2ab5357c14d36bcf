/**
 * @module
 * Protobuf's JSON mapping, as etcd's gateway has it. A request is converted to protobuf, so that both protocols share one
 * decoder with its defaults and limits.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { isObject } from "../../base/json/object.ts";
import { EtcdError } from "../errors.ts";
import { isBytesField, isDefault, type MessageLayout, type ProtobufField, type ProtobufFields } from "./layout.ts";
import { encodeMessage } from "./protobuf.ts";
import { containsLists, pieceBytes, valuesOf } from "./steps.ts";

/** 64-bit integers become text, bytes become base64, and defaults are omitted. */
export function messageToJson({ fields }: MessageLayout, message: unknown): ProtobufFields {
  const json: ProtobufFields = {};
  if (!isObject(message)) return json;
  for (const field of fields) {
    const value = message[field.name];
    if (isDefault(value)) continue;
    json[field.jsonName] = Array.isArray(value)
      ? value.map((item) => valueToJson(field, item))
      : valueToJson(field, value);
  }
  return json;
}

/** The text of `messageToJson`, in pieces. Yields after each. */
export function* messageToJsonInSteps(layout: MessageLayout, message: unknown): Generator<void, Buffer[]> {
  const pieces: Buffer[] = [];
  let text = "";
  for (const part of textOf(layout, message)) {
    text += part;
    if (text.length < pieceBytes) continue;
    pieces.push(Buffer.from(text));
    text = "";
    yield;
  }
  pieces.push(Buffer.from(text));
  return pieces;
}

function* textOf({ fields }: MessageLayout, message: unknown): Generator<string, void> {
  yield "{";
  let comma = "";
  for (const field of fields) {
    let before = `${comma}"${field.jsonName}":${field.isRepeated ? "[" : ""}`;
    for (const value of valuesOf(field, isObject(message) ? message[field.name] : undefined)) {
      if (containsLists(field)) {
        yield before;
        yield* textOf(field.message, value);
      } else yield before + JSON.stringify(valueToJson(field, value));
      before = ",";
      comma = ",";
    }
    if (field.isRepeated && before === ",") yield "]";
  }
  yield "}";
}

function valueToJson({ kind, message, enumNames }: ProtobufField, value: unknown): unknown {
  if (isBytesField(value)) return Buffer.from(value.buffer, value.byteOffset, value.length).toString("base64");
  if (kind === "message") return messageToJson(message, value);
  if (kind === "enum") return enumNames[Number(value)] ?? value;
  return kind === "int" || kind === "id" || kind === "uid" ? String(value) : value;
}

/** The caller has bounded the nesting of `text`. Unknown fields are ignored. Throws an EtcdError. */
export function jsonToProtobuf(layout: MessageLayout, text: string): Buffer {
  let json: unknown;
  try {
    json = JSON.parse(quoteLongIntegers(text));
  } catch (error) {
    throw invalid(`the body is not JSON: ${messageOf(error)}`);
  }
  return encodeMessage(layout, messageFromJson(layout, json, "the request"));
}

/** `JSON.parse` would round them. A reviver would visit every value, which blocks the thread for a second in 2 MB. */
function quoteLongIntegers(text: string): string {
  if (!/:\s*-?\d{16}/.test(text)) return text;
  let isInString = false;
  return text.replace(/\\.|"|(?<=:)\s*-?[1-9]\d{15,19}(?![\d.eE])/gs, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' || token.startsWith("\\") ? token : `"${token.trim()}"`;
  });
}

function messageFromJson({ fields }: MessageLayout, json: unknown, what: string): ProtobufFields {
  if (!isObject(json)) throw invalid(`${what} is not an object`);
  const message: ProtobufFields = {};
  for (const field of fields) {
    const value = json[field.jsonName] ?? (field.jsonName.includes("_") ? json[field.name] : undefined);
    if (value === undefined || value === null) continue;
    if (!field.isRepeated) message[field.name] = valueFromJson(field, value);
    else if (Array.isArray(value)) message[field.name] = value.map((item) => valueFromJson(field, item));
    else throw invalid(`${field.jsonName} is not a list`);
  }
  return message;
}

function valueFromJson(field: ProtobufField, value: unknown): unknown {
  const { kind, jsonName, enumNames } = field;
  switch (kind) {
    case "message":
      return messageFromJson(field.message, value, jsonName);
    case "bytes":
      return bytesFromJson(jsonName, value);
    case "string":
      if (typeof value === "string") return value;
      throw invalid(`${jsonName} is not a string`);
    case "bool":
      if (typeof value === "boolean") return value;
      throw invalid(`${jsonName} is not true or false`);
    case "enum":
      if (typeof value === "number" && (value | 0) === value) return value;
      if (typeof value === "string" && enumNames.includes(value)) return enumNames.indexOf(value);
      throw invalid(`${jsonName} is not one of ${enumNames.join(", ")}`);
    case "int":
    case "id":
    case "uid":
    case "uint32":
      return integerFromJson(field, value);
  }
}

/** Accepts both alphabets, with or without padding. `Buffer.from` alone would skip other characters. */
function bytesFromJson(name: string, value: unknown): Buffer {
  if (typeof value === "string") {
    const text = value.replace(/[\r\n]/g, "").replace(/==?$/, "");
    if (!/[^\w+/-]/.test(text) && text.length % 4 !== 1) return Buffer.from(text, "base64");
  }
  throw invalid(`${name} is not base64`);
}

function integerFromJson({ kind, jsonName }: ProtobufField, value: unknown): bigint {
  const text = typeof value === "number" && Number.isSafeInteger(value) ? String(value) : value;
  if (typeof text === "string" && /^-?\d{1,20}$/.test(text)) {
    const integer = BigInt(text);
    if (integer === (kind === "uid" ? BigInt.asUintN(64, integer) : BigInt.asIntN(64, integer))) return integer;
  }
  throw invalid(`${jsonName} is not an integer of 64 bits`);
}

function invalid(detail: string): EtcdError {
  return new EtcdError("invalidArgument", `balsa: ${detail}`);
}
