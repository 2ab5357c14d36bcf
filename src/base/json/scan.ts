/**
 * @module
 * What `JSON.parse` cannot do: read several documents from one text, find inexact integers, and limit the depth.
 */

/** Every bracket, brace and number outside of strings, with its offset. */
function* tokensIn(text: string): Generator<{ readonly mark: string; readonly at: number }, void, void> {
  const pattern = /["{}[\]]|-?\d[\d.eE+-]*/g;
  for (let found = pattern.exec(text); found !== null; found = pattern.exec(text)) {
    if (found[0] !== '"') {
      yield { mark: found[0], at: found.index };
      continue;
    }
    let end = found.index + 1;
    while (end < text.length && text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
    pattern.lastIndex = end + 1;
  }
}

/** Splits the text after each top-level object or array. The parts are not validated. */
export function* documentsIn(text: string): Generator<{ readonly text: string; readonly at: number }, void, void> {
  let start = 0;
  let depth = 0;
  for (const { mark, at } of tokensIn(text)) {
    if (mark === "{" || mark === "[") depth += 1;
    if (mark !== "}" && mark !== "]") continue;
    depth -= 1;
    if (depth > 0) continue;
    yield { text: text.slice(start, at + 1), at: start };
    [start, depth] = [at + 1, 0];
  }
  if (text.slice(start).trim() !== "") yield { text: text.slice(start), at: start };
}

/**
 * Whether valid JSON has an integer that comes out with other digits once JavaScript has parsed it, as most do above
 * 2⁵³. Nothing that `JSON.stringify` writes has one.
 */
export function hasInexactInteger(json: string): boolean {
  if (!/\d{16}/.test(json)) return false;
  for (const { mark } of tokensIn(json)) if (/^-?\d{16,}$/.test(mark) && String(Number(mark)) !== mark) return true;
  return false;
}

/** Whether objects and arrays are nested more than `depthMax` deep. The UTF-8 need not be valid JSON. */
export function nestsDeeperThan(depthMax: number, json: Uint8Array): boolean {
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < json.length && depth <= depthMax; at++) {
    const mark = String.fromCharCode(json[at] ?? 0);
    if (mark === '"') isInString = !isInString;
    else if (isInString) at += Number(mark === "\\");
    else if (mark === "{" || mark === "[") depth += 1;
    else if (mark === "}" || mark === "]") depth -= 1;
  }
  return depth > depthMax;
}
