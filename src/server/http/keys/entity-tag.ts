/**
 * @module
 * Entity tags (RFC 9110, section 8.8.3). A key's tag is its `modRevision`, in quotes.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";

/** One tag of a list, with its separator. Empty list elements are skipped. */
const listedTag = /\s*(?:,\s*)*(W\/)?"([\x21\x23-\x7e\x80-\xff]*)"\s*(?:,|$)/y;
const revisionPattern = /^[1-9]\d{0,15}$/;

interface EntityTag {
  readonly weak: boolean;
  /** The text between the quotes. */
  readonly opaque: string;
}

export function formatEntityTag(modRevision: number): string {
  return `"${modRevision}"`;
}

export function isAnyTag(field: string): boolean {
  return field === "*" || field.trim() === "*";
}

/**
 * The revisions in an `If-Match` header. Weak and foreign tags match nothing, and are omitted. Throws BAD_REQUEST for a
 * malformed or empty list.
 */
export function parseRevisions(ifMatch: string): readonly number[] {
  const tags = parseTags("If-Match", ifMatch);
  if (tags.length === 0) throw invalidTags("If-Match");
  const revisions = new Set<number>();
  for (const { weak, opaque } of tags) {
    const revision = !weak && revisionPattern.test(opaque) ? Number(opaque) : Number.NaN;
    if (Number.isSafeInteger(revision)) revisions.add(revision);
  }
  return [...revisions];
}

/** Whether a read with this `If-None-Match` finds the key unchanged at `modRevision`: weak tags match too. */
export function isUnchanged(ifNoneMatch: string, modRevision: number): boolean {
  if (isAnyTag(ifNoneMatch)) return true;
  const wanted = String(modRevision);
  return parseTags("If-None-Match", ifNoneMatch).some(({ opaque }) => opaque === wanted);
}

function parseTags(field: string, text: string): readonly EntityTag[] {
  const tags: EntityTag[] = [];
  const list = text.trim();
  listedTag.lastIndex = 0;
  while (listedTag.lastIndex < list.length) {
    const found = listedTag.exec(list);
    if (found === null) throw invalidTags(field);
    tags.push({ weak: found[1] !== undefined, opaque: found[2] ?? "" });
  }
  return tags;
}

function invalidTags(field: string): BalsaError {
  return new BalsaError("BAD_REQUEST", `${field} takes * or a list of ETags, such as "42", "43"`);
}
