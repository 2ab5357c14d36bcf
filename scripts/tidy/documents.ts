/**
 * @module
 * Checks that documents, and comments that cite them, name only files and headings that exist.
 */

import { posix } from "node:path";

export interface Flaw {
  /** From 1. */
  readonly line: number;
  readonly why: string;
}

/** Returns a file's text: undefined if the file does not exist, "" if it is not a document. */
export type ReadFile = (path: string) => string | undefined;

const lineWidthMax = 120;
const sentenceWordsMax = 40;
/** Files that are exempt from these two limits. */
const unedited = /^scripts\//;
/** `[words](target#anchor)`; either part of the target may be missing. */
const link = /\]\((?<target>[^)#\s]*)(?:#(?<anchor>[^)\s]*))?\)/g;
/**
 * A page under `docs`, `src` or `test`, or one in capitals like the README. An optional `, "Heading"` follows, which
 * may wrap to the next line.
 */
const citation = /(?<![\w./-])(?<path>(?:(?:docs|src|test)\/[\w./-]+|[A-Z]{3,})\.md)(?:,[\s*/]+"(?<heading>[^"]+)")?/g;

/** Finds broken links, and prose that is hard to read. `file` is relative to the root. */
export function flawsOfDocument(file: string, text: string, read: ReadFile): readonly Flaw[] {
  const flaws: Flaw[] = [];
  for (const { line, content } of proseOf(text)) {
    for (const { groups } of content.matchAll(link)) {
      const { target = "", anchor } = groups ?? {};
      if (/^[a-z]+:/.test(target)) continue;
      const why = missing(target === "" ? file : posix.join(posix.dirname(file), target), anchor, read);
      if (why !== undefined) flaws.push({ line, why: `a link to ${why}` });
    }
  }
  return unedited.test(file) ? flaws : [...flaws, ...clumsyProse(text)];
}

/** Finds lines that are too wide and sentences that are too long. Skips tables. */
function* clumsyProse(text: string): Generator<Flaw> {
  let paragraph = { line: 1, content: "" };
  for (const { line, content } of [...proseOf(text), { line: 0, content: "" }]) {
    const isTable = content.startsWith("|");
    if (!isTable && content.length > lineWidthMax) {
      yield { line, why: `${content.length} characters; a line of prose has at most ${lineWidthMax}` };
    }
    if (!isTable && /^\s*(?!(?:[-*]|\d+\.) )[^#\s]/.test(content)) {
      paragraph =
        paragraph.content === "" ? { line, content } : { ...paragraph, content: `${paragraph.content} ${content}` };
      continue;
    }
    for (const sentence of paragraph.content.split(/(?<=[.!?:]\**)\s+(?=\W*[A-Z]|`)/)) {
      const words = sentence.trim().split(/\s+/).length;
      if (words <= sentenceWordsMax) continue;
      yield { line: paragraph.line, why: `a sentence of ${words} words; at most ${sentenceWordsMax}` };
    }
    paragraph = { line, content: isTable ? "" : content };
  }
}

/**
 * Checks citations in comments and messages. In tests, which invent pages, only comments are checked. A page without a
 * folder is also looked up next to the file.
 */
export function flawsOfCitations(file: string, text: string, read: ReadFile): readonly Flaw[] {
  const flaws: Flaw[] = [];
  const lines = text.split("\n");
  for (const { index, groups } of text.matchAll(citation)) {
    const line = text.slice(0, index).split("\n").length;
    if (file.startsWith("test/") && !/^\s*(?:\*|\/\*|\/\/)/.test(lines[line - 1] ?? "")) continue;
    const { path = "", heading } = groups ?? {};
    const page = read(path) ?? read(posix.join(posix.dirname(file), path));
    const wanted = heading?.replaceAll(/\s*\n[\s*/]*/g, " ");
    if (page !== undefined && (wanted === undefined || headingsOf(page).includes(wanted))) continue;
    const what = wanted === undefined ? path : `${path}, "${wanted}"`;
    flaws.push({ line, why: `cites ${what}, which does not exist` });
  }
  return flaws;
}

function missing(path: string, anchor: string | undefined, read: ReadFile): string | undefined {
  const page = read(path);
  if (page === undefined) return `${path}, which does not exist`;
  if (anchor === undefined || anchorsOf(page).has(anchor)) return undefined;
  return `#${anchor}, a heading that ${path} does not have`;
}

/** Lines outside code. */
function* proseOf(text: string): Generator<{ readonly line: number; readonly content: string }> {
  let inCode = false;
  for (const [at, content] of text.split("\n").entries()) {
    if (/^\s*```/.test(content)) inCode = !inCode;
    else if (!inCode) yield { line: at + 1, content };
  }
}

function headingsOf(text: string): readonly string[] {
  return [...proseOf(text)].flatMap(({ content }) => {
    const [, heading] = /^#+ (.+)$/.exec(content) ?? [];
    return heading === undefined ? [] : [heading.replaceAll("`", "")];
  });
}

/** Anchors as GitHub generates them: the second heading with the same name ends in `-1`. */
function anchorsOf(text: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const heading of headingsOf(text)) {
    const anchor = heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-");
    let unique = anchor;
    for (let count = 1; anchors.has(unique); count++) unique = `${anchor}-${count}`;
    anchors.add(unique);
  }
  return anchors;
}
