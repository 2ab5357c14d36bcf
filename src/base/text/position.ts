/**
 * @module
 * The line and column of an offset in a text.
 */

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
