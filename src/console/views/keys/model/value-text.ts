/**
 * @module
 * How a value is read: as text, as indented JSON, or as a hex dump.
 */

import { decodeUtf8 } from "../../../../base/bytes.ts";

export type ValueKind = "json" | "text" | "binary";

/** Deeper JSON is shown as it is stored: its indentation would grow quadratically. */
const depthMax = 40;

/** Only objects and arrays count as JSON: a number or a string gains nothing from it. */
export function kindOf(bytes: Uint8Array): ValueKind {
  const text = decodeUtf8(bytes);
  if (text === undefined || text.includes("\0")) return "binary";
  return /^\s*[[{]/.test(text) && isJson(text) ? "json" : "text";
}

export function holdsJson(bytes: Uint8Array): boolean {
  return isJson(decodeUtf8(bytes) ?? "");
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Indents valid JSON, and stops soon after `lengthMax` characters. Only white space changes: parsing it would round
 * large numbers, reorder names and drop repeated ones.
 */
export function indentJson(json: string, lengthMax: number): string {
  let text = "";
  let depth = 0;
  let previous = "";
  for (let at = 0; at < json.length && text.length <= lengthMax; at++) {
    const character = json.charAt(at);
    if (" \t\r\n".includes(character)) continue;
    const closes = character === "}" || character === "]";
    const wasOpened = previous === "{" || previous === "[";
    if (closes) depth--;
    if (closes !== wasOpened || previous === ",") text += `\n${"  ".repeat(depth)}`;
    if (character === "{" || character === "[") depth++;
    if (depth > depthMax) return json;
    const last = character === '"' ? closingQuoteOf(json, at) : at;
    text += character === ":" ? ": " : json.slice(at, last + 1);
    previous = character;
    at = last;
  }
  return text;
}

function closingQuoteOf(json: string, opening: number): number {
  let at = opening + 1;
  while (at < json.length && json[at] !== '"') at += json[at] === "\\" ? 2 : 1;
  return at;
}

/** The bytes of a value that a list shows. */
export const startBytes = 80;

/** A copy, which does not keep a large value in memory. Its further bytes complete a character, and reveal the cut. */
export function startOf(value: Uint8Array): Uint8Array {
  return Uint8Array.from(value.subarray(0, startBytes + 4));
}

/** Few enough that a match is visible at a phone's width. */
const contextBytes = 12;

/** The part of a value that has a search's match. */
export interface Excerpt {
  readonly bytes: Uint8Array;
  /** Its position in the value. */
  readonly offset: number;
}

/** Starts at a character shortly before the match, but after any control character, whose escape would be wide. */
export function excerptOf(value: Uint8Array, matchAt: number): Excerpt {
  let offset = matchAt;
  while (offset > matchAt - contextBytes && (value[offset - 1] ?? 0) >= 0x20) offset--;
  while (offset < matchAt && ((value[offset] ?? 0) & 0xc0) === 0x80) offset++;
  return { bytes: startOf(value.subarray(offset)), offset };
}

/** Two digits for each byte, separated by spaces. */
export function formatHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** Lines of an offset, 16 bytes, and those of them that are printable ASCII. */
export function formatHexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const ascii = String.fromCharCode(...line.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0x2e)));
    lines.push(`${at.toString(16).padStart(6, "0")}  ${formatHex(line).padEnd(47)}  ${ascii}`);
  }
  return lines.join("\n");
}
