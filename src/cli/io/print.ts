/**
 * @module
 * Prints the responses of client commands as `simple`, `table` or `json`.
 */

import { isUtf8 } from "node:buffer";
import { textOf } from "../../base/bytes.ts";
import type { JsonObject } from "../../base/json/object.ts";
import { isObject } from "../../base/json/object.ts";
import type { ListedMember, Member } from "../../client/api/members.ts";
import type { KeyValue } from "../../client/balsa-client.ts";
import { jsonField } from "../../client/support/bytes.ts";
import { baseOf } from "../../client/transport/endpoints.ts";
import { writeOut } from "./stdout.ts";
import { escapeControls, printTable } from "./table.ts";
import { safeBytes, safeText } from "./terminal.ts";

export type OutputFormat = "simple" | "table" | "json";

export interface EndpointStatus {
  readonly endpoint: URL;
  readonly status: JsonObject;
}

/** Prints only the bytes, so they can be piped. On a terminal it escapes them, and adds a newline. */
export function printBytes(bytes: Uint8Array): void {
  writeOut(safeBytes(bytes));
  if (process.stdout.isTTY) writeOut("\n");
}

export function printValue(output: OutputFormat, key: string, found: KeyValue): void {
  if (output === "simple") return printBytes(found.value);
  const { value, modRevision, revision, expires } = found;
  if (output === "json") printJson({ key, ...jsonField("value", value), modRevision, revision, expires });
  else printTable(["key", "value", "modRevision"], [[key, cellOfBytes(value), String(modRevision)]]);
}

const statusColumns = ["id", "role", "term", "leader", "commitIndex", "appliedIndex", "revision", "version"] as const;

/** Prints one line per node. `json` prints an array of the responses, each with its endpoint. */
export function printStatus(output: OutputFormat, responses: readonly EndpointStatus[]): void {
  if (output === "json")
    return printJson(responses.map(({ endpoint, status }) => ({ endpoint: baseOf(endpoint), ...status })));
  const rows = responses.map(({ endpoint, status }) => [
    baseOf(endpoint),
    ...statusColumns.map((column) => cellOf(column, status[column])),
  ]);
  printListing(output, ["endpoint", ...statusColumns], rows);
}

const memberColumns = ["id", "role", "leader", "healthy", "matchIndex", "httpAddr", "raftAddr"] as const;

/** Prints one line per member, or an array for `json`. */
export function printMembers(output: OutputFormat, members: readonly ListedMember[]): void {
  if (output === "json") return printJson(members);
  const rows = members.map((member) => memberColumns.map((column) => String(member[column] ?? "-")));
  printListing(output, memberColumns, rows);
}

/** Prints one line per row, or the unformatted rows as an array for `json`. */
export function printRows<Row>(
  output: OutputFormat,
  rows: readonly Row[],
  cellsOf: (row: Row) => Readonly<Record<string, string>>,
): void {
  if (output === "json") return printJson(rows);
  const cells = rows.map(cellsOf);
  printListing(output, Object.keys(cells[0] ?? {}), cells.map(Object.values));
}

/** Prints a table, or lines such as `n1 role=voter healthy=true`. */
export function printListing(output: "simple" | "table", head: readonly string[], rows: readonly string[][]): void {
  if (output === "table") return printTable(head, rows);
  for (const row of rows) print(row.map((cell, at) => (at === 0 ? cell : `${head[at]}=${cell}`)).join(" "));
}

/** Prints the result of a command: `line` for `simple`, `json`, or a table of one row with these fields of `json`. */
export function printResult<Result extends object>(
  output: OutputFormat,
  line: string,
  json: Result,
  columns: readonly (keyof Result & string)[],
): void {
  if (output === "simple") print(line);
  else if (output === "json") printJson(json);
  else printTable(columns, [columns.map((column) => String(json[column]))]);
}

/** Prints a member after a change. */
export function printMember(output: OutputFormat, member: Member): void {
  printResult(output, "OK", member, ["id", "role", "httpAddr", "raftAddr"]);
}

/** Confirms an operation. `table` and `json` also print its subject. */
export function printDone(output: OutputFormat, subject: Readonly<Record<string, string>>): void {
  printResult(output, "OK", subject, Object.keys(subject));
}

function cellOf(column: (typeof statusColumns)[number], value: unknown): string {
  if (column === "leader") return isObject(value) && typeof value["id"] === "string" ? value["id"] : "-";
  return typeof value === "string" || typeof value === "number" ? String(value) : "-";
}

/** Formats any bytes as a single line. */
export function cellOfBytes(bytes: Uint8Array): string {
  return escapeControls(isUtf8(bytes) ? textOf(bytes) : `base64:${bytes.toBase64()}`);
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value));
}

export function print(line: string): void {
  writeOut(safeText(process.stdout, `${line}\n`));
}
