/**
 * @module
 * Suggests the intended name for a misspelt one.
 */

/**
 * The candidate with the smallest edit distance, if that is at most a third of its letters (or 1); otherwise undefined.
 */
export function nearest(given: string, candidates: readonly string[]): string | undefined {
  const plain = lettersOf(given);
  let best: string | undefined;
  let fewest = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const letters = lettersOf(candidate);
    const edits = editDistance(plain, letters);
    if (edits >= fewest || edits > Math.max(1, letters.length / 3)) continue;
    best = candidate;
    fewest = edits;
  }
  return best;
}

/** Ignores case and all but letters, so that `logLevel` and `log_level` match `log-level`. */
export function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[^a-z]/g, "");
}

/** The edit distance (optimal string alignment): insertions, deletions, replacements, and swaps of adjacent letters. */
function editDistance(from: string, to: string): number {
  let before: readonly number[] = [];
  let row = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let at = 1; at <= from.length; at++) {
    const next = [at];
    for (let column = 1; column <= to.length; column++) {
      const replaced = (row[column - 1] ?? 0) + (from[at - 1] === to[column - 1] ? 0 : 1);
      const isSwap = from[at - 1] === to[column - 2] && from[at - 2] === to[column - 1];
      const swapped = isSwap ? (before[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY;
      next.push(Math.min((row[column] ?? 0) + 1, (next[column - 1] ?? 0) + 1, replaced, swapped));
    }
    before = row;
    row = next;
  }
  return row[to.length] ?? 0;
}
