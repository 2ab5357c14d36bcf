/**
 * @module
 * Parses a body that may be anything.
 */

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Returns undefined if the bytes are not JSON; each caller reports its own error. */
export function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(decoder.decode(body));
  } catch {
    return undefined;
  }
}

/** Like `parseJson`, for a line that is already decoded. */
export function parseJsonLine(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
