/**
 * @module
 * Describes what a function of the user has thrown. Nothing here throws, although users' code can throw anything.
 */

import { failuresIn, isError, joinFailures, messageOf } from "../../base/errors/caught.ts";
import { isObject } from "../../base/json/object.ts";

const causesMax = 8;
/** The limit for the errors of a `SuppressedError`. */
const failuresMax = 4;
/** At up to 3 bytes each, a stack fits into a waiting item's record (`recordBytesMax` in src/kv/queue/keys.ts). */
const stackLengthMax = 4_096;
/** A frame of V8, or of Firefox and Safari. A URL with a password has a colon before its `@`, and is no frame. */
const framePattern = /^\s+at |^[^@:]*@\S+:\d+$/;
/** The characters other than a line feed that JSON would write as six. */
const unprintable = /(?!\n)[\p{Cc}\p{Cs}]/gu;
const namePattern = /^([^\s:]+): /;
/** The errors that `restoreFailure` has made. */
const restored = new WeakSet<object>();

/** The messages of an error and its causes, joined by colons. A `SuppressedError` gives those of each of its errors. */
export function describeFailure(thrown: unknown): string {
  const failures = describeEach(thrown, textOfOne).map((chain) => {
    const texts: string[] = [];
    for (const text of chain) if (text !== "" && !texts.some((earlier) => earlier.includes(text))) texts.push(text);
    return texts.join(": ");
  });
  return joinFailures(failures.filter((text) => text !== "")) || messageOf(thrown);
}

/** The stacks of an error and its causes. Each has an equal share of the length, so none displaces another. */
export function describeStack(thrown: unknown): string {
  const chains = describeEach(thrown, stackOfOne);
  const share = Math.floor(stackLengthMax / chains.flat().length) - 1;
  const texts = chains.flatMap((chain, position) =>
    chain.map(({ heading, frames }, depth) => {
      const relation = depth > 0 ? "Caused by: " : position > 0 ? "Followed by: " : "";
      return cut([cut(relation + heading, Math.floor(share / 2)), ...frames].join("\n"), share);
    }),
  );
  return (texts.join("\n") || cut(messageOf(thrown), stackLengthMax)).replace(unprintable, " ");
}

/** An Error from the stored results of `describeFailure` and `describeStack`. It has the name that starts the stack. */
export function restoreFailure(message: string, stack: unknown): Error {
  const error = new Error(message);
  restored.add(error);
  const [start, name] = (typeof stack === "string" && namePattern.exec(stack)) || [];
  // The stack of a value that is not an Error starts with its text, which may look like a name.
  if (start === undefined || (message.startsWith(start) && !String(stack).startsWith(start + start))) return error;
  return Object.defineProperty(error, "name", { value: name, writable: true, configurable: true });
}

/** Whether the error only reports another job's failure, so that its name says nothing about this job. */
export function isRestored(error: object): boolean {
  return restored.has(error);
}

/** Whether the error, or one of its causes, is Balsa's and has this code. A process may load several copies of the class. */
export function hasCode(thrown: unknown, code: string): boolean {
  const matches = (cause: unknown) => isObject(cause) && cause["name"] === "BalsaError" && cause["code"] === code;
  return describeEach(thrown, matches).flat().includes(true);
}

/** One list for the error and its causes, and one for each later error of a `SuppressedError` among them. */
function describeEach<T>(thrown: unknown, describe: (cause: unknown) => T): T[][] {
  const chains: T[][] = [];
  const failures = [thrown];
  while (chains.length < failuresMax && failures.length > 0) {
    const descriptions: T[] = [];
    chains.push(descriptions);
    const pending = [failures.shift()];
    try {
      while (descriptions.length < causesMax && pending.length > 0) {
        const [cause, ...later] = failuresIn(pending.shift());
        failures.push(...later);
        descriptions.push(describe(cause));
        if (!isObject(cause)) continue;
        // An AggregateError, as from a failed connection, often has no message of its own.
        if (Array.isArray(cause["errors"])) pending.push(...cause["errors"].slice(0, causesMax));
        if (cause["cause"] !== undefined && cause["cause"] !== null) pending.push(cause["cause"]);
      }
    } catch {
      // A getter threw, or an object has a cycle.
    }
  }
  return chains;
}

function textOfOne(cause: unknown): string {
  const text = messageOf(cause);
  if (text !== "[object Object]" || !isObject(cause)) return text;
  return typeof cause["message"] === "string" ? cause["message"] : JSON.stringify(cause);
}

function stackOfOne(cause: unknown): { readonly heading: string; readonly frames: readonly string[] } {
  const text = String(textOfOne(cause));
  const stack = isObject(cause) ? cause["stack"] : undefined;
  const heading = isError(cause) ? `${cause.name}: ${text}` : text;
  if (typeof stack !== "string") return { heading: isError(cause) ? heading : `${text} (not an Error)`, frames: [] };
  // V8 starts the stack with the message, which may contain frames of its own.
  const lines = (text === "" ? stack : stack.replace(`: ${text}\n`, "\n")).split("\n");
  return { heading, frames: lines.filter((line) => framePattern.test(line)) };
}

function cut(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text;
}
