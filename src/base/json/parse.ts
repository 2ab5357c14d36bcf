/**
 * @module
 * A `JSON.parse` that reports the position and cause of a syntax error. It never quotes the text, which may be a secret.
 */

import { printParseErrorCode, visit } from "jsonc-parser";
import { formatPosition } from "../text/position.ts";

interface JsonFault {
  /** The offset in UTF-16 code units. */
  readonly at: number;
  readonly reason: string;
}

export type ParsedJson =
  | { readonly kind: "value"; readonly value: unknown }
  /** `why` is the position and the reason, as `line 3, column 12: …`. */
  | ({ readonly kind: "fault"; readonly why: string } & JsonFault);

/**
 * Never throws. It searches only the first `searchedMax` characters for an error, because jsonc-parser is far slower
 * than `JSON.parse`.
 */
export function parseJsonText(text: string, searchedMax: number = 2 ** 20): ParsedJson {
  try {
    return { kind: "value", value: JSON.parse(text) };
  } catch {
    const fault = findSyntaxError(text, endOfSearch(text, searchedMax));
    return { kind: "fault", ...fault, why: `${formatPosition(text, fault.at)}: ${fault.reason}` };
  }
}

/** `visit` is recursive. */
const depthMax = 1000;

const reasons: Readonly<Record<ReturnType<typeof printParseErrorCode>, string>> = {
  InvalidSymbol: "unexpected word or character; a string needs double quotes",
  InvalidNumberFormat: "the number is invalid",
  UnexpectedEndOfNumber: "the number is incomplete",
  PropertyNameExpected: "a name in double quotes is expected",
  ValueExpected: "a value is expected",
  ColonExpected: "a colon is expected",
  CommaExpected: "a comma is expected",
  CloseBraceExpected: "a closing } is expected",
  CloseBracketExpected: "a closing ] is expected",
  EndOfFileExpected: "something follows the end of the JSON",
  InvalidCommentToken: "JSON has no comments",
  UnexpectedEndOfComment: "JSON has no comments",
  UnexpectedEndOfString: "the string has no closing quote on its line",
  InvalidUnicode: "the string has a \\u without four hexadecimal digits; write a backslash as \\\\",
  InvalidEscapeCharacter: "the string has an invalid escape; write a backslash as \\\\",
  InvalidCharacter: "the string has a tab or another control character; write it as an escape, such as \\t",
  "<unknown ParseErrorCode>": "it cannot be parsed",
};

const blockLength = 2 ** 20;

/**
 * jsonc-parser takes about 40 bytes for each space or escape in a token. So the search ends with the first block that
 * has no unescaped quote, and may be part of one token.
 */
function endOfSearch(text: string, searchedMax: number): number {
  let end = blockLength;
  while (end < searchedMax && /[^\\]"/.test(text.slice(end - blockLength, end))) end += blockLength;
  return Math.min(end, searchedMax);
}

/** The first error of a text that `JSON.parse` has rejected. */
function findSyntaxError(text: string, searchedMax: number): JsonFault {
  let fault: JsonFault = { at: Math.min(text.length, searchedMax), reason: "the error is here or later" };
  let depth = 0;
  // Only an exception ends a visit.
  const stop = (at: number, reason = fault.reason): never => {
    fault = { at, reason };
    throw new SyntaxError(reason);
  };
  const onBegin = (at: number): void => {
    if (++depth > depthMax) stop(at, `objects and arrays are nested more than ${depthMax} deep`);
  };
  const onEnd = (): void => {
    depth--;
  };
  const onError = (code: number, at: number, length: number): void => {
    // The cut may have caused this error.
    if (text.length > searchedMax && at + length >= searchedMax) stop(at);
    const before = text.slice(0, at).trimEnd();
    if (before.endsWith(",") && /[\]}]/.test(text.charAt(at)))
      stop(before.length - 1, "a comma stands before the closing bracket");
    // Python writes these by default.
    if (/^-?(NaN|Infinity)\b/.test(text.slice(at, at + 10))) stop(at, "JSON has neither NaN nor Infinity");
    const isCutOff = at === text.length && before !== "";
    stop(at, reasons[printParseErrorCode(code)] + (isCutOff ? "; the text may have been cut off" : ""));
  };
  const visitor = { onObjectBegin: onBegin, onArrayBegin: onBegin, onObjectEnd: onEnd, onArrayEnd: onEnd, onError };
  try {
    visit(text.slice(0, searchedMax), visitor, { disallowComments: true });
  } catch {
    // `stop` has set the fault.
  }
  return fault;
}
