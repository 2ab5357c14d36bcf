/**
 * @module
 * The source of a key or certificate: a file's path, or its content.
 */

export type PemSource = string | Uint8Array;

/** Undefined if the source is not a path. */
export function pathOf(source: PemSource): string | undefined {
  return typeof source === "string" && !source.includes("-----BEGIN") ? source : undefined;
}

/** The source's name for messages, which never show a key. `what` is used if there is no path. */
export function describeSource(source: PemSource, what: string): string {
  return pathOf(source) ?? `the ${what} given as text`;
}
