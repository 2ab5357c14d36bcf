/**
 * @module
 * `.env` files. Shells, Docker Compose and dotenv each have a dialect: a value that they commonly read differently is
 * rejected. Errors never show a value, since it may be a secret.
 */

import { positionOf } from "../../../base/text/position.ts";
import { bytesOf } from "../../../client/support/bytes.ts";
import type { Warn } from "./import-entry.ts";
import { ImportError, type ImportedItem } from "./import-line.ts";

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", '"': '"', "\\": "\\", $: "$" };
const literalAdvice = "put the value in single quotes to store it as written";

/** A name that is set twice gets the later value. Throws an ImportError. */
export function itemsOfEnv(file: string, warn: Warn): readonly ImportedItem[] {
  const text = `${file.replace(/\r\n?/g, "\n")}\n`;
  const assignment = /[ \t]*(?:export[ \t]+)?([\p{L}\p{N}_./-]+)[ \t]*=/uy;
  const values = new Map<string, string>();
  for (let at = 0; at < text.length; at = text.indexOf("\n", at) + 1) {
    if (isBlank(restOfLine(text, at))) continue;
    assignment.lastIndex = at;
    const [, name] = assignment.exec(text) ?? [];
    try {
      if (name === undefined) throw new ImportError("it is neither JSON nor NAME=value, as in a .env file");
      const { value, end } = valueAt(text, assignment.lastIndex);
      if (values.has(name) && values.get(name) !== value) warn(`${name} is set twice: the later value is used`);
      values.set(name, value);
      at = end;
    } catch (cause) {
      if (!(cause instanceof ImportError)) throw cause;
      throw new ImportError(`line ${positionOf(text, at).line}: ${cause.message}`);
    }
  }
  return Array.from(values, ([name, value]) => ({ key: bytesOf(name), value: bytesOf(value), hadLease: false }));
}

function restOfLine(text: string, at: number): string {
  return text.slice(at, text.indexOf("\n", at));
}

/** Empty, or a comment. */
function isBlank(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

/** `end` is an offset in the value's last line. */
function valueAt(text: string, at: number): { readonly value: string; readonly end: number } {
  const line = restOfLine(text, at);
  const quote = line.trimStart()[0];
  if (quote !== '"' && quote !== "'") return { value: unquoted(line), end: at };
  const start = at + line.indexOf(quote) + 1;
  let end = start;
  while (end < text.length && text[end] !== quote) end += quote === '"' && text[end] === "\\" ? 2 : 1;
  if (end >= text.length) throw new ImportError("the quote is never closed");
  if (!isBlank(restOfLine(text, end + 1))) throw new ImportError("text follows the closing quote");
  const inside = text.slice(start, end);
  return { value: quote === "'" ? inside : unescaped(inside), end };
}

function unquoted(line: string): string {
  const comment = line.search(/\s#/);
  const value = (comment < 0 ? line : line.slice(0, comment)).trim();
  if (value.includes("#")) throw new ImportError(`# could start a comment or belong to the value: ${literalAdvice}`);
  if (value.startsWith("`")) throw new ImportError(`backticks could be quotes or a command: ${literalAdvice}`);
  if (value.endsWith("\\")) throw new ImportError(`the last backslash could continue the line: ${literalAdvice}`);
  rejectVariables(value);
  return value;
}

function unescaped(inside: string): string {
  rejectVariables(inside.replace(/\\./gs, " "));
  return inside.replace(/\\(.)/gs, (_, character: string) => {
    const meaning = escapes[character];
    if (meaning === undefined) throw new ImportError(`a backslash could be an escape or itself: ${literalAdvice}`);
    return meaning;
  });
}

function rejectVariables(value: string): void {
  if (/\$[\w{($]/.test(value))
    throw new ImportError(`$ could start a variable, and variables are not expanded: ${literalAdvice}`);
}
