/**
 * @module
 * A `JSON.parse` that reports the position and cause of a syntax error.
 */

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

/** The fields of a JSON object. Empty for any other text. */
export function parseJsonFields(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? { ...value } : {};
  } catch {
    return {};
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
export function endOfSpace(text: string, from: number): number {
  return endOf(spaceForm, text, from);
}

const lineFeed = 0x0a;
const carriageReturn = 0x0d;

/** `line 3, column 12`, both from 1. */
export function formatPosition(text: string, at: number): string {
  const { line, column } = positionOf(text, at);
  return `line ${line}, column ${column}`;
}

export function positionOf(text: string, at: number): { readonly line: number; readonly column: number } {
  let line = 1;
  let start = 0;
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

// Scans JSON's tokens (strings, numbers and literals), and explains common mistakes in them.

interface JsonFault {
  /** The offset in UTF-16 code units. */
  readonly at: number;
  readonly why: string;
  /** Set if `why` may quote a word of the text: the reason without that word. */
  readonly unquotedWhy?: string;
}

/** Valid content of a string. The count is bounded, because each repetition takes space on the matcher's stack. */
const stringPartForm = /(?:[ !#-[\]-\uffff]|\\["\\/bfnrt]|\\u[\da-fA-F]{4}){1,4096}/y;
const spaceForm = /[ \t\r\n]*/y;
const numberForm = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const wordForm = /[\p{L}\p{N}_$.+-]+/uy;
const literals: ReadonlySet<string> = new Set(["true", "false", "null"]);
const foreignLiterals: ReadonlySet<string> = new Set(["NaN", "Infinity", "-Infinity", "undefined", "None", "nil"]);
/**
 * Words that are safe to quote in a message. Any other may be part of a secret, if a token file is read as JSON by
 * mistake.
 */
const harmlessWord = /^(?:\p{Lu}?\p{Ll}{1,12}|[\d.+-]{1,20}|0x[\da-fA-F]{1,8})$/u;
/** The first characters of nearly all tokens. */
const usual = '{}[],:"0123456789-tfn';

/** The offset after the string that opens at `from`, or its error. */
function scanString(text: string, from: number): JsonFault | number {
  let at = from + 1;
  for (let end = endOf(stringPartForm, text, at); end > at; end = endOf(stringPartForm, text, at)) at = end;
  const character = text.charAt(at);
  if (character === '"') return at + 1;
  if (character === "\\") return { at, why: "a backslash in a text is written \\\\" };
  if (character !== "") return { at, why: controlReason(character) };
  return { at: from, why: "the text that begins here has no closing quote: it may have been cut off" };
}

function controlReason(character: string): string {
  if (character === "\n" || character === "\r")
    return "the line ends within a text: its closing quote is missing, or a line break that is written \\n";
  if (character === "\t") return "a tab in a text is written \\t";
  return `${nameOf(character)} in a text is written as an escape`;
}

/** The offset after the number at `from`, or its error. */
function scanNumber(text: string, from: number): JsonFault | number {
  const end = endOf(numberForm, text, from);
  const wordEnd = endOf(wordForm, text, from);
  if (end > from && wordEnd <= end) return end;
  return wordFault(from, text.slice(from, wordEnd), "is not a number as JSON writes them, such as 0.5 or -12");
}

/** The offset after `true`, `false` or `null`, or an error for any other word. */
function scanLiteral(text: string, from: number): JsonFault | number {
  const end = endOf(wordForm, text, from);
  const word = text.slice(from, end);
  if (literals.has(word)) return end;
  if (word === "") return { at: from, why: `${nameOf(text.slice(from))} begins no value` };
  const lower = word.toLowerCase();
  if (literals.has(lower)) return { at: from, why: `${word} is written ${lower}` };
  return wordFault(from, word, "is not a value: a string needs double quotes");
}

function wordFault(at: number, word: string, problem: string): JsonFault {
  if (foreignLiterals.has(word)) return { at, why: `JSON has no ${word}` };
  const unquotedWhy = `this ${problem}`;
  return { at, why: harmlessWord.test(word) ? `${word} ${problem}` : unquotedWhy, unquotedWhy };
}

/** The error for a character that other notations allow outside of strings, but JSON does not. */
function foreignSyntaxAt(text: string, at: number): JsonFault | undefined {
  const character = text.charAt(at);
  if (usual.includes(character)) return undefined;
  if (character === "#" || (character === "/" && /[/*]/.test(text[at + 1] ?? "")))
    return { at, why: "JSON has no comments" };
  if (text.startsWith("```", at)) return { at, why: "the marks around code in Markdown are no JSON" };
  if (/['`\u2018-\u201f]/.test(character))
    return { at, why: `strings and names need double quotes ("), not ${character}` };
  if (/[\p{Cc}\p{Cf}\p{Z}]/u.test(character)) return { at, why: `${nameOf(character)} is no white space in JSON` };
  return undefined;
}

/** Names the first character by its code point, since it may be invisible or look like another. */
function nameOf(text: string): string {
  const code = text.codePointAt(0) ?? 0;
  const name = `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
  return /^[\p{C}\p{Z}]/u.test(text) ? `the character ${name}` : `${String.fromCodePoint(code)} (${name})`;
}

/** The offset after the match of a sticky expression at `from`; `from` without a match. */
export function endOf(form: RegExp, text: string, from: number): number {
  form.lastIndex = from;
  return form.test(text) ? form.lastIndex : from;
}
