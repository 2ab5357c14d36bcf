/**
 * @module
 * Describes what a function of the user has thrown. Nothing here throws, although users' code can throw anything.
 */

import { isError, messageOf } from "../../base/errors/caught.ts";
import { isObject } from "../call/response.ts";

const causesMax = 8;
/** At up to 3 bytes each, a stack fits into a waiting item's record (`recordBytesMax` in src/kv/queue/keys.ts). */
const stackLengthMax = 4_096;
/** A frame of V8, or of Firefox and Safari. A URL with a password has a colon before its `@`, and is no frame. */
const framePattern = /^\s+at |^[^@:]*@\S+:\d+$/;
/** The characters other than a line feed that JSON would write as six. */
const unprintable = /(?!\n)[\p{Cc}\p{Cs}]/gu;

/** The messages of an error and its causes, joined by colons. */
export function describeFailure(thrown: unknown): string {
  const texts: string[] = [];
  for (const text of describeEach(thrown, textOfOne))
    if (text !== "" && !texts.some((earlier) => earlier.includes(text))) texts.push(text);
  return texts.length === 0 ? messageOf(thrown) : texts.join(": ");
}

/** The stacks of an error and its causes. Each has an equal share of the length, so none displaces another. */
export function describeStack(thrown: unknown): string {
  const stacks = describeEach(thrown, stackOfOne);
  const share = Math.floor(stackLengthMax / stacks.length) - 1;
  const texts = stacks.map(({ heading, frames }, at) => {
    const title = cut(at === 0 ? heading : `Caused by: ${heading}`, Math.floor(share / 2));
    return cut([title, ...frames].join("\n"), share);
  });
  return (texts.join("\n") || cut(messageOf(thrown), stackLengthMax)).replace(unprintable, " ");
}

/** Whether the error, or one of its causes, is Balsa's and has this code. A process may load several copies of the class. */
export function hasCode(thrown: unknown, code: string): boolean {
  const matches = (cause: unknown) => isObject(cause) && cause["name"] === "BalsaError" && cause["code"] === code;
  return describeEach(thrown, matches).includes(true);
}

function describeEach<T>(thrown: unknown, describe: (cause: unknown) => T): T[] {
  const descriptions: T[] = [];
  const pending = [thrown];
  try {
    while (descriptions.length < causesMax && pending.length > 0) {
      const cause = pending.shift();
      descriptions.push(describe(cause));
      if (!isObject(cause)) continue;
      // An AggregateError, as from a failed connection, often has no message of its own.
      if (Array.isArray(cause["errors"])) pending.push(...cause["errors"].slice(0, causesMax));
      if (cause["cause"] !== undefined && cause["cause"] !== null) pending.push(cause["cause"]);
    }
  } catch {
    // A getter threw, or an object has a cycle.
  }
  return descriptions;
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
