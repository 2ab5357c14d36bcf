/**
 * @module
 * `balsa keys --delimiter`: prints the keys and folders of one level, in one order.
 */

import type { Item, KeyHead } from "../../client/api/item.ts";
import type { KeyRange } from "../../client/call/range.ts";
import type { PageOptions } from "../../client/check/call-options.ts";
import { type FolderRow, rowsOf } from "../../client/inspect/folder-rows.ts";
import type { KeyClient } from "../../client/key-client.ts";
import { jsonField } from "../../client/support/bytes.ts";
import { cellOfBytes, type OutputFormat } from "../io/print.ts";
import { ItemPrinter, writeLine } from "../io/print-items.ts";
import { writeStdout } from "../io/stdout.ts";
import { printTable } from "../io/table.ts";
import { safeBytes } from "../io/terminal.ts";

const pageRows = 1_000;

/** `options.limit` applies to all pages together. */
export async function* readRows(
  client: KeyClient,
  range: KeyRange,
  options: PageOptions,
  values: boolean,
): AsyncGenerator<FolderRow<KeyHead | Item>> {
  let remaining = options.limit ?? Number.POSITIVE_INFINITY;
  let cursor: string | undefined;
  do {
    const next = { ...options, cursor, limit: Math.min(remaining, pageRows) };
    const page = await (values ? client.listPage(range, next) : client.keysPage(range, next));
    const rows = rowsOf(page, options.order);
    yield* rows;
    remaining -= rows.length;
    cursor = page.cursor;
  } while (cursor !== undefined && remaining > 0);
}

/** Like `ItemPrinter`. With values, `simple` prints an empty line after a folder, so that lines still come in pairs. */
export class RowPrinter {
  readonly #output: OutputFormat;
  readonly #values: boolean;
  readonly #items: ItemPrinter;
  readonly #table: string[][] = [];

  constructor(output: OutputFormat, values: boolean) {
    this.#output = output;
    this.#values = values;
    this.#items = new ItemPrinter(output, values);
  }

  /** Returns false once stdout is closed or has failed. */
  async print(row: FolderRow<KeyHead | Item>): Promise<boolean> {
    if (this.#output === "table") {
      this.#table.push([cellOfBytes(row.name), ...this.#detailsOf(row)]);
      return true;
    }
    if (row.kind === "key") return await this.#items.print(row.head);
    if (this.#output === "json")
      return await writeLine(JSON.stringify({ ...jsonField("key", row.name), folder: true }));
    return await writeStdout(Buffer.concat([safeBytes(row.name), Buffer.from(this.#values ? "\n\n" : "\n")]));
  }

  end(): void {
    if (this.#output !== "table") return;
    printTable(["key", "modRevision", "version", "lease", ...(this.#values ? ["value"] : [])], this.#table);
  }

  #detailsOf(row: FolderRow<KeyHead | Item>): string[] {
    if (row.kind === "folder") return Array(this.#values ? 4 : 3).fill("-");
    const { head } = row;
    const value = "value" in head ? [cellOfBytes(head.value)] : [];
    return [String(head.modRevision), String(head.version), head.lease ?? "-", ...value];
  }
}
