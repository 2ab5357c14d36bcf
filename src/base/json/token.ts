/**
 * @module
 * Scans JSON's tokens (strings, numbers and literals), and explains common mistakes in them.
 */

export interface JsonFault {
  /** The offset in UTF-16 code units. */
  readonly at: number;
  readonly why: string;
}

/** Valid content of a string. The count is bounded, because each repetition takes space on the matcher's stack. */
const stringPartForm = /(?:[ !#-[\]-\uffff]|\\["\\/bfnrt]|\\u[\da-fA-F]{4}){1,4096}/y;
const numberForm = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const wordForm = /[\p{L}\p{N}_$.+-]+/uy;
const literals: ReadonlySet<string> = new Set(["true", "false", "null"]);
const foreignLiterals: ReadonlySet<string> = new Set(["NaN", "Infinity", "undefined", "None", "nil"]);
/**
 * Words that are safe to quote in a message. Any other may be part of a secret, if a token file is read as JSON by
 * mistake.
 */
const harmlessWord = /^(?:\p{Lu}?\p{Ll}{1,12}|[\d.+-]{1,20}|0x[\da-fA-F]{1,8})$/u;
/** The first characters of nearly all tokens. */
const usual = '{}[],:"0123456789-tfn';

/** The offset after the string that opens at `from`, or its error. */
export function scanString(text: string, from: number): JsonFault | number {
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
export function scanNumber(text: string, from: number): JsonFault | number {
  const end = endOf(numberForm, text, from);
  const wordEnd = endOf(wordForm, text, from);
  if (end > from && wordEnd <= end) return end;
  const word = wordForMessage(text.slice(from, wordEnd));
  return { at: from, why: `${word} is not a number as JSON writes them, such as 0.5 or -12` };
}

/** The offset after `true`, `false` or `null`, or an error for any other word. */
export function scanLiteral(text: string, from: number): JsonFault | number {
  const end = endOf(wordForm, text, from);
  const word = text.slice(from, end);
  if (literals.has(word)) return end;
  if (word === "") return { at: from, why: `${nameOf(text.slice(from))} begins no value` };
  const lower = word.toLowerCase();
  if (literals.has(lower)) return { at: from, why: `${word} is written ${lower}` };
  if (foreignLiterals.has(word)) return { at: from, why: `JSON has no ${word}` };
  return { at: from, why: `${wordForMessage(word)} is not a value: a string needs double quotes` };
}

function wordForMessage(word: string): string {
  return harmlessWord.test(word) ? word : "this";
}

/** The error for a character that other notations allow outside of strings, but JSON does not. */
export function foreignSyntaxAt(text: string, at: number): JsonFault | undefined {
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

function endOf(form: RegExp, text: string, from: number): number {
  form.lastIndex = from;
  return form.test(text) ? form.lastIndex : from;
}
