/**
 * @module
 * The JSON formats that `balsa import` reads into memory: etcd's, Consul's, indented exports, and an object of names
 * and values.
 */

import { bytesOf } from "../../base/bytes.ts";
import { isObject } from "../../base/json/object.ts";
import { parseJsonText } from "../../base/json/parse.ts";
import { inspectNames } from "../../base/json/repeated-name.ts";
import { documentsIn } from "../../base/json/scan.ts";
import { formatPosition } from "../../base/text/position.ts";
import { EntryReader, type Store, storeOf, type Warn } from "./import-entry.ts";
import {
  ImportError,
  type ImportedItem,
  isBase64,
  itemFields,
  knownFields,
  type LineFields,
  parseImportedItem,
  parseNumbersAsText,
  requireKey,
  scalarBytes,
} from "./import-line.ts";

const etcdResponseFields = ["header", "kvs", "more", "count"];

/** The text may hold several documents, as `jq .` prints them. Throws an ImportError. */
export function itemsOfJson(text: string, warn: Warn): readonly ImportedItem[] {
  const documents = Array.from(documentsIn(text), (document) => parse(text, document));
  const [first] = documents;
  if (documents.some((document) => isObject(document) && "key" in document && storeOf(document) !== "Balsa"))
    return itemsOfEntries(documents, warn);
  if (documents.length > 1)
    return eachEntry(documents, "document", (document) => itemsOfDocument(document, warn)).flat();
  if (!isObject(first) || isEtcdResponse(first) || isItem(first)) return itemsOfDocument(first, warn);
  return Object.entries(first).map(([name, value]) => ({
    key: requireKey(bytesOf(name)),
    value: scalarBytes(value, `the value of ${JSON.stringify(name)}`),
    hadLease: false,
  }));
}

/** Numbers become strings. */
function parse(fullText: string, { text, at }: { readonly text: string; readonly at: number }): unknown {
  const parsed = parseJsonText(text, text.length);
  if (parsed.kind === "fault")
    throw new ImportError(`not JSON, ${formatPosition(fullText, at + parsed.at)}: ${parsed.reason}`);
  const names = inspectNames(text);
  if (names.kind === "repeated")
    throw new ImportError(
      `${formatPosition(fullText, at + names.at)}: ${JSON.stringify(names.name)} is set twice in one object`,
    );
  return parseNumbersAsText(text);
}

function isEtcdResponse(fields: LineFields): boolean {
  return Array.isArray(fields["kvs"]) || (isObject(fields["header"]) && "revision" in fields["header"]);
}

function isItem(fields: LineFields): boolean {
  const names = Object.keys(fields);
  if (names.includes("key") || names.includes("keyBase64")) return true;
  return names.some((name) => name.startsWith("value")) && names.every((name) => itemFields.includes(name));
}

function itemsOfDocument(document: unknown, warn: Warn): readonly ImportedItem[] {
  if (isObject(document) && isEtcdResponse(document)) return itemsOfEtcd(document, warn);
  if (!Array.isArray(document)) return [parseImportedItem(document)];
  if (document.some((entry) => storeOf(entry) === "etcd")) return itemsOfEntries(document, warn);
  if (document.some((entry) => storeOf(entry) === "Consul")) return itemsOfEntries(document, warn, "Consul");
  const items = eachEntry(document, "entry", parseImportedItem);
  // `consul kv import` takes entries without flags, too.
  const mayBeConsul = document.every(
    (entry: LineFields) => Object.keys(entry).length === 2 && "key" in entry && isBase64(entry["value"]),
  );
  if (mayBeConsul && items.some(({ value }) => value.byteLength > 0)) {
    throw new ImportError(
      `the values could be text, or base64 as Consul writes it. For base64, add "flags": 0 to each entry; for text, pass the file through jq -c '.[]'`,
    );
  }
  return items;
}

function itemsOfEtcd(response: LineFields, warn: Warn): readonly ImportedItem[] {
  const { kvs = [], more, count = "0" } = knownFields(response, etcdResponseFields);
  if (!Array.isArray(kvs)) throw new ImportError("kvs is not an array");
  if (kvs.length === 0 && count !== "0")
    throw new ImportError("it has a count and no keys: run etcdctl without --count-only");
  const items = itemsOfEntries(kvs, warn, "etcd");
  if (more === true)
    warn(`etcd returned only ${kvs.length} of ${String(count)} keys: run etcdctl without --limit for all`);
  return items;
}

function itemsOfEntries(entries: readonly unknown[], warn: Warn, store?: Store): readonly ImportedItem[] {
  const reader = new EntryReader(store);
  const items = eachEntry(entries, "entry", (entry) => reader.read(entry)).flat();
  reader.end(warn);
  return items;
}

/** Maps the entries, and adds an entry's number to its error. */
function eachEntry<Result>(entries: readonly unknown[], noun: string, read: (entry: unknown) => Result): Result[] {
  return entries.map((entry, index) => {
    try {
      return read(entry);
    } catch (cause) {
      throw cause instanceof ImportError ? new ImportError(`${noun} ${index + 1}: ${cause.message}`) : cause;
    }
  });
}
