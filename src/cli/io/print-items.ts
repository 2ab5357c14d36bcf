/**
 * @module
 * Prints items, changes, transactions and leases as `simple`, `table` or `json`.
 */

import type { JsonObject } from "../../base/json/object.ts";
import type { Change } from "../../client/api/change.ts";
import type { GrantedLease } from "../../client/api/held-lease.ts";
import type { Item, KeyHead } from "../../client/api/item.ts";
import type { Lease } from "../../client/api/leases.ts";
import { jsonField } from "../../client/support/bytes.ts";
import { cellOfBytes, type OutputFormat, print, printJson, printListing } from "./print.ts";
import { writeStdout } from "./stdout.ts";
import { printTable, TerminalTable } from "./table.ts";
import { safeBytes, safeText } from "./terminal.ts";

function lines(...parts: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(parts.flatMap((part) => [safeBytes(part), newLine]));
}

const newLine = Buffer.from("\n");

export function writeLine(line: string): Promise<boolean> {
  return writeStdout(safeText(process.stdout, `${line}\n`));
}

/** A terminal shows a table in parts of at most this many rows, or about this many characters. */
const partRowsMax = 1_000;
const partCharsMax = 4 * 1024 * 1024;
const itemColumns = ["modRevision", "version", "lease"];

const batchCharsMin = 32 * 1024;

function itemJson(item: KeyHead | Item): JsonObject {
  const { key, createRevision, modRevision, version, lease, expires } = item;
  const value = "value" in item ? jsonField("value", item.value) : undefined;
  const expiry = expires && { expires: expires.toISOString() };
  // A literal that starts with a spread is several times slower.
  return Object.assign(jsonField("key", key), value, { createRevision, modRevision, version, lease }, expiry);
}

/**
 * Prints a line of JSON per item, many in one write. Stops once stdout is closed or has failed. If `items`
 * throws, the items before that are still printed.
 */
export async function printJsonLines(items: AsyncIterable<Item>, onItem: () => void): Promise<void> {
  let batch = "";
  const flush = async (): Promise<boolean> => {
    const text = batch;
    batch = "";
    return text === "" || (await writeStdout(safeText(process.stdout, text)));
  };
  try {
    for await (const item of items) {
      batch += `${JSON.stringify(itemJson(item))}\n`;
      onItem();
      if (batch.length >= batchCharsMin && !(await flush())) return;
    }
  } finally {
    await flush();
  }
}

/**
 * `simple` prints one line for each key and one for its value. `json` prints one line per item, so listings of any size
 * can be streamed.
 */
export class ItemPrinter {
  readonly #output: OutputFormat;
  readonly #values: boolean;
  readonly #rows: string[][] = [];
  /** The value comes last on a terminal, where a long one would push the other columns out of sight. */
  readonly #terminal: TerminalTable | undefined;
  #partChars = 0;

  constructor(output: OutputFormat, values: boolean) {
    this.#output = output;
    this.#values = values;
    const head = ["key", ...itemColumns, ...(values ? ["value"] : [])];
    this.#terminal = process.stdout.isTTY ? new TerminalTable(head) : undefined;
  }

  /** Returns false once stdout is closed or has failed. */
  async print(item: KeyHead | Item): Promise<boolean> {
    if (this.#output === "json") return await writeLine(JSON.stringify(itemJson(item)));
    const parts = "value" in item ? [item.key, item.value] : [item.key];
    if (this.#output === "simple") return await writeStdout(lines(...parts));
    const [key = "", ...value] = parts.map(cellOfBytes);
    const details = [String(item.modRevision), String(item.version), item.lease ?? "-"];
    if (this.#terminal === undefined) {
      this.#rows.push([key, ...value, ...details]);
      return true;
    }
    this.#rows.push([key, ...details, ...value]);
    this.#partChars += value[0]?.length ?? 0;
    const isFull = this.#rows.length >= partRowsMax || this.#partChars >= partCharsMax;
    return !isFull || (await this.#printPart(this.#terminal));
  }

  async end(): Promise<void> {
    if (this.#output !== "table") return;
    if (this.#terminal !== undefined) await this.#printPart(this.#terminal);
    else printTable(["key", ...(this.#values ? ["value"] : []), ...itemColumns], this.#rows);
  }

  #printPart(table: TerminalTable): Promise<boolean> {
    this.#partChars = 0;
    return writeStdout(table.render(this.#rows.splice(0)));
  }
}

export function changeJson(change: Change): JsonObject {
  const { kind, key, previous, revision, id } = change;
  const item = kind === "put" ? itemJson(change.item) : jsonField("key", key);
  const prev = previous === undefined ? {} : { prev: itemJson(previous) };
  return { kind, revision, id, ...item, ...prev };
}

/**
 * `simple` prints the kind, any previous key and value, the key and the value, one line each. `json` prints one line
 * per change.
 */
export class ChangePrinter {
  readonly #output: OutputFormat;
  #hasPrintedHeader = false;

  constructor(output: OutputFormat) {
    this.#output = output;
  }

  /** Returns false once stdout is closed or has failed. */
  async print(change: Change): Promise<boolean> {
    const { kind, key, previous, revision } = change;
    const value = kind === "put" ? [change.item.value] : [];
    if (this.#output === "json") return await writeLine(JSON.stringify(changeJson(change)));
    if (this.#output === "table") {
      if (!this.#hasPrintedHeader) print("revision\tkind\tkey\tvalue");
      this.#hasPrintedHeader = true;
      return await writeLine([revision, kind, ...[key, ...value].map(cellOfBytes)].join("\t"));
    }
    const before = previous === undefined ? [] : [previous.key, previous.value];
    return await writeStdout(lines(Buffer.from(kind.toUpperCase()), ...before, key, ...value));
  }
}

/**
 * `simple` prints the branch that was taken, then each operation's result as a line of JSON. `json` prints the
 * response.
 */
export function printTransaction(output: OutputFormat, response: JsonObject): void {
  if (output === "json") return printJson(response);
  const { succeeded, results } = response;
  const taken = succeeded === true ? "SUCCESS" : "FAILURE";
  const list: readonly unknown[] = Array.isArray(results) ? results : [];
  if (output === "simple") print(taken);
  if (results === null) process.stderr.write("balsa: it was executed, but its results are too large to be repeated\n");
  if (output === "simple") for (const result of list) printJson(result);
  else
    printTable(
      ["branch", "operation", "result"],
      list.map((result) => [taken, ...cellsOf(result)]),
    );
}

function cellsOf(result: unknown): string[] {
  const [name = "-", value] = Object.entries(typeof result === "object" && result !== null ? result : {})[0] ?? [];
  return [name, JSON.stringify(value)];
}

export function printRenewed(output: OutputFormat, { id, ttlMs }: GrantedLease): void {
  if (output === "json") printJson({ id, ttlMs });
  else print(`lease ${id} lives for ${ttlMs} ms`);
}

/** Prints one line per lease, or an array for `json`. */
export function printLeases(output: OutputFormat, leases: readonly Lease[]): void {
  if (output === "json") {
    const keysOf = ({ keys }: Lease): unknown[] =>
      keys.map((key) => {
        const field = jsonField("key", key);
        return field["key"] ?? field;
      });
    return printJson(leases.map((lease) => ({ ...lease, keys: keysOf(lease) })));
  }
  const columns = ["id", "ttlMs", "remainingMs"] as const;
  const rows = leases.map((lease) => [
    ...columns.map((column) => String(lease[column])),
    lease.keys.map(cellOfBytes).join(" "),
  ]);
  printListing(output, [...columns, "keys"], rows);
}
