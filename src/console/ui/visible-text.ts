/**
 * @module
 * Splits bytes into plain text and escapes, so that no character is invisible or reorders its neighbours.
 */

import { decodeUtf8 } from "../../base/bytes.ts";

export interface TextSegment {
  readonly text: string;
  /** Whether `text` stands for other content: `\n`, `\u{202e}`, or `\xff` for a byte that is not UTF-8. */
  readonly isEscape: boolean;
}

const pictograph = String.raw`\p{Extended_Pictographic}[\ufe0e\ufe0f]?\p{Emoji_Modifier}?`;
const keycap = String.raw`[\d#*]\ufe0f\u20e3`;
/** The flags of England, Scotland and Wales. Longer runs of tags could hide a text. */
const taggedFlag = String.raw`\u{1f3f4}\u{e0067}\u{e0062}[\u{e0061}-\u{e007a}]{3}\u{e007f}`;
/** An emoji with its selectors, joiners and tags, which are invisible anywhere else. */
export const emoji: RegExp = new RegExp(
  String.raw`${taggedFlag}|${keycap}|${pictograph}(?:\u200d${pictograph}){0,3}`,
  "gu",
);
/** Controls, format characters such as bidirectional overrides, lone surrogates, and all blanks but the space. */
const invisible = /(?! )[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}]/u;
const emojiOrInvisible = new RegExp(`${emoji.source}|(${invisible.source})`, "gu");
const shortEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/**
 * With `multiline`, line feeds and tabs stay as they are. Without it, spaces at the ends are escaped too, except at an
 * end where the text was `cut`.
 */
export function segmentsOf(
  value: string | Uint8Array,
  multiline = false,
  cut = { start: false, end: false },
): TextSegment[] {
  const segments: TextSegment[] = [];
  const add = (text: string, isEscape: boolean): void => {
    const last = segments.at(-1);
    if (last?.isEscape === isEscape) segments[segments.length - 1] = { text: last.text + text, isEscape };
    else if (text !== "") segments.push({ text, isEscape });
  };
  const isSpace = (at: number): boolean => !multiline && (value[at] === " " || value[at] === 0x20);
  let [start, end] = [0, value.length];
  while (!cut.start && isSpace(start)) start++;
  while (!cut.end && end > start && isSpace(end - 1)) end--;
  add(escapeOf(" ").repeat(start), true);
  for (const part of typeof value === "string" ? [value.slice(start, end)] : decodeParts(value.subarray(start, end))) {
    if (typeof part === "number") {
      add(`\\x${part.toString(16)}`, true);
      continue;
    }
    let from = 0;
    for (const { 1: hidden, index } of part.matchAll(emojiOrInvisible)) {
      if (hidden === undefined || (multiline && (hidden === "\n" || hidden === "\t"))) continue;
      add(part.slice(from, index), false);
      add(escapeOf(hidden), true);
      from = index + hidden.length;
    }
    add(part.slice(from), false);
  }
  add(escapeOf(" ").repeat(value.length - end), true);
  return segments;
}

/** The same as one string, for labels and titles. */
export function visibleText(value: string | Uint8Array): string {
  return segmentsOf(value)
    .map(({ text }) => text)
    .join("");
}

function escapeOf(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  const hex = code.toString(16).padStart(2, "0");
  return shortEscapes[character] ?? (code < 0x80 ? `\\x${hex}` : `\\u{${hex}}`);
}

/** Yields text, and each byte that belongs to no UTF-8 sequence. */
function* decodeParts(bytes: Uint8Array): Generator<string | number> {
  const whole = decodeUtf8(bytes);
  if (whole !== undefined) return yield whole;
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at] ?? 0;
    const length = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const character = decodeUtf8(bytes.subarray(at, at + length));
    if (character === undefined) yield* [text, first];
    text = character === undefined ? "" : text + character;
    at += character === undefined ? 1 : length;
  }
  yield text;
}
