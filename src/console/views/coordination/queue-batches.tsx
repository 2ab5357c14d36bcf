/**
 * @module
 * The batches of one queue, with their counts.
 */

import type { VNode } from "preact";
import { type BatchRow, loadBatches } from "../../../client/inspect/batches.ts";
import { Badge, type Column, formatCount, Table } from "../../ui/index.ts";
import { ListCard, Moment, usePaged } from "./listing.tsx";
import type { ChangeProps } from "./queue-actions.tsx";
import { idColumn } from "./queue-columns.tsx";

function stateOf({ finished, added, total }: BatchRow): VNode {
  if (finished) return <Badge tone="good">Finished</Badge>;
  return added < total ? <Badge tone="warn">{formatCount(added)} added</Badge> : <Badge>Unfinished</Badge>;
}

const columns: readonly Column<BatchRow>[] = [
  idColumn,
  { header: "State", cell: stateOf },
  { header: "Total", kind: "number", cell: ({ total }) => formatCount(total) },
  { header: "Done", kind: "number", cell: ({ done }) => formatCount(done) },
  { header: "Dead", kind: "number", optional: true, cell: ({ dead }) => formatCount(dead) },
  { header: "Removed", kind: "number", optional: true, cell: ({ removed }) => formatCount(removed) },
  {
    header: "Created",
    optional: true,
    cell: ({ createdMs }) => createdMs !== undefined && <Moment atMs={createdMs} />,
  },
];

export function Batches({ queue }: ChangeProps): VNode {
  const paged = usePaged<BatchRow, Uint8Array>((reader, request) => loadBatches(reader, queue, request));
  return (
    <ListCard title="Batches" paged={paged} filter="Id starts with">
      {(table) => <Table {...table} columns={columns} keyOf={({ id }) => id} />}
    </ListCard>
  );
}
