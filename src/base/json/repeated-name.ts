/**
 * @module
 * Finds duplicate names in a JSON object. `JSON.parse` keeps the last value, but another parser may keep the first.
 */

export interface JsonBounds {
  /** The limit for braces, brackets, commas and colons. */
  readonly marksMax: number;
  /** The limit for the nesting of objects and arrays. */
  readonly depthMax: number;
}

export type JsonInspection =
  | { readonly kind: "fine" }
  /** `at` is the offset of the second occurrence. */
  | { readonly kind: "repeated"; readonly name: string; readonly at: number }
  | { readonly kind: "tooDeep" }
  | { readonly kind: "tooMany" };

const quote = 0x22;
const backslash = 0x5c;
const colon = 0x3a;
const comma = 0x2c;
const braceOpen = 0x7b;
const braceClose = 0x7d;
const bracketOpen = 0x5b;
const bracketClose = 0x5d;
/** Expressions skip long runs several times faster than a loop does. */
const otherCharacters = /[^"{}[\],:]*/y;
const spaces = /[ \t\r\n]*/y;
const unbounded: JsonBounds = { marksMax: Number.POSITIVE_INFINITY, depthMax: Number.POSITIVE_INFINITY };

/** Runs in linear time on any input. A reported duplicate is meaningless if the text is not valid JSON. */
export function inspectNames(text: string, { marksMax, depthMax }: JsonBounds = unbounded): JsonInspection {
  /** The names in each open object; null for an array. */
  const open: (Set<string> | null)[] = [];
  let repeated: JsonInspection = { kind: "fine" };
  let marks = 0;
  for (let at = 0; at < text.length; at++) {
    switch (text.charCodeAt(at)) {
      case braceOpen:
        open.push(new Set());
        marks++;
        break;
      case bracketOpen:
        open.push(null);
        marks++;
        break;
      case braceClose:
      case bracketClose:
        open.pop();
        break;
      case comma:
      case colon:
        marks++;
        break;
      case quote: {
        const end = endOfString(text, at);
        const names = open.at(-1) ?? null;
        if (names !== null && text.charCodeAt(endOf(spaces, text, end)) === colon) {
          const name = stringOf(text.slice(at, end));
          if (names.has(name) && repeated.kind === "fine") repeated = { kind: "repeated", name, at };
          names.add(name);
        }
        at = end - 1;
        break;
      }
      default:
        at = endOf(otherCharacters, text, at) - 1;
    }
    if (open.length > depthMax) return { kind: "tooDeep" };
    if (marks > marksMax) return { kind: "tooMany" };
  }
  return repeated;
}

/** The offset after the string that opens at `at`; the end of the text if the string is unterminated. */
function endOfString(text: string, at: number): number {
  const first = text.indexOf('"', at + 1);
  if (first >= 0 && text.charCodeAt(first - 1) !== backslash) return first + 1;
  for (let end = at + 1; end < text.length; end++) {
    const code = text.charCodeAt(end);
    if (code === backslash) end++;
    else if (code === quote) return end + 1;
  }
  return text.length;
}

/** The offset after the match of a sticky expression at `from`. */
function endOf(form: RegExp, text: string, from: number): number {
  form.lastIndex = from;
  return form.test(text) ? form.lastIndex : from;
}

function stringOf(literal: string): string {
  if (!literal.includes("\\")) return literal.slice(1, -1);
  try {
    return String(JSON.parse(literal));
  } catch {
    return literal; // The text is not JSON, and will be rejected for that.
  }
}
