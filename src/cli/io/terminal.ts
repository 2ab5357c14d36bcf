/**
 * @module
 * Text on a terminal: its colours, its width, and how text of other users is kept from controlling the terminal.
 */

import { isUtf8 } from "node:buffer";

const toneCodes = { heading: 1, faint: 2, bad: 31, good: 32, warning: 33 } as const;

export type TerminalTone = keyof typeof toneCodes;

/** Only a terminal gets colour. `NO_COLOR` takes precedence over `FORCE_COLOR`, and that over `TERM`. */
export function hasColor(stream: { readonly isTTY?: boolean }, variables: NodeJS.ProcessEnv = process.env): boolean {
  const { NO_COLOR: noColor = "", FORCE_COLOR: forceColor, TERM: term } = variables;
  if (stream.isTTY !== true || noColor !== "") return false;
  return forceColor === undefined ? term !== "dumb" : forceColor !== "0" && forceColor !== "false";
}

/** For stdout. `text` must be escaped already. */
export function paint(text: string, tone: TerminalTone | undefined): string {
  return tone === undefined || !hasColor(process.stdout) ? text : `\u001b[${toneCodes[tone]}m${text}\u001b[0m`;
}

/** Characters that start an escape sequence, move the cursor, or reorder the text around them. */
const controls = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** Escapes as JSON does, so JSON stays valid. The result is a single line. */
export function escapeLine(text: string): string {
  return text.replace(controls, (character) =>
    character < " "
      ? JSON.stringify(character).slice(1, -1)
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** What to write to the stream: the text itself for a pipe or a file. A terminal gets only tabs and line ends raw. */
export function safeText(stream: { readonly isTTY?: boolean }, text: string): string {
  if (stream.isTTY !== true) return text;
  return text.replaceAll("\r\n", "\n").replace(/[^\t\n]+/g, escapeLine);
}

/** Like `safeText` for a key or a value on stdout. A terminal gets bytes that are not UTF-8 in base64. */
export function safeBytes(bytes: Uint8Array): Uint8Array {
  if (process.stdout.isTTY !== true) return bytes;
  const text = isUtf8(bytes) ? Buffer.from(bytes).toString() : `base64:${bytes.toBase64()}`;
  return Buffer.from(safeText(process.stdout, text));
}

/** An emoji with its modifiers and the emoji that are joined to it, or a flag. */
const emoji =
  /\p{RI}\p{RI}|(?!\p{RI})(?:\p{Emoji}\ufe0f|\p{Emoji_Presentation})\p{EMod}?(?:\u200d\p{Emoji}[\ufe0f\p{EMod}]?)*/gu;
/** Combining marks, format characters except the soft hyphen, and the vowels and finals of decomposed Hangul. */
const zeroWidth = /(?!\u00ad)[\p{Mn}\p{Me}\p{Cf}\u1160-\u11ff]/u;
/** The blocks that Unicode's East Asian Width lists as wide or fullwidth. */
const doubleWidth =
  /[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97f\uac00-\ud7a3\uf900-\ufaff\ufe10-\ufe19\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{16fe0}-\u{1b2ff}\u{1f200}-\u{1f265}\u{20000}-\u{3fffd}]/u;

/** The number of columns that escaped text takes. */
export function countColumns(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  let width = 0;
  for (const character of text.replace(emoji, "  "))
    if (!zeroWidth.test(character)) width += doubleWidth.test(character) ? 2 : 1;
  return width;
}
