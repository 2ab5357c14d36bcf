/**
 * @module
 * One page of the folders and keys of a prefix. Above what the token may read, it lists the token's prefixes.
 */

import type { VNode } from "preact";
import { folderOf, isSame, outermost, startsWith } from "../../../client/inspect/key-bytes.ts";
import { mayRead, useAction, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Empty,
  Forbidden,
  KeyText,
  Loaded,
  navigate,
  Problem,
  plural,
  Table,
} from "../../ui/index.ts";
import { type Live, useLiveLoad } from "./live.ts";
import { previousFrom, type Row, type RowPage, readPage } from "./model/browse.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { hexOf } from "./model/value-text.ts";
import { PrefixForm } from "./prefix.tsx";

interface ListProps {
  readonly route: KeysRoute;
  readonly live: Live;
}

/** A longer folder is left out of its rows' names. */
const folderBytesMax = 32;
const nameBytesMax = 160;

const icons = {
  folder: "M1.8 3.5h4.4l1.5 1.8h6.5v7.2H1.8z",
  key: "M3.8 1.8h5.4l3 3v9.4H3.8zM9 2v3h3",
};

export function KeyList({ route, live }: ListProps): VNode {
  const { identity } = useSession();
  return (
    <section class="card key-list" aria-label="Browse">
      <PrefixForm route={route} />
      {mayRead(identity, route.prefix) ? <Rows route={route} live={live} /> : <ReadablePrefixes route={route} />}
    </section>
  );
}

function ReadablePrefixes({ route }: { readonly route: KeysRoute }): VNode {
  const roots = outermost(useSession().identity.read).filter((root) => startsWith(root, route.prefix));
  if (roots.length === 0) return <Forbidden needs="permission to read keys that start like this" />;
  const cell = (name: Uint8Array): VNode => <RowLink row={{ kind: "folder", name }} route={route} />;
  return <Table label="Keys" columns={[{ header: "Your token may read", cell }]} rows={roots} keyOf={hexOf} />;
}

function Rows({ route, live }: ListProps): VNode {
  const { client } = useSession();
  const { prefix, from, isFlat, key } = route;
  const polled = useLiveLoad(
    (options) => readPage(client, route, options),
    { state: live.state, count: live.counts.all },
    [keysHref({ prefix, from, isFlat })],
  );
  const columns: Column<Row>[] = [
    { header: "Name", cell: (row) => <RowLink row={row} route={route} /> },
    { header: "Revision", kind: "number", cell: (row) => row.kind === "key" && row.head.modRevision },
  ];
  const isOpen = (row: Row): boolean => row.kind === "key" && key !== undefined && isSame(row.name, key);
  return (
    <Loaded polled={polled}>
      {(page) => (
        <>
          <Table
            label="Keys"
            columns={columns}
            rows={page.rows}
            keyOf={({ name }) => hexOf(name)}
            rowClass={(row) => (isOpen(row) ? "selected" : undefined)}
            empty={<NoRows route={route} />}
          />
          {(page.rows.length > 0 || from !== undefined) && <Pager route={route} page={page} />}
        </>
      )}
    </Loaded>
  );
}

function NoRows({ route: { prefix, from } }: { readonly route: KeysRoute }): VNode {
  if (from !== undefined) return <Empty title="No more keys" />;
  if (prefix.length > 0) return <Empty title="No keys with this prefix" />;
  return (
    <Empty title="No keys yet">
      Create one here, or run <code>balsa put greeting hello</code>.
    </Empty>
  );
}

function RowLink({ row, route }: { readonly row: Row; readonly route: KeysRoute }): VNode {
  const folder = folderOf(route.prefix);
  const rest = row.name.subarray(folder.length);
  const target =
    row.kind === "key" ? { ...route, key: row.name, isNew: false } : { prefix: row.name, isFlat: route.isFlat };
  return (
    <div class={`key-row ${row.kind}`}>
      <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
        <path d={icons[row.kind]} />
      </svg>
      <a href={keysHref(target)}>
        <span class="muted">{folder.length > folderBytesMax ? "…/" : <KeyText value={folder} />}</span>
        <KeyText value={rest} max={nameBytesMax} />
      </a>
      {row.kind === "key" && row.head.lease !== null && <Badge tone="info">leased</Badge>}
      {row.kind === "key" && row.head.expires !== undefined && <Badge tone="info">expires</Badge>}
    </div>
  );
}

function Pager({ route, page }: { readonly route: KeysRoute; readonly page: RowPage }): VNode {
  const { client } = useSession();
  const { isBusy, error, run } = useAction();
  const open = (from: Uint8Array | undefined): void => navigate(keysHref({ ...route, from }));
  const openPrevious = (): void => run(async () => open(await previousFrom(client, route, { level: "stale" })));
  const folders = page.rows.filter(({ kind }) => kind === "folder").length;
  const keys = page.rows.length - folders;
  const counts = [folders > 0 ? plural(folders, "folder") : [], keys > 0 ? plural(keys, "key") : []].flat();
  const isPaged = route.from !== undefined || page.next !== undefined;
  return (
    <>
      <Problem error={error} />
      <div class="row pager">
        <span class="muted small-text">
          {counts.join(", ") + (isPaged && counts.length > 0 ? " on this page" : "")}
        </span>
        {isPaged && (
          <div class="row">
            <Button small disabled={route.from === undefined} busy={isBusy} onClick={openPrevious}>
              Previous
            </Button>
            <Button small disabled={page.next === undefined} onClick={() => open(page.next)}>
              Next
            </Button>
          </div>
        )}
      </div>
    </>
  );
}
