/**
 * @module
 * Reads the logs that Jepsen's test of etcd has written: reads, writes and cas of one register, which begins as nil.
 *
 * A line is `INFO jepsen.util - PROCESS :invoke|:ok|:fail|:info :read|:write|:cas VALUE`, the value `nil`, `3`, `[3 4]`
 * (cas from 3 to 4) or `:timed-out`.
 *
 * - `:ok` has what was read.
 * - `:fail` of a cas: it found another value. Of others: they have not happened.
 * - `:info`, a timeout or no end: it may have happened at any time.
 */

import type { Action, History, Operation, Value } from "./operation.ts";
import { HistoryError, type Invoked, linesOf, operationOf, Pairing } from "./text-lines.ts";

const pattern = /^INFO\s+jepsen\.util\s+-\s+(\S+)\s+:(invoke|ok|fail|info)\s+:(read|write|cas)\s+(.+)$/;
const key = "register";

interface Invocation {
  readonly kind: string;
  readonly value: string;
}

export function looksLikeJepsenLog(text: string): boolean {
  return pattern.test(linesOf(text)[0]?.text ?? "");
}

/** Throws a HistoryError. */
export function readJepsenLog(text: string): History {
  const pairing = new Pairing<Invocation>();
  const operations: Operation[] = [];
  for (const { text: words, number: line } of linesOf(text)) {
    const [, process = "", phase = "", kind = "", value = ""] = pattern.exec(words) ?? [];
    if (kind === "") {
      throw new HistoryError(
        line,
        `${JSON.stringify(words.slice(0, 80))} is no line of a Jepsen log of reads, writes and cas`,
      );
    }
    if (phase === "invoke") pairing.begin({ process, request: { kind, value }, line });
    else {
      const invoked = pairing.end(process, line);
      if (invoked.request.kind !== kind) {
        throw new HistoryError(
          line,
          `process ${process} ends a ${kind}, but began a ${invoked.request.kind} on line ${invoked.line}`,
        );
      }
      const ended = endOf(invoked, { phase, value, line });
      if (ended !== null) operations.push(ended);
    }
  }
  for (const invoked of pairing.unfinished()) {
    const incomplete = endOf(invoked, { phase: "info", value: "", line: invoked.line });
    if (incomplete !== null) operations.push(incomplete);
  }
  return { operations: operations.sort((a, b) => a.from - b.from), initial: null };
}

interface End {
  readonly phase: string;
  readonly value: string;
  readonly line: number;
}

/** Null for an operation that does not constrain the history. */
function endOf(invoked: Invoked<Invocation>, { phase, value, line }: End): Operation | null {
  const { kind } = invoked.request;
  const unknown = phase === "info" || value === ":timed-out";
  if (kind === "read") {
    return phase === "ok" ? operationOf(invoked, key, { kind: "get", value: valueOf(value, line) }, line) : null;
  }
  if (phase === "fail" && kind === "write" && !unknown) return null;
  const applied = unknown ? null : phase === "ok";
  return operationOf(invoked, key, changeOf(invoked, applied), unknown ? Number.POSITIVE_INFINITY : line);
}

function changeOf({ request, line }: Invoked<Invocation>, applied: boolean | null): Action {
  if (request.kind === "write") {
    const value = valueOf(request.value, line);
    if (value === null) throw new HistoryError(line, "a write needs a value, not nil");
    return { kind: "put", value };
  }
  const [, from, to] = /^\[(\S+) (\S+)\]$/.exec(request.value) ?? [];
  if (from === undefined || to === undefined) {
    throw new HistoryError(line, `${request.value} is not [expected new], as a cas needs`);
  }
  return { kind: "compareAndSet", expected: from === "nil" ? null : from, value: to, applied };
}

function valueOf(text: string, line: number): Value {
  if (text === "nil") return null;
  if (/^-?\d+$/.test(text)) return text;
  throw new HistoryError(line, `${JSON.stringify(text)} is neither a whole number nor nil`);
}
