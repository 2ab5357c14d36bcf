/**
 * @module
 * The versions of a key, newest first.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Item } from "../../../client/api/item.ts";
import { Button, Card, type Column, formatBytes, KeyText, Table, Viewer } from "../../ui/index.ts";
import type { History } from "./model/history.ts";
import { hexOf } from "./model/value-text.ts";
import { ValueView } from "./value-view.tsx";

interface HistoryProps {
  readonly history: History;
  readonly onMore: () => void;
  /** Opens the editor with an earlier value. Undefined if that is not possible now. */
  readonly onRestore: ((item: Item) => void) | undefined;
}

const previewBytes = 48;

export function HistoryCard({ history: { items, end }, onMore, onRestore }: HistoryProps): VNode {
  const [shown, setShown] = useState<Item>();
  const close = (): void => setShown(undefined);
  const view = (item: Item): VNode => (
    <Button small label={`View version ${item.version}`} onClick={() => setShown(item)}>
      View
    </Button>
  );
  const columns: Column<Item>[] = [
    { header: "Version", cell: ({ version }) => version },
    { header: "Revision", optional: true, cell: ({ modRevision }) => modRevision },
    { header: "Value", cell: ({ value }) => <KeyText value={previewOf(value)} max={previewBytes} /> },
    { header: "Size", kind: "number", optional: true, cell: ({ value }) => formatBytes(value.length) },
    { header: "Actions", kind: "actions", cell: view },
  ];
  const restore = (item: Item): void => {
    close();
    onRestore?.(item);
  };
  return (
    <Card title="History">
      <Table label="History" columns={columns} rows={items} keyOf={({ modRevision }) => modRevision} />
      {end === "compacted" && <p class="muted small-text">Older versions are compacted.</p>}
      {end === "more" && (
        <div class="row">
          <Button small onClick={onMore}>
            Show older
          </Button>
        </div>
      )}
      {shown !== undefined && (
        <Viewer
          title={`Version ${shown.version}, at revision ${shown.modRevision}`}
          actions={onRestore !== undefined && <Button onClick={() => restore(shown)}>Restore in the editor</Button>}
          onClose={close}
        >
          <ValueView item={shown} label="Content of this version" />
        </Viewer>
      )}
    </Card>
  );
}

function previewOf(value: Uint8Array): Uint8Array | string {
  const start = value.subarray(0, previewBytes + 4);
  const isBinary = start.some((byte) => byte === 0 || byte > 0xf4);
  return isBinary ? hexOf(start) : start;
}
