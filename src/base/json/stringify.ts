/**
 * @module
 * Turns parsed JSON back into text. `JSON.parse` accepts any depth, but `JSON.stringify` overflows the stack.
 */

/** Like `JSON.stringify`, for a value that consists of results of `JSON.parse`. */
export function stringifyParsed(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return stringifyWithoutRecursion(value);
  }
}

function stringifyWithoutRecursion(whole: unknown): string {
  const partOf = (value: unknown): object | string =>
    typeof value === "object" && value !== null ? value : JSON.stringify(value);
  /** Finished text, and the objects and arrays that are still to be written. The next part is the last. */
  const parts = [partOf(whole)];
  let text = "";
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    if (typeof part === "string") {
      text += part;
      continue;
    }
    const isArray = Array.isArray(part);
    text += isArray ? "[" : "{";
    parts.push(isArray ? "]" : "}");
    for (const [at, [name, value]] of [...Object.entries(part).entries()].reverse())
      parts.push(partOf(value), (at === 0 ? "" : ",") + (isArray ? "" : `${JSON.stringify(name)}:`));
  }
  return text;
}
