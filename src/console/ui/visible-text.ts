/**
 * @module
 * Splits bytes into plain text and escapes, so that no character is invisible or reorders its neighbours.
 */

import { utf8Of } from "../../client/inspect/key-bytes.ts";

export interface Segment {
  readonly text: string;
  /** Whether `text` stands for other content: `\n`, `\u{202e}`, or `\xff` for a byte that is not UTF-8. */
  readonly isEscape: boolean;
}

/** Controls, format characters such as bidirectional overrides, lone surrogates, and all blanks but the space. */
const invisible = /((?! )[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}])/u;
const shortEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** With `multiline`, line feeds and tabs stay as they are. */
export function segmentsOf(value: string | Uint8Array, multiline = false): Segment[] {
  const segments: Segment[] = [];
  const add = (text: string, isEscape: boolean): void => {
    const last = segments.at(-1);
    if (last?.isEscape === isEscape) segments[segments.length - 1] = { text: last.text + text, isEscape };
    else if (text !== "") segments.push({ text, isEscape });
  };
  for (const part of typeof value === "string" ? [value] : decodeParts(value)) {
    if (typeof part === "number") add(`\\x${part.toString(16)}`, true);
    else
      for (const [at, text] of part.split(invisible).entries()) {
        const isPlain = at % 2 === 0 || (multiline && (text === "\n" || text === "\t"));
        add(isPlain ? text : escapeOf(text), !isPlain);
      }
  }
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
  const whole = utf8Of(bytes);
  if (whole !== undefined) return yield whole;
  for (let at = 0; at < bytes.length; ) {
    const first = bytes[at] ?? 0;
    const length = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const character = utf8Of(bytes.subarray(at, at + length));
    yield character ?? first;
    at += character === undefined ? 1 : length;
  }
}
