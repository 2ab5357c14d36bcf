/**
 * @module
 * The latest changes under the current prefix.
 */

import type { VNode } from "preact";
import { Badge, Button, Card, type Column, Empty, formatTime, Table, type Tone } from "../../ui/index.ts";
import { ShortName } from "./key-table.tsx";
import type { Live } from "./live.ts";
import type { LoggedChange } from "./model/change-log.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";

export const changeTones: Readonly<Record<LoggedChange["kind"], Tone>> = {
  created: "good",
  changed: "info",
  deleted: "bad",
};

const descriptions: Readonly<Record<Live["state"], string>> = {
  live: "Watching the keys with this prefix.",
  connecting: "Waiting for the cluster.",
  paused: "Paused. Changes meanwhile are not listed.",
  flooded: "Too many changes to list them all. Choose a longer prefix.",
};

export function LiveChanges({ route, live }: { readonly route: KeysRoute; readonly live: Live }): VNode {
  const isPaused = live.state === "paused";
  const link = ({ key }: LoggedChange): VNode => (
    <a href={keysHref({ ...route, key, isNew: false })}>
      <ShortName name={key} route={route} />
    </a>
  );
  const columns: Column<LoggedChange>[] = [
    { header: "Change", cell: ({ kind }) => <Badge tone={changeTones[kind]}>{kind}</Badge> },
    { header: "Name", cell: link },
    { header: "Revision", kind: "number", cell: ({ revision }) => revision },
    { header: "Seen", kind: "number", optional: true, cell: ({ receivedMs }) => formatTime(receivedMs).slice(-8) },
  ];
  const toggle = (
    <Button small onClick={() => live.setPaused(!isPaused)}>
      {isPaused ? "Resume" : "Pause"}
    </Button>
  );
  return (
    <Card title="Live changes" description={descriptions[live.state]} actions={toggle}>
      <Table
        label="Live changes"
        columns={columns}
        rows={live.changes}
        keyOf={({ id }) => id}
        empty={<Empty title="No changes yet">Puts and deletes appear here as they happen.</Empty>}
      />
    </Card>
  );
}
