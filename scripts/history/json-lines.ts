/**
 * @module
 * Reads and writes Balsa's own histories: one JSON object per line and operation, in any order.
 *
 *     {"process":"c3","key":"a","do":"put","value":"x","from":12.25,"to":14.5,"outcome":"ok"}
 *
 * - `process`: the client's name. `key`: a string. Every key is absent before the first operation.
 * - `do`: `get`, `put`, `delete`, `compareAndSet` or `append`.
 * - `value`: the string that was written; for a get, the string that was read, or null (no such key).
 * - `expected`: the string or null that a compareAndSet expects.
 * - `answer` (optional): for a delete, whether the key existed; for a compareAndSet, whether it was applied.
 * - `from`, `to`: the times of request and response, in milliseconds on one clock.
 * - `outcome`: `ok` (a response arrived), `failed` (it never takes effect) or `unknown`.
 * - An `unknown` operation may take effect any time after `from`, or never. Its `to` is optional: when the client gave
 *   up.
 *
 * Other fields, such as `node`, `revision` and `modRevision`, are only informative.
 */

import { messageOf } from "../../src/base/errors/caught.ts";
import type { Action, History, Operation, Value } from "./operation.ts";
import { HistoryError, type Line, linesOf } from "./text-lines.ts";

export type Outcome = "ok" | "unknown" | "failed";

/** One line of the file. */
export interface Recorded {
  readonly process: string;
  readonly key: string;
  readonly do: Action["kind"];
  readonly value?: Value;
  readonly expected?: Value;
  readonly answer?: boolean;
  readonly from: number;
  readonly to?: number;
  readonly outcome: Outcome;
  /** The node that received the request. */
  readonly node?: string;
  /** The store revision in the response. */
  readonly revision?: number;
  /** The revision of the value that was read or written. */
  readonly modRevision?: number;
}

export function looksLikeJsonLines(text: string): boolean {
  return linesOf(text)[0]?.text.startsWith('{"') ?? false;
}

/** Throws a HistoryError. */
export function readJsonLines(text: string): History {
  const operations = linesOf(text).flatMap((line) => operationsIn(line));
  return { operations: operations.sort((a, b) => a.from - b.from), initial: null };
}

/** Converts recorded operations as if they had been read from a file. */
export function historyOf(recorded: readonly Recorded[]): History {
  return readJsonLines(writeJsonLines(recorded));
}

export function writeJsonLines(recorded: readonly Recorded[]): string {
  return recorded.map((line) => `${JSON.stringify(line)}\n`).join("");
}

/** Empty for an operation that constrains nothing: one that failed, or a get without a response. */
function operationsIn(line: Line): readonly Operation[] {
  const fields = new Fields(line);
  const outcome = fields.oneOf("outcome", ["ok", "unknown", "failed"]);
  const kind = fields.oneOf("do", ["get", "put", "delete", "compareAndSet", "append"]);
  const [key, process] = [fields.text("key"), fields.text("process")];
  const from = fields.time("from");
  if (outcome === "failed" || (outcome === "unknown" && kind === "get")) return [];
  const to = outcome === "unknown" ? Number.POSITIVE_INFINITY : fields.time("to");
  if (to < from) throw new HistoryError(line.number, `it ends (${to}) before it begins (${from})`);
  const action = actionOf(kind, fields, outcome);
  return [{ key, process, action, from, to, line: line.number }];
}

function actionOf(kind: Action["kind"], fields: Fields, outcome: Outcome): Action {
  const response = outcome === "ok" ? fields.answer() : null;
  switch (kind) {
    case "get":
      return { kind, value: fields.value("value") };
    case "put":
    case "append":
      return { kind, value: fields.text("value") };
    case "delete":
      return { kind, deleted: response };
    case "compareAndSet":
      return { kind, expected: fields.value("expected"), value: fields.text("value"), applied: response };
  }
}

/** Validates the fields of one line. */
class Fields {
  readonly #line: number;
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(line: Line) {
    this.#line = line.number;
    let parsed: unknown;
    try {
      parsed = JSON.parse(line.text);
    } catch (cause) {
      throw new HistoryError(line.number, `not JSON: ${messageOf(cause)}`);
    }
    if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) {
      throw new HistoryError(line.number, "not a JSON object");
    }
    this.#fields = { ...parsed };
  }

  oneOf<T extends string>(name: string, words: readonly T[]): T {
    const found = words.find((word) => word === this.#fields[name]);
    return found ?? this.#reject(name, `one of ${words.join(", ")}`);
  }

  text(name: string): string {
    const text = this.#fields[name];
    return typeof text === "string" ? text : this.#reject(name, "a text");
  }

  value(name: string): Value {
    return this.#fields[name] === null ? null : this.text(name);
  }

  time(name: string): number {
    const time = this.#fields[name];
    return typeof time === "number" ? time : this.#reject(name, "a number");
  }

  answer(): boolean | null {
    const response = this.#fields["answer"] ?? null;
    return typeof response === "boolean" || response === null ? response : this.#reject("answer", "true or false");
  }

  #reject(name: string, wanted: string): never {
    const given = this.#fields[name];
    const got = given === undefined ? "is missing" : `is ${JSON.stringify(given)}`;
    throw new HistoryError(this.#line, `"${name}" ${got}; it has to be ${wanted}`);
  }
}
