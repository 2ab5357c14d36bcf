/**
 * @module
 * Parses `Content-Encoding`.
 */

/** Words for "not encoded", and the character sets that `TextDecoder` does not know. */
const noCoding = /^(?:|identity|none|binary|[78]bit|utf[-_]?(?:8|16|32)(?:-?[bl]e)?|latin-1)$/;

/**
 * Returns the codings in lower case, in the order in which they were applied. Character sets are omitted: senders often
 * put them here by mistake.
 */
export function contentCodings(header: string | undefined): readonly string[] {
  if (header === undefined) return [];
  const names = header.toLowerCase().replaceAll('"', "").split(",");
  return names.map((name) => name.trim().replace(/^charset=/, "")).filter((name) => !encodesNothing(name));
}

function encodesNothing(name: string): boolean {
  if (noCoding.test(name)) return true;
  try {
    return new TextDecoder(name).encoding !== "";
  } catch {
    // The constructor throws for anything but the name of a character set.
    return false;
  }
}
