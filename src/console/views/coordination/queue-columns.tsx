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
export const valueColumn: Column<ItemRow> = {
  header: "Value",
  optional: true,
  cell: ({ value }) => {
    if (value === undefined) return undefined;
    const text = textOfStart(value);
    return text === undefined ? <span class="muted">binary, {formatBytes(value.size)}</span> : <Clipped text={text} />;
  },
};

/** No column unless a row has this field. */
function nameColumns(header: string, field: "orderingKey" | "group", rows: readonly ItemRow[]): Column<ItemRow>[] {
  const cell = ({ [field]: text }: ItemRow): VNode | false =>
    text !== undefined && <Clipped text={text} kind="short" />;
  return rows.some((row) => row[field] !== undefined) ? [{ header, optional: true, cell }] : [];
}

/** The id, the ordering key, the group, the value, and then `others`. */
export function itemColumns<Row extends ItemRow>(rows: readonly Row[], others: readonly Column<Row>[]): Column<Row>[] {
  const names = [...nameColumns("Ordering key", "orderingKey", rows), ...nameColumns("Group", "group", rows)];
  return [idColumn, ...names, valueColumn, ...others];
}

export function finishedColumn(header: string): Column<FinishedRow> {
  return { header, cell: ({ finishedAt }) => finishedAt && <Moment atMs={finishedAt.getTime()} /> };
}
