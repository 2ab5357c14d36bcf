/**
 * @module
 * Puts names into request paths.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";

/** Browsers remove these segments from a URL, even percent-encoded ones. */
export function isDotSegment(name: string): boolean {
  return name === "." || name === "..";
}

/** Throws BAD_REQUEST for a name that would turn the path into that of another route. */
export function encodePathSegment(name: string): string {
  if (!isDotSegment(name)) return encodeURIComponent(name);
  throw new BalsaError("BAD_REQUEST", `a browser cannot put "${name}" into a path: use the balsa command`);
}
