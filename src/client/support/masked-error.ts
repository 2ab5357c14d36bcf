/**
 * @module
 * Describes the error of a parser without the value that it has read, which may hold a secret.
 */

import { describeFailure } from "./thrown.ts";

const mask = "…";
const lengthMax = 1_000;
/** Masking shorter text would garble the message. */
const maskedLengthMin = 4;
/** How V8 quotes a part of the input of `JSON.parse`. */
const jsonExcerpt = /(Unexpected token '.+?', )?(\.{3})?".*"(\.{3})?(?= is not valid JSON)/s;

/** The error's messages, in which the value is masked, and so is each string in it if it is JSON. */
export function describeWithout(thrown: unknown, value: Uint8Array | undefined): string {
  const text = new TextDecoder().decode(value);
  const whole = without(describeFailure(thrown), text.trim());
  // Bounds the work for each string. The cut drops the last word, which could be the start of one.
  const short = whole.length > lengthMax ? whole.slice(0, lengthMax).replace(/\S*$/, mask) : whole;
  return stringsIn(text).reduce(without, short.replace(jsonExcerpt, "the text"));
}

function without(message: string, text: string): string {
  if (text.length < maskedLengthMin) return message;
  return message.replaceAll(text, mask).replaceAll(JSON.stringify(text).slice(1, -1), mask);
}

/** The longest is first, since it may contain another. The names of fields are left out: they locate the fault. */
function stringsIn(json: string): string[] {
  const strings: string[] = [];
  try {
    JSON.parse(json, (_, each: unknown) => typeof each === "string" && strings.push(each));
  } catch {
    // Plain text has been masked as a whole.
  }
  return strings.sort((a, b) => b.length - a.length);
}
