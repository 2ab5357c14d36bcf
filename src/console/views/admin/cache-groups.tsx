/**
 * @module
 * Lists the cache groups with this node's counters.
 */

import type { VNode } from "preact";
import { mayRead, usePoll, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  Card,
  type Column,
  Empty,
  formatBytes,
  formatCount,
  KeyText,
  Table,
  visibleText,
  WhenLoaded,
} from "../../ui/index.ts";
import { useChanges } from "./change.tsx";
import { DeleteGroup, EditGroup, type GroupProps, Invalidate } from "./group-dialogs.tsx";
import { isProgramGroup, type ListedCacheGroup, sourcePrefixOf } from "./model/group-form.ts";

function counter(header: string, count: (group: ListedCacheGroup) => number): Column<ListedCacheGroup> {
  return { header, kind: "number", optional: true, cell: (group) => formatCount(count(group)) };
}

const columns: readonly Column<ListedCacheGroup>[] = [
  { header: "Group", cell: (group) => <Name group={group} /> },
  { header: "Entries", kind: "number", cell: ({ entries }) => formatCount(entries) },
  {
    header: "Memory",
    kind: "number",
    optional: true,
    cell: ({ bytes, bytesMax }) => (
      <>
        {formatBytes(bytes)} <span class="muted">of {formatBytes(bytesMax)}</span>
      </>
    ),
  },
  { header: "Hits", kind: "number", cell: ({ hits }) => formatCount(hits) },
  counter("Misses", ({ misses }) => misses),
  counter("Loads", ({ loads }) => loads),
  counter("Peer loads", ({ peerLoads }) => peerLoads),
  {
    header: "Load errors",
    kind: "number",
    optional: true,
    cell: ({ loadErrors }) => (loadErrors > 0 ? <Badge tone="warn">{formatCount(loadErrors)}</Badge> : "0"),
  },
  counter("Evictions", ({ evictions }) => evictions),
];

export function CacheGroupsSection(): VNode {
  const { api, identity } = useSession();
  const polled = usePoll((signal) => api.get<{ groups: readonly ListedCacheGroup[] }>("/cache", signal), 2_000);
  const changes = useChanges(polled.refresh);
  const actions: Column<ListedCacheGroup> = {
    header: "Actions",
    kind: "actions",
    cell: (group) => <Actions changes={changes} group={group} />,
  };
  const create = (): void => changes.open(<EditGroup changes={changes} />);
  const empty = (
    <Empty title="No cache groups">A group keeps values of the store or of an HTTP server in memory.</Empty>
  );
  return (
    <Card
      title="Cache groups"
      description="The counters are those of this node, since its start."
      actions={identity.admin && <Button onClick={create}>Create group</Button>}
    >
      {changes.view}
      <WhenLoaded polled={polled}>
        {({ groups }) => (
          <Table
            label="Cache groups"
            columns={[...columns, actions]}
            rows={groups}
            keyOf={({ name }) => name}
            empty={empty}
          />
        )}
      </WhenLoaded>
    </Card>
  );
}

function Name({ group }: { readonly group: ListedCacheGroup }): VNode {
  const prefix = sourcePrefixOf(group);
  const source = prefix ?? group.source.origin?.url;
  const kind = prefix === undefined ? "Origin " : prefix.length === 0 ? "Store, all keys" : "Store ";
  return (
    <>
      <strong class="name">
        <KeyText value={group.name} />
      </strong>
      <div class="muted small-text source">
        {source === undefined ? "A function of the program" : kind}
        {source !== undefined && <KeyText value={source} max={200} />}
      </div>
    </>
  );
}

function Actions(props: GroupProps): VNode {
  const { identity } = useSession();
  const { changes, group } = props;
  const name = visibleText(group.name);
  const mayChange = identity.admin && !isProgramGroup(group);
  // A group over the store is never stale, so only emptying it has an effect.
  const mayInvalidate =
    mayChange || (group.source.store === undefined && mayRead(identity, `_geecache/${group.name}/`));
  return (
    <div class="row end">
      {mayChange && (
        <Button small label={`Edit ${name}`} onClick={() => changes.open(<EditGroup {...props} />)}>
          Edit
        </Button>
      )}
      {mayInvalidate && (
        <Button small label={`Invalidate ${name}`} onClick={() => changes.open(<Invalidate {...props} />)}>
          Invalidate
        </Button>
      )}
      {mayChange && (
        <Button small kind="danger" label={`Delete ${name}`} onClick={() => changes.open(<DeleteGroup {...props} />)}>
          Delete
        </Button>
      )}
    </div>
  );
}
