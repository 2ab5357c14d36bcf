/**
 * @module
 * `.env` files. Shells, Docker Compose and dotenv each have a dialect: a value that they commonly read differently is
 * rejected. Errors never show a value, since it may be a secret.
 */

import { bytesOf } from "../../base/bytes.ts";
import { positionOf } from "../../base/text/position.ts";
import type { Warn } from "./import-entry.ts";
import { ImportError, type ImportedItem } from "./import-line.ts";

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", '"': '"' };
/** In `"C:\new"` and `".\reports"`, the backslash is hardly meant as an escape. */
const windowsPath = /^(?:[A-Za-z]:|\.\.?)\\[nr]/;
const badLinesMax = 20;

/** A name that is set twice gets the later value. Throws an ImportError with a line for each bad one. */
export function itemsOfEnv(file: string, warn: Warn): readonly ImportedItem[] {
  const text = `${file.replace(/\r\n?/g, "\n")}\n`;
  const assignment = /[ \t]*(?:export[ \t]+)?([\p{L}\p{N}_./-]+)[ \t]*=/uy;
  const values = new Map<string, string>();
  const problems: string[] = [];
  for (let at = 0; at < text.length && problems.length <= badLinesMax; at = text.indexOf("\n", at) + 1) {
    if (isBlank(restOfLine(text, at))) continue;
    assignment.lastIndex = at;
    const [, name] = assignment.exec(text) ?? [];
    const start = at;
    try {
      if (name === undefined) throw new ImportError("it is neither JSON nor NAME=value, as in a .env file");
      const written = writtenAt(text, assignment.lastIndex);
      at = written.end;
      const value = meaningOf(written);
      if (values.has(name) && values.get(name) !== value) warn(`${name} is set twice: the later value is used`);
      values.set(name, value);
    } catch (cause) {
      if (!(cause instanceof ImportError)) throw cause;
      const { line } = positionOf(text, start);
      problems.push(
        problems.length < badLinesMax ? `line ${line}: ${cause.message}` : `and more, from line ${line} on`,
      );
    }
  }
  if (problems.length > 0) throw new ImportError(problems.join("\n"));
  return Array.from(values, ([name, value]) => ({ key: bytesOf(name), value: bytesOf(value), hadLease: false }));
}

function restOfLine(text: string, at: number): string {
  return text.slice(at, text.indexOf("\n", at));
}

/** Empty, or a comment. */
function isBlank(line: string): boolean {
  return /^\s*(#|$)/.test(line);
}

/** A value as the file has it. */
interface Written {
  readonly quote?: string;
  /** The text in the quotes. Without quotes, the rest of the line. */
  readonly inside: string;
  /** The rest of the line after the closing quote. */
  readonly after: string;
  /** An offset in the value's last line. */
  readonly end: number;
}

function writtenAt(text: string, at: number): Written {
  const line = restOfLine(text, at);
  const quote = line.trimStart()[0];
  if (quote !== '"' && quote !== "'") return { inside: line, after: "", end: at };
  const start = at + line.indexOf(quote) + 1;
  let end = start;
  while (end < text.length && text[end] !== quote) end += quote === '"' && text[end] === "\\" ? 2 : 1;
  if (end >= text.length) throw new ImportError("the quote is never closed");
  return { quote, inside: text.slice(start, end), after: restOfLine(text, end + 1), end };
}

function meaningOf({ quote, inside, after }: Written): string {
  if (quote === undefined) return unquoted(inside);
  if (after.startsWith("#"))
    throw new ImportError(
      "# after the closing quote could start a comment or belong to the value: " +
        "put a space before a comment, or use the other kind of quotes",
    );
  if (!isBlank(after)) throw new ImportError("text follows the closing quote");
  return quote === "'" ? inside : unescaped(inside);
}

function unquoted(line: string): string {
  const comment = line.search(/\s#/);
  const value = (comment < 0 ? line : line.slice(0, comment)).trim();
  if (value.includes("#")) throw ambiguous("# could start a comment or belong to the value", value);
  if (value.startsWith("`")) throw ambiguous("backticks could be quotes or a command", value);
  if (value.endsWith("\\")) throw ambiguous("the last backslash could continue the line", value);
  rejectVariables(value);
  return value;
}

function unescaped(inside: string): string {
  if (windowsPath.test(inside)) throw ambiguous("a backslash could be an escape or a part of a path", inside);
  const value = inside.replace(/\\(.)/gs, (_, character: string) => {
    const meaning = escapes[character];
    if (meaning === undefined) throw ambiguous("a backslash could be an escape or itself", inside);
    return meaning;
  });
  rejectVariables(value);
  return value;
}

function rejectVariables(value: string): void {
  if (/\$[\w{($]/.test(value)) throw ambiguous("$ could start a variable, and variables are not expanded", value);
}

function ambiguous(problem: string, value: string): ImportError {
  const advice = value.includes("'")
    ? "single quotes cannot hold this value, so import it from JSON, or use balsa put"
    : "put the value in single quotes to store it as written";
  return new ImportError(`${problem}: ${advice}`);
}
