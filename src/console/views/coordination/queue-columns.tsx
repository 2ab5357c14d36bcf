/**
 * @module
 * The columns that the tables of a queue share.
 */

import type { VNode } from "preact";
import type { FinishedRow, ItemRow } from "../../../client/inspect/queues.ts";
import { textOfStart } from "../../../client/inspect/value-starts.ts";
import { type Column, formatBytes, hrefOf, KeyText, visibleText } from "../../ui/index.ts";
import { parseRoute } from "../../ui/route.ts";
import { Moment } from "./listing.tsx";
import { splitAtDifferences } from "./model/differences.ts";

export const shownBytesMax = 80;

/** Stored text that is cut to the width of its column. */
export function Clipped({ text, kind }: { readonly text: string; readonly kind?: "long" }): VNode {
  return (
    <div class={`clipped ${kind ?? ""}`} title={visibleText(text)}>
      <KeyText value={text} max={256} />
    </div>
  );
}

/** A name that is cut to the width of its column, but keeps the places at which it differs from `others`. */
function Name({ text, others }: { readonly text: string; readonly others: readonly string[] }): VNode {
  const pieces = splitAtDifferences(text, others);
  // The width that a long piece keeps, at least.
  const pieceShare = `${100 / pieces.length}%`;
  // A flex box would share the width by itself, but a copy of its text would have line breaks.
  const widthOf = (at: number): string => {
    const taken = pieces.map(({ length }, other) => (other < at ? `min(${pieceShare}, ${length}ch)` : `${length}ch`));
    return `max(${pieceShare}, 100% - ${taken.toSpliced(at, 1).join(" - ")} - 1px)`;
  };
  return (
    <>
      {pieces.slice(0, -1).map((piece, at) => (
        <span class="piece mono" style={{ maxWidth: widthOf(at) }}>
          <KeyText value={piece} max={256} />
        </span>
      ))}
      <KeyText value={pieces.at(-1) ?? ""} max={256} />
    </>
  );
}

/** With `linkOf`, each name is a link. */
function nameColumn(
  header: string,
  field: "id" | "orderingKey" | "group",
  rows: readonly ItemRow[],
  linkOf?: (name: string) => string,
): Column<ItemRow> {
  const names = rows.flatMap((row) => row[field] ?? []);
  const cell = ({ [field]: text }: ItemRow): VNode | undefined => {
    if (text === undefined) return undefined;
    const name = <Name text={text} others={names} />;
    return (
      <div class={field === "id" ? "clipped" : "clipped short"} title={visibleText(text)}>
        {linkOf === undefined ? name : <a href={linkOf(text)}>{name}</a>}
      </div>
    );
  };
  return { header, optional: field !== "id", cell };
}

export function idColumn(rows: readonly ItemRow[], linkOf?: (id: string) => string): Column<ItemRow> {
  return nameColumn("Id", "id", rows, linkOf);
}

export const valueColumn: Column<ItemRow> = {
  header: "Value",
  optional: true,
  cell: ({ value }) => {
    if (value === undefined) return undefined;
    const text = textOfStart(value);
    return text === undefined ? <span class="muted">binary, {formatBytes(value.size)}</span> : <Clipped text={text} />;
  },
};

/** The id, the ordering key and the group if a row has them, the value, and then `others`. */
export function itemColumns<Row extends ItemRow>(rows: readonly Row[], others: readonly Column<Row>[]): Column<Row>[] {
  const has = (field: keyof ItemRow): boolean => rows.some((row) => row[field] !== undefined);
  return [
    idColumn(rows),
    ...(has("orderingKey") ? [nameColumn("Ordering key", "orderingKey", rows)] : []),
    ...(has("group") ? [nameColumn("Group", "group", rows, groupHref)] : []),
    valueColumn,
    ...others,
  ];
}

/** The present tab, with only this group's items. */
function groupHref(group: string): string {
  const { params } = parseRoute(location.hash);
  return hrefOf("/coordination/queues", { ...Object.fromEntries(params), group, id: undefined });
}

export function finishedColumn(header: string): Column<FinishedRow> {
  return { header, cell: ({ finishedAt }) => finishedAt && <Moment atMs={finishedAt.getTime()} /> };
}
