/**
 * @module
 * What the parts of the Coordination view share: polling, paged cards and links.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { bytesOf } from "../../../base/bytes.ts";
import {
  loadNamed,
  type Named,
  nameRoots,
  type PageRequest,
  type Reader,
  type Recipe,
  type RowPage,
} from "../../../client/inspect/scan.ts";
import type { Holder } from "../../../client/support/holder.ts";
import { kindPrefixOf } from "../../../client/tasks/options.ts";
import { type Polled, useNow, usePoll, useSession } from "../../api/index.ts";
import {
  Button,
  Card,
  type Column,
  Empty,
  Field,
  Forbidden,
  formatRelative,
  formatTime,
  hrefOf,
  KeyText,
  Table,
  useRoute,
  WhenLoaded,
} from "../../ui/index.ts";
import { replaceParams } from "../../ui/route.ts";

export type Section = "locks" | "elections" | "singletons" | "schedules" | "queues" | "leases";

export interface ListProps {
  /** On the overview, a list has only its first rows, and links to its tab. */
  readonly isPreview: boolean;
}

export interface Paged<Row> extends Polled<RowPage<Row, unknown>> {
  readonly filter: string;
  readonly setFilter: (filter: string) => void;
  /** Whether something other than `filter` limits the rows. */
  readonly isNarrowed?: boolean;
  /** Set once the page has not found its rows at the first try. */
  readonly search: "running" | "stopped" | undefined;
  readonly toggleSearch: () => void;
  /** Counted from 1. */
  readonly number: number;
  readonly goBack: (() => void) | undefined;
  readonly goOn: (() => void) | undefined;
}

interface Place<Position> {
  readonly filter: string;
  /** Where each page after the first starts. */
  readonly trail: readonly Position[];
  readonly isStopped?: boolean;
}

export const pageSize = 25;
/** With its prefix, a longer filter could exceed the length of a key. */
const filterBytesMax = 1_024;
const previewSize = 5;
const pollMs = 2_000;
/** A long search is repeated less often, so that it loads the node no more than a short one. */
const pauseAfter = ({ loads }: { readonly loads: number }): number => loads * pollMs;

/** The error of a field whose text is too long. */
export function lengthErrorOf(text: string, bytesMax: number): string | undefined {
  return bytesOf(text).length > bytesMax ? `This field takes up to ${bytesMax} bytes.` : undefined;
}

export function useLoad<T>(
  load: (reader: Reader) => Promise<T>,
  intervalMs: number | ((data: T) => number) = pollMs,
  inputs: readonly unknown[] = [],
): Polled<T> {
  const { client, identity } = useSession();
  return usePoll((signal) => load({ client, identity, signal }), intervalMs, inputs);
}

/** The URL keeps the filter. A new filter returns to the first page. A page searches on until it has a row. */
export function usePaged<Row, Position>(
  load: (reader: Reader, request: PageRequest<Position>) => Promise<RowPage<Row, Position>>,
  isPreview = false,
): Paged<Row> {
  const { params } = useRoute();
  const linked = isPreview ? "" : (params.get("filter") ?? "");
  // The route changes only after a delay, in which a field that showed it would lose keystrokes.
  const [place, setPlace] = useState<Place<Position>>({ filter: linked, trail: [] });
  const [searched, setSearched] = useState<Place<Position>>();
  const { filter, trail, isStopped = false } = place;
  useLayoutEffect(() => {
    if (linked !== filter) setPlace({ filter: linked, trail: [] });
  }, [linked]);
  const request = { filter, from: trail.at(-1), size: isPreview ? previewSize : pageSize };
  const search = async (reader: Reader): Promise<RowPage<Row, Position> & { readonly loads: number }> => {
    if (lengthErrorOf(filter, filterBytesMax) !== undefined) return { rows: [], next: undefined, loads: 1 };
    for (let { from } = request, loads = 1; ; loads++) {
      const page = await load(reader, { ...request, from });
      if (page.rows.length > 0 || page.next === undefined || isStopped) return { ...page, loads };
      from = page.next;
      setSearched(place);
    }
  };
  const polled = useLoad(search, pauseAfter, [place]);
  const next = polled.data?.next;
  const isSearching = searched === place && polled.data === undefined && polled.error === undefined;
  const isCutShort = isStopped && (polled.data === undefined || (polled.data.rows.length === 0 && next !== undefined));
  return {
    ...polled,
    search: isSearching ? "running" : isCutShort ? "stopped" : undefined,
    toggleSearch: () => setPlace({ filter, trail, isStopped: !isStopped }),
    filter,
    setFilter: (text) => {
      setPlace({ filter: text, trail: [] });
      replaceParams({ filter: text === "" ? undefined : text });
    },
    number: trail.length + 1,
    goBack: trail.length === 0 ? undefined : () => setPlace({ filter, trail: trail.slice(0, -1) }),
    goOn: next === undefined ? undefined : () => setPlace({ filter, trail: [...trail, next] }),
  };
}

interface ListCardProps<Row> {
  readonly title: string;
  readonly paged: Paged<Row>;
  /** The label of the filter; undefined for none. */
  readonly filter?: string;
  /** The tab that this card is a preview of. */
  readonly previewOf?: Section | false;
  /** The permission that the token lacks. */
  readonly needs?: string | false;
  /** What to say if there is nothing at all. */
  readonly hint?: ComponentChildren;
  /** Receives the props of the table that the card decides. */
  readonly children: (table: { label: string; rows: readonly Row[]; empty: VNode }) => ComponentChildren;
}

export function ListCard<Row>({ title, paged, filter, previewOf, needs, hint, children }: ListCardProps<Row>): VNode {
  const noun = title.toLowerCase();
  const hasMore = paged.goOn !== undefined;
  const isWhole = !hasMore && paged.number === 1;
  const isAll = paged.filter === "" && paged.isNarrowed !== true;
  const empty = isWhole ? (
    <Empty title={isAll ? `No ${noun}` : `No ${noun} match`}>{isAll && hint}</Empty>
  ) : (
    <Empty title={`No more ${noun}`} />
  );
  const actions = previewOf
    ? hasMore && <a href={sectionHref(previewOf)}>Show more {noun}</a>
    : filter !== undefined &&
      !needs && (
        <Field
          label={filter}
          value={paged.filter}
          onInput={paged.setFilter}
          error={lengthErrorOf(paged.filter, filterBytesMax)}
          mono
        />
      );
  const content = ({ rows }: RowPage<Row, unknown>): ComponentChildren => children({ label: title, rows, empty });
  return (
    <Card title={title} actions={actions}>
      {needs ? (
        <Forbidden needs={needs} />
      ) : paged.search ? (
        <Search {...paged} />
      ) : (
        <WhenLoaded polled={paged}>{content}</WhenLoaded>
      )}
      {!previewOf && !isWhole && !(paged.search && paged.number === 1) && (
        <Pager label={`Pages of ${noun}`} paged={paged} />
      )}
    </Card>
  );
}

function Search({ search, toggleSearch }: Paged<unknown>): VNode {
  const [title, action] = search === "running" ? ["Searching…", "Stop"] : ["The search was stopped", "Search again"];
  return (
    <Empty title={<span role="status">{title}</span>}>
      <Button small onClick={toggleSearch}>
        {action}
      </Button>
    </Empty>
  );
}

interface NamedListProps<Row> extends ListProps {
  readonly recipe: Recipe;
  readonly title: string;
  readonly load: (reader: Reader, named: Named) => Promise<Row | undefined>;
  readonly columns: readonly Column<Row>[];
  /** What to say if there is nothing at all. */
  readonly children: ComponentChildren;
}

/** A table with one row for each name of a recipe. */
export function NamedList<Row extends { readonly name: string }>(props: NamedListProps<Row>): VNode {
  const { recipe, title, load, columns, isPreview, children } = props;
  const { identity } = useSession();
  const paged = usePaged<Row, Uint8Array>((reader, request) => loadNamed(reader, recipe, request, load), isPreview);
  return (
    <ListCard
      title={title}
      paged={paged}
      filter="Name starts with"
      previewOf={isPreview && `${recipe}s`}
      needs={nameRoots(identity, recipe).length === 0 && `read permission for ${kindPrefixOf(recipe)} or a name in it`}
      hint={children}
    >
      {(table) => <Table {...table} columns={columns} keyOf={({ name }) => name} />}
    </ListCard>
  );
}

function Pager({ label, paged }: { readonly label: string; readonly paged: Paged<unknown> }): VNode {
  const { number, data, goBack, goOn } = paged;
  return (
    <nav class="row end" aria-label={label}>
      <span class="muted small-text">Page {number}</span>
      <Button small repeatable disabled={goBack === undefined} onClick={() => goBack?.()}>
        Previous
      </Button>
      <Button small repeatable disabled={data !== undefined && goOn === undefined} onClick={() => goOn?.()}>
        Next
      </Button>
    </nav>
  );
}

/** With a name, the page of one lock, queue or lease. */
export function sectionHref(section: Section, name?: string): string {
  return hrefOf(`/coordination/${section}`, { name });
}

export function NameLink({ section, name }: { readonly section: Section; readonly name: string }): VNode {
  return (
    <a href={sectionHref(section, name)}>
      <KeyText value={name} max={120} />
    </a>
  );
}

export function LeaseLink({ id }: { readonly id: string | null }): VNode {
  if (id === null) return <span class="muted">no lease</span>;
  return (
    <a class="mono" href={sectionHref("leases", id)}>
      lease {id}
    </a>
  );
}

/** The process that holds a lease, or the lease if the process did not name itself. */
export function HolderLink(props: { readonly holder?: Holder | undefined; readonly lease: string | null }): VNode {
  const { holder, lease } = props;
  if (holder === undefined || lease === null) return <LeaseLink id={lease} />;
  return (
    <a href={sectionHref("leases", lease)} title={`lease ${lease}`}>
      <KeyText value={holder.host} max={80} /> <span class="nowrap small-text">pid {holder.pid}</span>
    </a>
  );
}

/** The head of the page of one lock, queue or lease. */
export function SubjectHeader(props: {
  readonly kind: string;
  readonly name: string;
  readonly children?: ComponentChildren;
}): VNode {
  return (
    <header class="section-head subject">
      <h2>
        <span class="muted">{props.kind}</span> <KeyText value={props.name} max={200} />
      </h2>
      {props.children && <div class="row">{props.children}</div>}
    </header>
  );
}

export function Moment({ atMs }: { readonly atMs: number }): VNode {
  useNow();
  return (
    <span class="moment" title={formatTime(atMs)}>
      <span>{formatRelative(atMs, Date.now())}</span> <span class="muted small-text wide-only">{formatTime(atMs)}</span>
    </span>
  );
}
