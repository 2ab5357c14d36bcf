/**
 * @module
 * Splits the input of `balsa import` into lines, and parses exported items.
 */

import { bytesOf } from "../../base/bytes.ts";
import { isObject } from "../../base/json/object.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import { timeHint } from "../../base/json/time.ts";
import { type Decoder, decoderFor, decodeText, invalidUtf16 } from "../../base/text/decode.ts";
import { parseInstantMs } from "../args/time.ts";
import type { LoadedKey } from "./key-loader.ts";

/** The input is invalid. */
export class ImportError extends Error {}

export interface ImportedItem extends LoadedKey {
  /** Whether the key had a lease in the source cluster. */
  readonly hadLease: boolean;
}

/** The limit for one line, and for a format that is read into memory. It exceeds the largest value's size as JSON. */
export const importBytesMax: number = 64 * 1024 * 1024;
const lineEnd = 10;

export function tooLarge(what: string): ImportError {
  return new ImportError(
    `${what} is larger than ${importBytesMax / 2 ** 20} MiB: split it, or convert it to one line of JSON per key, with jq -c '.kvs[]' for etcd or jq -c '.[]' for an array`,
  );
}

/** Converts UTF-16, which PowerShell writes for redirected output, to UTF-8. `textOfLine` checks other input. */
async function* inUtf8(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let decoder: Decoder | null | undefined;
  // A pipe may deliver the two bytes that show the encoding one by one.
  let head: Uint8Array = new Uint8Array();
  for await (let chunk of chunks) {
    if (decoder === undefined) {
      head = Buffer.concat([head, chunk]);
      if (head.byteLength < 2) continue;
      decoder = decoderFor(head);
      if (decoder.encoding === "utf-8") decoder = null;
      chunk = head;
    }
    yield decoder === null ? chunk : decodeWide(decoder, chunk);
  }
  if (decoder !== null) yield decoder === undefined ? head : decodeWide(decoder);
}

/** Without a chunk, it checks the end of the input. */
function decodeWide(decoder: Decoder, chunk?: Uint8Array): Uint8Array {
  try {
    return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }));
  } catch {
    throw new ImportError(invalidUtf16);
  }
}

/** Yields lines without their line feeds. The last line may be unterminated. Throws an ImportError. */
export async function* linesIn(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void, void> {
  let partial: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of inUtf8(chunks)) {
    let rest = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    for (let end = rest.indexOf(lineEnd); end >= 0; end = rest.indexOf(lineEnd)) {
      yield Buffer.concat([...partial, rest.subarray(0, end)]);
      rest = rest.subarray(end + 1);
      partial = [];
      bytes = 0;
    }
    partial.push(rest);
    bytes += rest.byteLength;
    if (bytes > importBytesMax) throw tooLarge("a line");
  }
  if (bytes > 0) yield Buffer.concat(partial);
}

/** Drops a byte order mark, since concatenated files have one each. An error starts with `place`. */
export function textOfLine(line: Buffer, place = ""): string {
  const decoded = decodeText(line);
  if (decoded.kind === "fault") throw new ImportError(place + decoded.why.replace(/^line 1, /, ""));
  if (!decoded.isUtf8) throw new ImportError(`${place}UTF-16 follows UTF-8; save the text as UTF-8`);
  return decoded.text;
}

/** Metadata fields in the output of `balsa export` and `GET /keys`. */
const ignored = ["createRevision", "modRevision", "version", "lease"];
export const itemFields: readonly string[] = ["key", "keyBase64", "value", "valueBase64", "expires", ...ignored];

export type LineFields = Readonly<Record<string, unknown>>;

/** The numbers that an import reads become strings. Undefined for an empty line. Throws an ImportError. */
export function entryOfLine(line: Buffer): unknown {
  const text = textOfLine(line);
  if (text.trim() === "") return undefined;
  const parsed = parseJsonText(text);
  if (parsed.kind === "fault") throw new ImportError(`not JSON, ${parsed.why.replace(/^line 1, /, "")}`);
  const { value } = parsed;
  const hasNumber =
    isObject(value) && ["key", "value", "lease", "flags"].some((name) => typeof value[name] === "number");
  return hasNumber ? parseNumbersAsText(text) : value;
}

/** Parses valid JSON, and keeps `1.10` and 64-bit integers as they were written. Throws an ImportError. */
export function parseNumbersAsText(json: string): unknown {
  try {
    return JSON.parse(json, (_, value: unknown, context?: { source?: string }) =>
      typeof value === "number" ? context?.source : value,
    );
  } catch {
    // With a reviver, `JSON.parse` is recursive.
    throw new ImportError("objects and arrays are nested too deeply");
  }
}

/** Reads an object as `balsa export` prints it. Throws an ImportError. */
export function parseImportedItem(value: unknown): ImportedItem {
  const fields = knownFields(value, itemFields);
  const { lease, expires } = fields;
  const key = requireKey(bytesIn(fields, "key"));
  const item = { key, value: bytesIn(fields, "value"), hadLease: lease !== undefined && lease !== null };
  if (expires === undefined || expires === null) return item;
  const ms = typeof expires === "string" ? parseInstantMs(expires) : undefined;
  if (ms === undefined) throw new ImportError(`expires takes ${timeHint}`);
  return { ...item, expires: new Date(ms) };
}

export function knownFields(value: unknown, known: readonly string[]): LineFields {
  if (!isObject(value)) throw new ImportError('not a JSON object, as {"key":"a","value":"1"}');
  const unknown = Object.keys(value).find((name) => !known.includes(name));
  if (unknown !== undefined) throw new ImportError(`the field ${JSON.stringify(unknown)} is unknown here`);
  return value;
}

export function requireKey(key: Uint8Array): Uint8Array {
  if (key.byteLength === 0) throw new ImportError("the key is empty");
  return key;
}

function bytesIn(fields: LineFields, name: "key" | "value"): Uint8Array {
  const text = fields[name];
  const base64 = fields[`${name}Base64`];
  if (text !== undefined && base64 !== undefined) throw new ImportError(`${name} and ${name}Base64 exclude each other`);
  if (base64 !== undefined) return decodeBase64(base64, `${name}Base64`);
  if (text === undefined) throw new ImportError(`it has no ${name}, which is a text, or ${name}Base64`);
  return scalarBytes(text, `the ${name}`);
}

/** Numbers arrive as strings, from `parseNumbersAsText`. */
export function scalarBytes(value: unknown, name: string): Uint8Array {
  if (typeof value === "string" && /\p{Surrogate}/u.test(value))
    throw new ImportError(`${name} has half of a surrogate pair, which UTF-8 cannot store`);
  if (typeof value === "string" || typeof value === "boolean") return bytesOf(String(value));
  if (value === null)
    throw new ImportError(`${name} is null, which could mean empty or absent: write "", or remove it`);
  throw new ImportError(
    `${name} is nested, which could mean one JSON value or several keys: write it as a string, or flatten it`,
  );
}

export function isBase64(text: unknown): text is string {
  // Decoding skips invalid characters.
  return typeof text === "string" && Buffer.from(text, "base64").toString("base64") === text;
}

export function decodeBase64(text: unknown, name: string): Uint8Array {
  if (!isBase64(text)) throw new ImportError(`${name} is not base64`);
  return Buffer.from(text, "base64");
}
