/**
 * @module
 * Reads the entries that Balsa, etcd and Consul export, whether they come as lines, as documents or in an array.
 */

import { isObject } from "../../base/json/object.ts";
import {
  decodeBase64,
  ImportError,
  type ImportedItem,
  knownFields,
  parseImportedItem,
  requireKey,
  scalarBytes,
} from "./import-line.ts";

export type Warn = (message: string) => void;
export type Store = "Balsa" | "etcd" | "Consul";

const etcdFields = ["key", "value", "create_revision", "mod_revision", "version", "lease"];
const consulFields = ["key", "flags", "value", "namespace", "partition"];
const encodings = { Balsa: "text", etcd: "base64 keys and values", Consul: "base64 values" };
const keysOnly =
  'no key has a value, as with etcdctl --keys-only. Run etcdctl without it; if all values are empty, add "value": "" to the first entry';

/** All three have `key` and `value`, so only the other fields show whether those are base64. */
export function storeOf(entry: unknown): Store {
  if (!isObject(entry)) return "Balsa";
  if ("create_revision" in entry || "mod_revision" in entry) return "etcd";
  return "flags" in entry ? "Consul" : "Balsa";
}

/** Reads the entries of one export, whose numbers are strings. Its methods throw an ImportError. */
export class EntryReader {
  readonly #given: Store | undefined;
  #first: Store | undefined;
  /** etcdctl omits an empty value, like one that was not requested. So entries wait here until one has a value. */
  readonly #held: ImportedItem[] = [];
  #hasValue = false;
  #consulScope: string | undefined;
  #flagged = 0;

  /** Without `store`, the fields of every entry have to show the same one. */
  constructor(store?: Store) {
    this.#given = store;
  }

  /** Returns the items that may be stored now. */
  read(entry: unknown): readonly ImportedItem[] {
    const store = this.#given ?? storeOf(entry);
    this.#first ??= store;
    if (store !== this.#first && isObject(entry)) {
      throw new ImportError(
        `it has the fields of ${store} (${encodings[store]}), and the first entry has those of ${this.#first} (${encodings[this.#first]}): import them separately`,
      );
    }
    if (store === "etcd") return this.#readEtcd(entry);
    return [store === "Consul" ? this.#readConsul(entry) : parseImportedItem(entry)];
  }

  /** Call it after the last entry. */
  end(warn: Warn): void {
    if (this.#held.length > 0) throw new ImportError(keysOnly);
    if (this.#flagged > 0) warn(`keys whose Consul flags are dropped, since Balsa has none: ${this.#flagged}`);
  }

  #readEtcd(entry: unknown): readonly ImportedItem[] {
    const fields = knownFields(entry, etcdFields);
    const { key, value = "", lease = "0" } = fields;
    this.#held.push({
      key: requireKey(decodeBase64(key, "the key")),
      value: decodeBase64(value, "the value"),
      hadLease: lease !== "0" && lease !== null,
    });
    this.#hasValue ||= "value" in fields;
    return this.#hasValue ? this.#held.splice(0) : [];
  }

  #readConsul(entry: unknown): ImportedItem {
    const fields = knownFields(entry, consulFields);
    const { key = "", value, flags = "0", namespace = "default", partition = "default" } = fields;
    if (value === undefined) throw new ImportError("it has no value");
    const scope = JSON.stringify([partition, namespace]);
    this.#consulScope ??= scope;
    if (scope !== this.#consulScope)
      throw new ImportError("the keys are of several Consul namespaces, and could collide: export one at a time");
    if (flags !== "0") this.#flagged += 1;
    return {
      key: requireKey(scalarBytes(key, "the key")),
      value: decodeBase64(value ?? "", "the value"),
      hadLease: false,
    };
  }
}
