/**
 * @module
 * Bytes in a text field. A field holds only Unicode, and turns every line end into LF. So each format is offered only
 * for bytes that it returns unchanged.
 */

import { bytesOf, decodeUtf8 } from "../../../../base/bytes.ts";
import { emoji } from "../../../ui/visible-text.ts";
import { formatHex, kindOf } from "./value-text.ts";

/** `crlf` is text whose line ends are stored as CR LF. `escaped` is text with `\\`, `\r` and `\xNN`. */
export type Format = "text" | "crlf" | "escaped" | "hex";

export interface Draft {
  readonly format: Format;
  readonly text: string;
}

export type Parsed = { readonly bytes: Uint8Array } | { readonly problem: string };

/** Characters that a field would hide, or that reorder their neighbours. Joiners are part of ordinary text. */
const hidden = /(?![\t\n\r\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;
const needsEscape = /(?![\t\n])[\\\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The draft in the most readable format that shows and preserves all bytes. */
export function draftOf(bytes: Uint8Array): Draft {
  const text = decodeUtf8(bytes);
  if (text === undefined) return { format: "hex", text: hexLinesOf(bytes) };
  const plain = hidden.test(text.replace(emoji, "")) ? undefined : (draftAs("text", bytes) ?? draftAs("crlf", bytes));
  return plain ?? { format: "escaped", text: escapedOf(bytes) };
}

/** Undefined if the format cannot hold these bytes. */
export function draftAs(format: Format, bytes: Uint8Array): Draft | undefined {
  if (format === "hex") return { format, text: hexLinesOf(bytes) };
  if (format === "escaped") return { format, text: escapedOf(bytes) };
  const text = decodeUtf8(bytes);
  if (text === undefined) return undefined;
  if (format === "text") return text.includes("\r") ? undefined : { format, text };
  return /\r(?!\n)|(?<!\r)\n/.test(text) ? undefined : { format, text: text.replaceAll("\r\n", "\n") };
}

export function parseDraft({ format, text }: Draft): Parsed {
  if (/\p{Cs}/u.test(text)) return { problem: "The text has half of a surrogate pair, which UTF-8 cannot store." };
  switch (format) {
    case "text":
      return { bytes: bytesOf(text) };
    case "crlf":
      return { bytes: bytesOf(text.replaceAll("\n", "\r\n")) };
    case "escaped":
      return parseEscaped(text);
    case "hex":
      return parseHex(text);
  }
}

/** What a save would store, for the clipboard. A draft that is invalid or binary stays as it was typed. */
export function storedTextOf(draft: Draft): string {
  const parsed = parseDraft(draft);
  const isText = "bytes" in parsed && kindOf(parsed.bytes) !== "binary";
  return (isText ? decodeUtf8(parsed.bytes) : undefined) ?? draft.text;
}

/** Like `draftOf`, for a field of one line, which drops line ends. */
export function lineDraftOf(bytes: Uint8Array): Draft {
  const draft = draftOf(bytes);
  if (draft.format === "text" && !/[\t\n]/.test(draft.text)) return draft;
  return { format: "escaped", text: escapedOf(bytes).replaceAll("\n", "\\n").replaceAll("\t", "\\t") };
}

function hexLinesOf(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) lines.push(formatHex(bytes.subarray(at, at + 16)));
  return lines.join("\n");
}

function escapedOf(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text !== undefined) return text.replace(needsEscape, escapeOf);
  const escapeByte = (byte: number): string =>
    byte < 0x80 ? String.fromCharCode(byte).replace(needsEscape, escapeOf) : byteEscapeOf(byte);
  return Array.from(bytes, escapeByte).join("");
}

function escapeOf(character: string): string {
  if (character === "\\") return "\\\\";
  return character === "\r" ? "\\r" : Array.from(bytesOf(character), byteEscapeOf).join("");
}

function byteEscapeOf(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, "0")}`;
}

const escapedBytes: Readonly<Record<string, number>> = { "\\": 0x5c, r: 0x0d, n: 0x0a, t: 0x09 };

function parseEscaped(text: string): Parsed {
  const source = bytesOf(text);
  const bytes = new Uint8Array(source.length);
  let length = 0;
  for (let at = 0; at < source.length; at++) {
    let byte = source[at];
    if (byte === 0x5c) {
      const tail = String.fromCharCode(...source.subarray(at + 1, at + 4));
      const isHex = /^x[\da-fA-F]{2}/.test(tail);
      byte = isHex ? Number.parseInt(tail.slice(1), 16) : escapedBytes[tail.charAt(0)];
      at += isHex ? 3 : 1;
    }
    if (byte === undefined) return { problem: "A backslash has to start \\\\, \\r, \\n, \\t or a byte such as \\x1b." };
    bytes[length++] = byte;
  }
  return { bytes: bytes.subarray(0, length) };
}

function parseHex(text: string): Parsed {
  const digits = text.replace(/\s+/g, "");
  if (/[^\da-f]/i.test(digits)) return { problem: "Hex takes only the digits 0 to 9 and a to f." };
  if (digits.length % 2 === 1) return { problem: "Hex takes two digits for each byte, and one is missing." };
  const byteAt = (_: unknown, at: number): number => Number.parseInt(digits.slice(2 * at, 2 * at + 2), 16);
  return { bytes: Uint8Array.from({ length: digits.length / 2 }, byteAt) };
}
