/**
 * @module
 * Where something stands in a text, as editors count.
 */

const [lineFeed, carriageReturn] = [0x0a, 0x0d];

/** `line 3, column 12`, both from 1. */
export function placeOf(text: string, at: number): string {
  const { line, column } = positionOf(text, at);
  return `line ${line}, column ${column}`;
}

export function positionOf(text: string, at: number): { readonly line: number; readonly column: number } {
  let [line, start] = [1, 0];
  for (let index = 0; index < at; index++) {
    const code = text.charCodeAt(index);
    // Of a carriage return and a line feed, the second ends the line.
    const ends = code === lineFeed || (code === carriageReturn && text.charCodeAt(index + 1) !== lineFeed);
    if (!ends) continue;
    line++;
    start = index + 1;
  }
  return { line, column: at - start + 1 };
}
