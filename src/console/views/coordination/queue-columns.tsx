/**
 * @module
 * The columns that the tables of a queue share.
 */

import type { VNode } from "preact";
import type { FinishedRow, ItemRow } from "../../../client/inspect/queues.ts";
import { textOfStart } from "../../../client/inspect/value-starts.ts";
import { type Column, formatBytes, KeyText, visibleText } from "../../ui/index.ts";
import { Moment } from "./listing.tsx";

export const shownBytesMax = 80;

/** Stored text that is cut to the width of its column. */
export function Clipped({
  text,
  kind,
}: {
  readonly text: string;
  readonly kind?: "short" | "long" | "at-start";
}): VNode {
  return (
    <div class={`clipped ${kind ?? ""}`} title={visibleText(text)}>
      <KeyText value={text} max={256} />
    </div>
  );
}

export const idColumn: Column<ItemRow> = { header: "Id", cell: ({ id }) => <Clipped text={id} kind="at-start" /> };
const orderingKeyColumn: Column<ItemRow> = {
  header: "Ordering key",
  optional: true,
  cell: ({ orderingKey }) => orderingKey !== undefined && <Clipped text={orderingKey} kind="short" />,
};
export const valueColumn: Column<ItemRow> = {
  header: "Value",
  optional: true,
  cell: ({ value }) => {
    if (value === undefined) return undefined;
    const text = textOfStart(value);
    return text === undefined ? <span class="muted">binary, {formatBytes(value.size)}</span> : <Clipped text={text} />;
  },
};

/** The id, the ordering key if any row has one, the value, and then `others`. */
export function itemColumns<Row extends ItemRow>(rows: readonly Row[], others: readonly Column<Row>[]): Column<Row>[] {
  const hasLines = rows.some(({ orderingKey }) => orderingKey !== undefined);
  return [idColumn, ...(hasLines ? [orderingKeyColumn] : []), valueColumn, ...others];
}

export function finishedColumn(header: string): Column<FinishedRow> {
  return { header, cell: ({ finishedAt }) => finishedAt && <Moment atMs={finishedAt.getTime()} /> };
}
