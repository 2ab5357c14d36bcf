/**
 * @module
 * Splits the names of a column where they begin to differ, so that a narrow cell can show those places.
 */

const graphemes = new Intl.Segmenter();
/** The start of a piece is always shown, so a shorter one would gain nothing. */
const pieceLengthMin = 3;
const piecesMax = 4;

/** A piece starts wherever `name` first differs from one of `others`. Of many such places, the outer ones stay. */
export function splitAtDifferences(name: string, others: readonly string[]): string[] {
  const shared = new Set(others.filter((other) => other !== name).map((other) => sharedLength(name, other)));
  const starts = [0];
  for (const cut of Array.from(shared, (at) => boundaryBefore(name, at)).sort((a, b) => a - b))
    if (cut >= (starts.at(-1) ?? 0) + pieceLengthMin) starts.push(cut);
  starts.splice(2, starts.length - piecesMax);
  return starts.map((start, at) => name.slice(start, starts[at + 1]));
}

function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

/** A cut splits no character, and touches no space, which would be escaped at the end of a piece. */
function boundaryBefore(name: string, at: number): number {
  const segments = graphemes.segment(name);
  let cut = segments.containing(Math.min(at, name.length - 1))?.index ?? 0;
  while (cut > 0 && name.slice(cut - 1, cut + 1).includes(" ")) cut = segments.containing(cut - 1)?.index ?? 0;
  return cut;
}
