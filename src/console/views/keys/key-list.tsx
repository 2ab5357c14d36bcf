/**
 * @module
 * One page of the folders and keys of a prefix. Above what the token may read, it lists the token's prefixes.
 */

import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { startsWith } from "../../../base/bytes.ts";
import { isSame, outermost, parentFolderOf } from "../../../client/inspect/key-bytes.ts";
import { mayRead, useAction, useSession } from "../../api/index.ts";
import {
  Button,
  Checkbox,
  Empty,
  Forbidden,
  navigate,
  ProblemNotice,
  plural,
  Table,
  WhenLoaded,
} from "../../ui/index.ts";
import { DeletedKey } from "./deleted-key.tsx";
import { KeyTable, RowLink } from "./key-table.tsx";
import { type Live, useLiveLoad } from "./live.ts";
import { type KeyRowPage, PageStarts, previousFrom, readKeyPage } from "./model/browse.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { formatHex } from "./model/value-text.ts";
import { PrefixForm } from "./prefix.tsx";
import { SearchForm, SearchResults } from "./search.tsx";

interface ListProps {
  readonly route: KeysRoute;
  readonly live: Live;
}

export function KeyList({ route, live }: ListProps): VNode {
  const { identity } = useSession();
  return (
    <section class="card key-list" aria-label="Browse">
      <PrefixForm route={route} />
      {mayRead(identity, route.prefix) ? <Keys route={route} live={live} /> : <ReadablePrefixes route={route} />}
    </section>
  );
}

function ReadablePrefixes({ route }: { readonly route: KeysRoute }): VNode {
  const roots = outermost(useSession().identity.read).filter((root) => startsWith(root, route.prefix));
  if (roots.length === 0) return <Forbidden needs="permission to read keys that start like this" />;
  const cell = (name: Uint8Array): VNode => <RowLink row={{ kind: "folder", name }} route={route} />;
  return <Table label="Keys" columns={[{ header: "Your token may read", cell }]} rows={roots} keyOf={formatHex} />;
}

/** The switch is not in the URL, so a link never opens with values on the screen. */
function Keys({ route, live }: ListProps): VNode {
  const [showsValues, setShowsValues] = useState(false);
  const [{ text, run }, setSearch] = useState({ text: "", run: 0 });
  return (
    <>
      <div class="prefix-form">
        <SearchForm onSearch={(next) => setSearch((last) => ({ text: next, run: last.run + 1 }))} />
        <Checkbox label="Show values" checked={showsValues} onChange={setShowsValues} />
      </div>
      {text === "" ? (
        <Rows route={route} live={live} showsValues={showsValues} />
      ) : (
        <SearchResults key={`${run} ${formatHex(route.prefix)}`} route={route} text={text} showsValues={showsValues} />
      )}
    </>
  );
}

function Rows({ route, live, showsValues }: ListProps & { readonly showsValues: boolean }): VNode {
  const { client } = useSession();
  const { prefix, from, isFlat } = route;
  // After an outage, a cluster that was bootstrapped again may use the same revisions for other values.
  const starts = useMemo(() => new PageStarts(), [live.state === "connecting"]);
  const polled = useLiveLoad(
    async (options) => {
      const page = await readKeyPage(client, route, options);
      return showsValues ? await starts.addTo(page, client, route, options) : page;
    },
    { state: live.state, count: live.counts.all },
    [keysHref({ prefix, from, isFlat }), showsValues],
  );
  return (
    <WhenLoaded polled={polled}>
      {(page) => (
        <>
          {page.rows.length === 0 ? (
            <NoRows route={route} />
          ) : (
            <KeyTable route={route} rows={page.rows} showsValues={showsValues} />
          )}
          {mayNameDeletedKey(route, page) && <DeletedKey name={prefix} route={route} />}
          {(page.rows.length > 0 || from !== undefined) && <Pager route={route} page={page} />}
        </>
      )}
    </WhenLoaded>
  );
}

/** A key that is named like the prefix would be the first row. A folder with rows is not taken for a key's name. */
function mayNameDeletedKey({ prefix, from }: KeysRoute, { rows: [first] }: KeyRowPage): boolean {
  if (prefix.length === 0 || from !== undefined) return false;
  return first === undefined || !(isSame(first.name, prefix) || isSame(parentFolderOf(prefix), prefix));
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

function Pager({ route, page }: { readonly route: KeysRoute; readonly page: KeyRowPage }): VNode {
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
      <ProblemNotice error={error} />
      <div class="row pager">
        <span class="muted small-text">
          {counts.join(", ") + (isPaged && counts.length > 0 ? " on this page" : "")}
        </span>
        {isPaged && (
          <div class="row">
            <Button small repeatable disabled={route.from === undefined} busy={isBusy} onClick={openPrevious}>
              Previous
            </Button>
            <Button small repeatable disabled={page.next === undefined} onClick={() => open(page.next)}>
              Next
            </Button>
          </div>
        )}
      </div>
    </>
  );
}
