/**
 * @module
 * Shows a key, a value or any other stored text. It is never HTML, and invisible characters are escaped.
 */

import type { VNode } from "preact";
import { segmentsOf } from "./visible-text.ts";

interface KeyTextProps {
  readonly value: string | Uint8Array;
  /** Keeps line feeds and tabs. */
  readonly multiline?: boolean;
  /** Cuts the text after this many bytes, or UTF-16 units of a string. */
  readonly max?: number;
  /** Whether `value` lacks the start of the text. */
  readonly isExcerpt?: boolean;
}

export function KeyText({
  value,
  multiline = false,
  max = Number.POSITIVE_INFINITY,
  isExcerpt = false,
}: KeyTextProps): VNode {
  const isCut = value.length > max;
  const shown = isCut ? value.slice(0, boundaryBefore(value, max)) : value;
  const segments = segmentsOf(shown, multiline, { start: isExcerpt, end: isCut });
  return (
    <bdi class="key-text" dir="ltr">
      {isExcerpt && <span class="muted">…</span>}
      {segments.map(({ text, isEscape }) => (isEscape ? <span class="escape">{text}</span> : text))}
      {isCut && <span class="muted">…</span>}
    </bdi>
  );
}

/** Moves a cut back to the start of the character that it would split. */
function boundaryBefore(value: string | Uint8Array, cut: number): number {
  if (typeof value === "string") return (value.codePointAt(cut - 1) ?? 0) > 0xffff ? cut - 1 : cut;
  let at = cut;
  while (at > Math.max(cut - 3, 0) && ((value[at] ?? 0) & 0xc0) === 0x80) at--;
  return at;
}
