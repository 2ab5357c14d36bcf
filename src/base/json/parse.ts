/**
 * @module
 * A `JSON.parse` that reports the position and cause of a syntax error.
 */

import { foreignSyntaxAt, type JsonFault, scanLiteral, scanNumber, scanString } from "./token.ts";

export type ParsedJson =
  | { readonly kind: "value"; readonly value: unknown }
  /** `why` starts with the position, as `line 3, column 12: …`. */
  | { readonly kind: "fault"; readonly why: string };

/** Never throws. */
export function parseJsonText(text: string): ParsedJson {
  try {
    return { kind: "value", value: JSON.parse(text) };
  } catch {
    const fault = findSyntaxError(text);
    // Even if the two parsers disagree, the message of `JSON.parse` is not used: it quotes the text.
    const why = fault === undefined ? "it cannot be parsed" : `${formatPosition(text, fault.at)}: ${fault.why}`;
    return { kind: "fault", why };
  }
}

// Finds the first position at which a text stops being JSON (RFC 8259), with a reason that says what to change.

/** What may come next, apart from white space. */
type Expected = "value" | "valueOrEnd" | "name" | "nameOrEnd" | "colon" | "commaOrEnd" | "nothing";

interface Opened {
  readonly bracket: "{" | "[";
  readonly at: number;
}

const closing = { "{": "}", "[": "]" } as const;

/** Returns undefined if the text is valid JSON. */
export function findSyntaxError(text: string): JsonFault | undefined {
  return new Reader(text).read();
}

class Reader {
  readonly #text: string;
  readonly #open: Opened[] = [];
  #at = 0;
  #expected: Expected = "value";
  /** The offset of the last comma, name or value. */
  #lastAt = 0;

  constructor(text: string) {
    this.#text = text;
  }

  read(): JsonFault | undefined {
    for (;;) {
      this.#at = endOfSpace(this.#text, this.#at);
      const character = this.#text.charAt(this.#at);
      if (character === "") return this.#expected === "nothing" ? undefined : this.#cutOff();
      const fault = foreignSyntaxAt(this.#text, this.#at) ?? this.#consume(character);
      if (fault !== undefined) return fault;
    }
  }

  #consume(character: string): JsonFault | undefined {
    switch (this.#expected) {
      case "value":
      case "valueOrEnd":
        return this.#consumeValue(character);
      case "name":
      case "nameOrEnd":
        return this.#consumeName(character);
      case "colon":
        if (character !== ":") return this.#fault("a colon is missing between a name and its value");
        this.#move(1, "value");
        return undefined;
      case "commaOrEnd":
        return this.#consumeCommaOrEnd(character);
      case "nothing":
        return this.#fault("something follows the end of the JSON");
    }
  }

  #consumeValue(character: string): JsonFault | undefined {
    if (character === "{" || character === "[") {
      this.#open.push({ bracket: character, at: this.#at });
      this.#move(1, character === "{" ? "nameOrEnd" : "valueOrEnd");
      return undefined;
    }
    if (character === "]" && this.#expected === "valueOrEnd") return this.#close();
    if (character === "]" && this.#text[this.#lastAt] === ",") return this.#trailingComma("]");
    if ("]},:".includes(character)) return this.#fault(`a value is missing before this ${character}`);
    const isNumber = "-+.0123456789".includes(character);
    const token =
      character === '"'
        ? scanString(this.#text, this.#at)
        : isNumber
          ? scanNumber(this.#text, this.#at)
          : scanLiteral(this.#text, this.#at);
    return this.#skipToken(token, this.#open.length === 0 ? "nothing" : "commaOrEnd");
  }

  #consumeName(character: string): JsonFault | undefined {
    if (character === '"') return this.#skipToken(scanString(this.#text, this.#at), "colon");
    if (character === "}") return this.#expected === "nameOrEnd" ? this.#close() : this.#trailingComma("}");
    if (/[\w$]/.test(character)) return this.#fault("a name needs double quotes");
    return this.#fault("a name in double quotes is missing here");
  }

  #consumeCommaOrEnd(character: string): JsonFault | undefined {
    const opened = this.#open.at(-1);
    if (opened === undefined || character === closing[opened.bracket]) return this.#close();
    if (character === ",") {
      this.#move(1, opened.bracket === "{" ? "name" : "value");
      return undefined;
    }
    if (character === "]" || character === "}")
      return this.#fault(
        `this ${character} is where the ${closing[opened.bracket]} for a ${opened.bracket} is expected`,
      );
    return this.#fault("a comma is missing before this");
  }

  /** Moves past a valid token, or returns its error. */
  #skipToken(token: JsonFault | number, next: Expected): JsonFault | undefined {
    if (typeof token !== "number") return token;
    this.#move(token - this.#at, next);
    return undefined;
  }

  #close(): undefined {
    this.#open.pop();
    this.#move(1, this.#open.length === 0 ? "nothing" : "commaOrEnd");
  }

  #move(length: number, next: Expected): void {
    this.#lastAt = this.#at;
    this.#at += length;
    this.#expected = next;
  }

  #trailingComma(bracket: string): JsonFault {
    return { at: this.#lastAt, why: `a comma stands before the closing ${bracket}, where nothing follows it` };
  }

  #cutOff(): JsonFault {
    const opened = this.#open.at(-1);
    if (opened === undefined) return this.#fault("there is nothing in it");
    return this.#fault(`it ends here, and a ${opened.bracket} is still open: it may have been cut off`);
  }

  #fault(why: string): JsonFault {
    return { at: this.#at, why };
  }
}

/** The offset after the white space that starts at `from`. */
function endOfSpace(text: string, from: number): number {
  let at = from;
  for (;;) {
    const code = text.charCodeAt(at);
    if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return at;
    at++;
  }
}

const [lineFeed, carriageReturn] = [0x0a, 0x0d];

/** `line 3, column 12`, both from 1. */
export function formatPosition(text: string, at: number): string {
  const { line, column } = positionOf(text, at);
  return `line ${line}, column ${column}`;
}

export function positionOf(text: string, at: number): { readonly line: number; readonly column: number } {
  let [line, start] = [1, 0];
  for (let index = 0; index < at; index++) {
    const code = text.charCodeAt(index);
    // In CR LF, the LF ends the line.
    const ends = code === lineFeed || (code === carriageReturn && text.charCodeAt(index + 1) !== lineFeed);
    if (!ends) continue;
    line++;
    start = index + 1;
  }
  return { line, column: at - start + 1 };
}
