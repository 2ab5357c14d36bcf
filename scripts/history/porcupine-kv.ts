/**
 * @module
 * Reads the key-value histories that Porcupine publishes: get, put and append; every key begins as the empty text.
 *
 * A line is `{:process 0, :type :invoke|:ok, :f :get|:put|:append, :key "7", :value "x"|nil}`.
 * The value of a put or an append is what is written. That of a get's `:ok` is what was read. What has no end may have
 * happened at any time.
 */

import type { Action, History, Operation } from "./operation.ts";
import { HistoryError, type Invoked, linesOf, operationOf, Pairing } from "./text-lines.ts";

const pattern =
  /^\{:process (\d+), :type :(invoke|ok|info|fail), :f :(get|put|append), :key ("(?:[^"\\]|\\.)*"), :value (nil|"(?:[^"\\]|\\.)*")\}$/;

interface Invocation {
  readonly kind: string;
  readonly key: string;
  readonly value: string | null;
}

export function looksLikePorcupineKv(text: string): boolean {
  return pattern.test(linesOf(text)[0]?.text ?? "");
}

/** Throws a HistoryError. */
export function readPorcupineKv(text: string): History {
  const pairing = new Pairing<Invocation>();
  const operations: Operation[] = [];
  for (const { text: words, number: line } of linesOf(text)) {
    const [, process = "", type = "", kind = "", key = "", value = ""] = pattern.exec(words) ?? [];
    if (kind === "") {
      throw new HistoryError(
        line,
        `${JSON.stringify(words.slice(0, 80))} is no {:process … :type … :f … :key … :value …}`,
      );
    }
    const parsed: Invocation = { kind, key: textOf(key, line), value: value === "nil" ? null : textOf(value, line) };
    if (type === "invoke") {
      pairing.begin({ process, request: parsed, line });
      continue;
    }
    const invoked = pairing.end(process, line);
    if (invoked.request.kind !== kind || invoked.request.key !== parsed.key) {
      throw new HistoryError(line, `process ${process} ends another operation than it began on line ${invoked.line}`);
    }
    if (type === "ok") operations.push(operationOf(invoked, parsed.key, actionOf(invoked, parsed), line));
    else if (type === "info" && kind !== "get") operations.push(unfinished(invoked));
  }
  for (const invoked of pairing.unfinished()) if (invoked.request.kind !== "get") operations.push(unfinished(invoked));
  return { operations: operations.sort((a, b) => a.from - b.from), initial: "" };
}

function unfinished(invoked: Invoked<Invocation>): Operation {
  return operationOf(invoked, invoked.request.key, actionOf(invoked, invoked.request), Number.POSITIVE_INFINITY);
}

function actionOf({ request, line }: Invoked<Invocation>, completion: Invocation): Action {
  if (request.kind === "get") return { kind: "get", value: completion.value ?? "" };
  if (request.value === null) throw new HistoryError(line, `a ${request.kind} needs a value, not nil`);
  return { kind: request.kind === "put" ? "put" : "append", value: request.value };
}

function textOf(quoted: string, line: number): string {
  try {
    return String(JSON.parse(quoted));
  } catch {
    throw new HistoryError(line, `${quoted} is not a quoted text`);
  }
}
