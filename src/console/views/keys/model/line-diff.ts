/**
 * @module
 * The lines that differ between two values, found with bounded work.
 */

import { diffArrays } from "diff";
import { decodeUtf8 } from "../../../../base/bytes.ts";
import { indentJson, kindOf } from "./value-text.ts";

export interface DiffRun {
  readonly kind: "same" | "removed" | "added";
  readonly lines: readonly string[];
}

export interface LineDiff {
  readonly runs: readonly DiffRun[];
  /** Whether all lines from the first difference to the last count as changed, because too many differ. */
  readonly isCoarse: boolean;
}

export interface ShownLine {
  /** A `gap` stands for unchanged lines, and has no text. */
  readonly kind: DiffRun["kind"] | "gap";
  readonly text: string;
}

export interface DiffLimits {
  /** The unchanged lines on each side of a change. */
  readonly context: number;
  /** The lines of one run of changes, so that removed lines cannot hide those that replace them. */
  readonly runMax: number;
  readonly linesMax: number;
  /** The UTF-16 units of a line. */
  readonly lengthMax: number;
}

/** Myers's algorithm compares up to lines × edits pairs. */
const comparisonsMax = 4_000_000;
const editsMax = 500;
const indentedBytesMax = 256 * 1024;
/** The characters that stay before the first difference in a long line. */
const leadLength = 16;

/** An absent value has no lines. Undefined if a value is binary. */
export function diffOf(before: Uint8Array | undefined, after: Uint8Array | undefined): LineDiff | undefined {
  const texts = textsOf([before, after]);
  if (texts === undefined) return undefined;
  // A final line feed is a line only if the other value lacks it.
  const end = texts.every((text) => text?.endsWith("\n") ?? true) ? -1 : undefined;
  const [old = [], next = []] = texts.map((text) => text?.slice(0, end).split("\n"));
  const shorter = Math.min(old.length, next.length);
  let head = 0;
  while (head < shorter && old[head] === next[head]) head++;
  let tail = 0;
  while (head + tail < shorter && old.at(-1 - tail) === next.at(-1 - tail)) tail++;
  const removed = old.slice(head, old.length - tail);
  const added = next.slice(head, next.length - tail);
  const maxEditLength = Math.min(editsMax, comparisonsMax / (removed.length + added.length));
  const isOneSided = removed.length === 0 || added.length === 0;
  const found = isOneSided ? undefined : diffArrays(removed, added, { maxEditLength });
  const middle: DiffRun[] = found?.map((part) => ({
    kind: part.added ? "added" : part.removed ? "removed" : "same",
    lines: part.value,
  })) ?? [
    { kind: "removed", lines: removed },
    { kind: "added", lines: added },
  ];
  const same = (start: number, end?: number): DiffRun => ({ kind: "same", lines: old.slice(start, end) });
  const runs = [same(0, head), ...middle, same(old.length - tail)].filter(({ lines }) => lines.length > 0);
  return { runs, isCoarse: !isOneSided && found === undefined };
}

/** Two JSON values of one line each are indented, unless that hides their difference. */
function textsOf(values: readonly (Uint8Array | undefined)[]): (string | undefined)[] | undefined {
  const texts = values.map((value) => value && decodeUtf8(value));
  if (texts.some((text, at) => values[at] !== undefined && (text?.includes("\0") ?? true))) return undefined;
  const isCompact = (value: Uint8Array | undefined): boolean =>
    value !== undefined &&
    value.length <= indentedBytesMax &&
    !value.subarray(0, -1).includes(0x0a) &&
    kindOf(value) === "json";
  if (!values.every(isCompact)) return texts;
  const indented = texts.map((text = "") => indentJson(text, Number.POSITIVE_INFINITY));
  return indented[0] === indented[1] ? texts : indented;
}

/** The first changed lines with their context, and the number of changed lines that are left out. */
export function diffExcerptOf({ runs }: LineDiff, limits: DiffLimits): { lines: ShownLine[]; omitted: number } {
  const { context, runMax, linesMax, lengthMax } = limits;
  const lines: ShownLine[] = [];
  let omitted = 0;
  for (const [at, { kind, lines: all }] of runs.entries()) {
    const free = linesMax - lines.length;
    if (kind !== "same") {
      const shown = all.slice(0, Math.max(0, Math.min(runMax, free)));
      const other = runs[kind === "removed" ? at + 1 : at - 1];
      const counterparts = other?.kind === "same" ? undefined : other?.lines;
      lines.push(...shown.map((text, row) => ({ kind, text: fromDifference(text, counterparts?.[row], lengthMax) })));
      omitted += all.length - shown.length;
    } else if (context > 0 && free > 0 && runs.length > 1) {
      const first = all.slice(0, at === 0 ? 0 : context);
      const last = at === runs.length - 1 ? [] : all.slice(Math.max(first.length, all.length - context));
      const gap: ShownLine[] = first.length + last.length < all.length ? [{ kind: "gap", text: "" }] : [];
      lines.push(...first.map((text) => ({ kind, text })), ...gap, ...last.map((text) => ({ kind, text })));
    }
  }
  return { lines, omitted };
}

/** Drops the start of a line if its cut would otherwise hide where it differs from its counterpart. */
function fromDifference(line: string, counterpart: string | undefined, lengthMax: number): string {
  let same = 0;
  while (same < line.length && line[same] === counterpart?.[same]) same++;
  if (same < lengthMax - leadLength) return line;
  return `…${line.slice(same - leadLength).replace(/^\p{Cs}/u, "")}`;
}
