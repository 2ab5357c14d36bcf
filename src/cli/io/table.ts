/**
 * @module
 * Tables: aligned and coloured on a terminal, and in a fixed plain form anywhere else.
 */

import { writeOut } from "./stdout.ts";
import { countColumns, escapeLine, paint, type TerminalTone } from "./terminal.ts";

type Row = readonly string[];

/** A wider cell shifts the rest of its own row, so that one long key does not make every row wrap. */
const columnWidthMax = 80;

/** By column and cell. Keys, values and names are never coloured by their content. */
const tones: ReadonlyMap<string, TerminalTone> = new Map([
  ["role leader", "good"],
  ["role candidate", "warning"],
  ["role preCandidate", "warning"],
  ["leader true", "good"],
  ["leader -", "bad"],
  ["healthy true", "good"],
  ["healthy false", "bad"],
  ["admin true", "warning"],
  ["state dead", "bad"],
  ["paused true", "warning"],
  ["is sound", "good"],
  ["is damaged", "bad"],
  ["status valid", "good"],
  ["status expiring", "warning"],
  ["status expired", "bad"],
  ["status not-yet-valid", "bad"],
]);

/** Pads each column to its widest cell. Control characters are escaped, so a value cannot forge rows. */
export function printTable(head: Row, rows: readonly Row[]): void {
  if (process.stdout.isTTY) writeOut(new TerminalTable(head).render(rows));
  else for (const line of plainLines(head, rows)) writeOut(`${line}\n`);
}

/** Scripts read this form, so it must not change. */
function plainLines(head: Row, rows: readonly Row[]): readonly string[] {
  const lines = [head, ...rows].map((row) => row.map(escapeControls));
  const widths = head.map((_, column) => lines.reduce((width, line) => Math.max(width, line[column]?.length ?? 0), 0));
  const rule = widths.map((width) => "-".repeat(width));
  return [lines[0] ?? [], rule, ...lines.slice(1)].map((line) =>
    line
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}

export function escapeControls(cell: string): string {
  return cell.replace(/\p{Cc}/gu, (character) => JSON.stringify(character).slice(1, -1));
}

/** Can be rendered in parts, so a long listing needs little memory. A later part may widen a column. */
export class TerminalTable {
  readonly #head: Row;
  #widths: readonly number[];
  #hasHeader = false;

  constructor(head: Row) {
    this.#head = head;
    this.#widths = head.map(countColumns);
  }

  /** Returns whole lines. The first part starts with the header, or says that there are no rows. */
  render(rows: readonly Row[]): string {
    if (rows.length === 0) return this.#hasHeader ? "" : `${paint("(none)", "faint")}\n`;
    const escaped = rows.map((row) => row.map(escapeLine));
    this.#widths = this.#widths.map((before, column) =>
      escaped
        .map((row) => countColumns(row[column] ?? ""))
        .reduce((widest, width) => (width > columnWidthMax ? widest : Math.max(widest, width)), before),
    );
    const rule = this.#widths.map((width) => "-".repeat(width));
    const header = this.#hasHeader ? [] : [this.#line(this.#head, () => "heading"), this.#line(rule, () => "faint")];
    this.#hasHeader = true;
    const toneOf = (cell: string, column: number): TerminalTone | undefined =>
      tones.get(`${this.#head[column]} ${cell}`);
    return [...header, ...escaped.map((row) => this.#line(row, toneOf))].join("");
  }

  #line(row: Row, toneOf: (cell: string, column: number) => TerminalTone | undefined): string {
    const cells = row.map((cell, column) => {
      const padding = column === row.length - 1 ? 0 : Math.max(0, (this.#widths[column] ?? 0) - countColumns(cell));
      return `${paint(cell, toneOf(cell, column))}${" ".repeat(padding)}`;
    });
    return `${cells.join("  ")}\n`;
  }
}

/** One record on a terminal, with a line for each field. */
export function printRecord(fields: Readonly<Record<string, string>>): void {
  const width = Math.max(...Object.keys(fields).map(countColumns));
  for (const [name, value] of Object.entries(fields)) {
    const cell = paint(escapeLine(value), tones.get(`${name} ${value}`));
    writeOut(`${paint(name, "heading")}${" ".repeat(width - name.length)}  ${cell}\n`);
  }
}
