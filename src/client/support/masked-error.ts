/**
 * @module
 * Describes the error of a parser without the value that it has read, which may hold a secret.
 */

import { describeFailure } from "./thrown.ts";

const mask = "…";
const lengthMax = 1_000;
/** Masking shorter text would garble the message. */
const maskedLengthMin = 4;
/** Parsers quote lines, fields and the starts of values. A shorter match is often chance. */
const excerptLengthMin = 6;
/** The name of a field that may be a token. */
const tokenPattern = /^(?=.{16}).*\d/s;
/** How V8 quotes a part of the input of `JSON.parse`. */
const jsonExcerpt = /(Unexpected token '.+?', )?(\.{3})?".*"(\.{3})?(?= is not valid JSON)/s;

/** The error's messages, in which the value and its excerpts are masked. Of JSON, the names of fields are kept. */
export function describeWithout(thrown: unknown, value: Uint8Array | undefined): string {
  const text = new TextDecoder().decode(value);
  const whole = without(describeFailure(thrown), text.trim());
  // Bounds the work for each string. The cut drops the last word, which could be the start of one.
  const short = whole.length > lengthMax ? whole.slice(0, lengthMax).replace(/\S*$/, mask) : whole;
  const secrets = secretsIn(text);
  return withoutExcerpts(secrets.reduce(without, short.replace(jsonExcerpt, "the text")), secrets.join("\0"));
}

function withoutExcerpts(message: string, text: string): string {
  const characters = message.split("");
  const excerptAt = (source: string, at: number): string => source.slice(at, at + excerptLengthMin);
  const unmatched = new Set(characters.map((_, at) => excerptAt(message, at)));
  for (let at = 0; at + excerptLengthMin <= text.length; at++) unmatched.delete(excerptAt(text, at));
  for (let at = 0; at < message.length; at++)
    if (!unmatched.has(excerptAt(message, at))) characters.fill(mask, at, at + excerptLengthMin);
  return characters.join("").replace(/\u2026+/g, mask);
}

function without(message: string, text: string): string {
  if (text.length < maskedLengthMin) return message;
  return message.replaceAll(text, mask).replaceAll(JSON.stringify(text).slice(1, -1), mask);
}

/** The longest is first, since it may contain another. Ordinary names of fields are left out: they locate the fault. */
function secretsIn(text: string): string[] {
  const secrets: string[] = [];
  try {
    JSON.parse(text, (name, each: unknown) => {
      if (tokenPattern.test(name)) secrets.push(name);
      if (typeof each === "string" || typeof each === "number") secrets.push(String(each));
    });
  } catch {
    return [text];
  }
  return secrets.sort((a, b) => b.length - a.length);
}
