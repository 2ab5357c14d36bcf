/**
 * @module
 * Typed access to the fields of JSON objects and queries. Each field's type is checked, and unknown fields are
 * rejected.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parsePlainDurationMs } from "../../base/json/duration.ts";
import { isObject } from "../../base/json/object.ts";
import { parseTimeMs, timeHint } from "../../base/json/time.ts";
import { leaseTtlMsMax, leaseTtlMsMin } from "../../kv/limits.ts";

const loneSurrogate = /\p{Surrogate}/u;
const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

export class Fields {
  readonly #values: ReadonlyMap<string, unknown>;
  /** The object's name in error messages. */
  readonly what: string;

  private constructor(values: ReadonlyMap<string, unknown>, what: string) {
    this.#values = values;
    this.what = what;
  }

  /** Throws BAD_REQUEST for anything but an object with fields among `allowed`. */
  static of(value: unknown, what: string, allowed: readonly string[]): Fields {
    if (!isObject(value)) throw invalidRequest(`${what} is not an object`);
    const values = new Map<string, unknown>();
    for (const name of Object.keys(value)) {
      if (!allowed.includes(name))
        throw invalidRequest(
          `${what} has the field ${quoteName(name)}, which is unknown there; it takes ${allowed.join(", ")}`,
        );
      values.set(name, (value as Record<string, unknown>)[name]);
    }
    return new Fields(values, what);
  }

  /** Wraps query parameters whose names are already validated. */
  static ofQuery(parameters: ReadonlyMap<string, string>): Fields {
    return new Fields(parameters, "the query");
  }

  /** An object that has not passed through JSON, as for an add to a queue, may have undefined fields. */
  has(name: string): boolean {
    return this.#values.get(name) !== undefined;
  }

  get(name: string): unknown {
    return this.#values.get(name);
  }

  /** Returns the name of the only field. Throws unless there is exactly one, and it is among `names`. */
  only<Name extends string>(names: readonly Name[]): Name {
    const name = names.find((each) => this.has(each));
    if (name !== undefined && this.#values.size === 1) return name;
    throw invalidRequest(`${this.what} takes exactly one of ${names.join(", ")}`);
  }

  text(name: string): string | undefined {
    const value = this.#values.get(name);
    if (value === undefined) return undefined;
    if (typeof value === "string") return value;
    throw invalidRequest(`${name} of ${this.what} is not a string`);
  }

  oneOf<Choice extends string>(name: string, choices: readonly Choice[]): Choice | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const choice = choices.find((one) => one === text);
    if (choice === undefined) throw invalidRequest(`${name} of ${this.what} takes ${choices.join(", ")}`);
    return choice;
  }

  /** A non-negative safe integer. */
  wholeNumber(name: string): number | undefined {
    const value = this.#values.get(name);
    if (value === undefined) return undefined;
    if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
    throw invalidRequest(`${name} of ${this.what} is not a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`);
  }

  flag(name: string, fallback = false): boolean {
    const value = this.#values.get(name) ?? fallback;
    if (typeof value === "boolean") return value;
    throw invalidRequest(`${name} of ${this.what} takes true or false`);
  }

  requiredNumber(name: string): number {
    const value = this.wholeNumber(name);
    if (value === undefined) throw invalidRequest(`${this.what} has no ${name}`);
    return value;
  }

  list(name: string): readonly unknown[] {
    const value = this.#values.get(name);
    if (value === undefined) return [];
    if (Array.isArray(value)) return value;
    throw invalidRequest(`${name} of ${this.what} is not a list`);
  }

  /** Bytes, as text under `name` or as base64 under `nameBase64`; undefined when neither is there. */
  bytes(name: string): Uint8Array | undefined {
    const text = this.text(name);
    const encoded = this.text(`${name}Base64`);
    if (text !== undefined && encoded !== undefined)
      throw invalidRequest(`${this.what} has both ${name} and ${name}Base64: use only one`);
    if (encoded === undefined) return text === undefined ? undefined : encodeText(text, `${name} of ${this.what}`);
    if (!base64.test(encoded)) throw invalidRequest(`${name}Base64 of ${this.what} is not base64`);
    return Buffer.from(encoded, "base64");
  }

  /** Like `bytes`, for a required key. */
  key(name: string, keyBytesMax: number): Uint8Array {
    const key = this.bytes(name);
    if (key === undefined) throw invalidRequest(`${this.what} has neither ${name} nor ${name}Base64`);
    if (key.length === 0) throw invalidRequest(`${name} of ${this.what} is empty`);
    return checkedKey(key, keyBytesMax);
  }

  /** Like `bytes`, for a required value. Throws VALUE_TOO_LARGE. */
  value(name: string, valueBytesMax: number): Uint8Array {
    const value = this.bytes(name);
    if (value === undefined) throw invalidRequest(`${this.what} has neither ${name} nor ${name}Base64`);
    if (value.length <= valueBytesMax) return value;
    throw new BalsaError("VALUE_TOO_LARGE", `${name} of ${this.what} is larger than ${valueBytesMax} bytes`);
  }

  /** A lease's time to live, in milliseconds. */
  ttl(name: string): number | undefined {
    if (typeof this.get(name) === "number")
      throw invalidRequest(
        `${name} of ${this.what} is a number, and takes a string with a unit, such as "10s" or "5m"`,
      );
    const text = this.text(name);
    if (text === undefined) return undefined;
    const ttlMs = parsePlainDurationMs(text);
    if (ttlMs !== undefined && ttlMs >= leaseTtlMsMin && ttlMs <= leaseTtlMsMax) return ttlMs;
    throw invalidRequest(`${name} of ${this.what} takes a duration from 1s to 365d, such as 30s or 5m`);
  }

  /** A key's expiry, in milliseconds since 1970. An earlier time counts as 1970. Excludes `ttl` and `lease`. */
  expiresAt(): number | undefined {
    const text = this.text("expires");
    if (text === undefined) return undefined;
    const other = ["ttl", "lease"].find((name) => this.has(name));
    if (other !== undefined) throw invalidRequest(`expires and ${other} of ${this.what} exclude each other`);
    const ms = parseTimeMs(text);
    if (ms !== undefined) return Math.max(0, ms);
    const advice = / \d\d:\d\d$/.test(text) ? "; in a query, + is written %2B" : "";
    throw invalidRequest(`expires of ${this.what} takes ${timeHint}${advice}`);
  }
}

/** Encodes `text` as UTF-8. Throws BAD_REQUEST if it has a lone surrogate. */
export function encodeText(text: string, what: string): Uint8Array {
  if (loneSurrogate.test(text)) throw invalidRequest(`${what} holds half a surrogate pair, which is not valid Unicode`);
  return Buffer.from(text);
}

/** Checks the length of a key or a range bound. */
export function checkedKey(key: Uint8Array, keyBytesMax: number): Uint8Array {
  if (key.length <= keyBytesMax) return key;
  throw invalidRequest(`a key has ${key.length} bytes, at most ${keyBytesMax} are allowed`);
}

export function quoteName(name: string): string {
  return JSON.stringify(name.slice(0, 64));
}

export function invalidRequest(detail: string): BalsaError {
  return new BalsaError("BAD_REQUEST", detail);
}
