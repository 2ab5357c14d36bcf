/**
 * @module
 * The table of messages, resolved once into the form that the codecs walk.
 */

import { enums, type MessageName, messages, oneofs } from "./table.ts";

type Scalar = "int" | "id" | "uid" | "uint32" | "bool" | "string" | "bytes";
export type ProtobufFields = Record<string, unknown>;

export interface ProtobufField {
  readonly name: string;
  readonly jsonName: string;
  readonly number: number;
  /** The number with the wire type. */
  readonly tag: number;
  readonly kind: Scalar | "enum" | "message";
  readonly isRepeated: boolean;
  /** Empty unless the kind is `message`. */
  readonly message: MessageLayout;
  /** Empty unless the kind is `enum`. An enum's numbers are the indexes of its names. */
  readonly enumNames: readonly string[];
  /** The other fields of its oneof. */
  readonly excludes: readonly string[];
}

export interface MessageLayout {
  readonly fields: ProtobufField[];
  readonly byNumber: (ProtobufField | undefined)[];
  /** The message without any field. */
  defaults: Readonly<ProtobufFields>;
}

export const varintType = 0;
export const delimitedType = 2;

const scalarDefaults: Readonly<Record<Scalar, unknown>> = {
  int: 0,
  id: 0n,
  uid: 0n,
  uint32: 0,
  bool: false,
  string: "",
  bytes: Buffer.alloc(0),
};
const emptyList: readonly never[] = Object.freeze([]);
const enumNames = new Map(Object.entries(enums).map(([name, values]) => [name, Object.keys(values)]));
const layouts = new Map<MessageName, MessageLayout>();

type Row = readonly [number: number, type: string, jsonName?: string];

export function messageLayoutOf(name: MessageName): MessageLayout {
  const known = layouts.get(name);
  if (known !== undefined) return known;
  const layout: MessageLayout = { fields: [], byNumber: [], defaults: {} };
  // Registered first, because a transaction contains transactions.
  layouts.set(name, layout);
  const rows: Readonly<Record<string, Row>> = messages[name];
  for (const [fieldName, row] of Object.entries(rows)) {
    const field = fieldOf(fieldName, row, oneofs[name] ?? []);
    layout.fields.push(field);
    layout.byNumber[field.number] = field;
  }
  layout.defaults = Object.fromEntries(layout.fields.map((field) => [field.name, defaultOf(field)]));
  return layout;
}

function fieldOf(name: string, [number, declared, jsonName]: Row, oneof: readonly string[]): ProtobufField {
  const type = declared.replace("[]", "");
  const kind = isScalar(type) ? type : isMessage(type) ? "message" : "enum";
  const isDelimited = kind === "message" || kind === "bytes" || kind === "string";
  return {
    name,
    jsonName: jsonName ?? name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    number,
    tag: (number << 3) | (isDelimited ? delimitedType : varintType),
    kind,
    isRepeated: type !== declared,
    message: messageLayoutOf(isMessage(type) ? type : "Empty"),
    enumNames: enumNames.get(type) ?? emptyList,
    excludes: oneof.includes(name) ? oneof.filter((other) => other !== name) : emptyList,
  };
}

function defaultOf({ kind, isRepeated }: ProtobufField): unknown {
  if (isRepeated) return emptyList;
  if (kind === "message") return undefined;
  return kind === "enum" ? 0 : scalarDefaults[kind];
}

/** Neither protobuf nor the JSON mapping writes a field that has its default. */
export function isDefault(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return !value;
  return (isBytesField(value) || Array.isArray(value)) && value.length === 0;
}

/** A message holds no other kind of view. */
export function isBytesField(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value);
}

function isScalar(type: string): type is Scalar {
  return Object.hasOwn(scalarDefaults, type);
}

function isMessage(type: string): type is MessageName {
  return Object.hasOwn(messages, type);
}
