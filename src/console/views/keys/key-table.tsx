/**
 * @module
 * Keys and folders as rows. Their names omit the open folder.
 */

import type { VNode } from "preact";
import { isSame, parentFolderOf } from "../../../client/inspect/key-bytes.ts";
import { Badge, type Column, KeyText, Table } from "../../ui/index.ts";
import { type Edit, replacedOf, useUnsavedEdits } from "./edits.tsx";
import type { KeyRow } from "./model/browse.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { formatHex } from "./model/value-text.ts";
import { isOutdated } from "./model/writes.ts";
import { ValueExcerpt, ValuePreview } from "./value-view.tsx";

interface TableProps {
  readonly route: KeysRoute;
  readonly rows: readonly KeyRow[];
  readonly showsValues: boolean;
}

const nameBytesMax = 160;

const icons = {
  folder: "M1.8 3.5h4.4l1.5 1.8h6.5v7.2H1.8z",
  key: "M3.8 1.8h5.4l3 3v9.4H3.8zM9 2v3h3",
};

export function KeyTable({ route, rows, showsValues }: TableProps): VNode {
  const { key } = route;
  const edits = new Map(useUnsavedEdits());
  const nameCell = (row: KeyRow): VNode => (
    <>
      <RowLink row={row} route={route} edit={edits.get(formatHex(row.name))} />
      {showsValues && (row.excerpt ? <ValueExcerpt {...row.excerpt} /> : <ValuePreview value={row.start} />)}
    </>
  );
  const columns: Column<KeyRow>[] = [
    { header: "Name", cell: nameCell },
    { header: "Revision", kind: "number", cell: (row) => row.kind === "key" && row.head.modRevision },
  ];
  const isOpen = (row: KeyRow): boolean => row.kind === "key" && key !== undefined && isSame(row.name, key);
  return (
    <Table
      label="Keys"
      columns={columns}
      rows={rows}
      keyOf={({ name }) => formatHex(name)}
      rowClass={(row) => (isOpen(row) ? "selected" : undefined)}
    />
  );
}

interface RowProps {
  readonly row: KeyRow;
  readonly route: KeysRoute;
  /** The unsaved edit of the key with this name. */
  readonly edit?: Edit | undefined;
}

export function RowLink({ row, route, edit }: RowProps): VNode {
  const target =
    row.kind === "key" ? { ...route, key: row.name, isNew: false } : { prefix: row.name, isFlat: route.isFlat };
  return (
    <div class={`key-row ${row.kind}`}>
      <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
        <path d={icons[row.kind]} />
      </svg>
      <a href={keysHref(target)}>
        <ShortName name={row.name} route={route} />
      </a>
      {row.kind === "key" && row.head.lease !== null && <Badge tone="info">leased</Badge>}
      {row.kind === "key" && row.head.expires !== undefined && <Badge tone="info">expires</Badge>}
      {row.kind === "key" && edit !== undefined && (
        <Badge tone="warn">
          {edit.save?.isRunning !== true && isOutdated(replacedOf(edit, row.name), row.head)
            ? "outdated edit"
            : "unsaved edit"}
        </Badge>
      )}
    </div>
  );
}

/** A key that is named like the folder itself keeps its name, which would otherwise be empty. */
export function ShortName({ name, route }: { readonly name: Uint8Array; readonly route: KeysRoute }): VNode {
  const rest = name.subarray(parentFolderOf(route.prefix).length);
  return <KeyText value={rest.length > 0 ? rest : name} max={nameBytesMax} />;
}
