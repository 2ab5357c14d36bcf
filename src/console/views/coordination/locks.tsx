/**
 * @module
 * Locks, elections and singletons: who has the turn, and who waits.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { namedOf } from "../../../client/inspect/scan.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Confirm,
  Empty,
  Facts,
  formatCount,
  KeyText,
  plural,
  Table,
  WhenLoaded,
} from "../../ui/index.ts";
import { HolderLink, type ListProps, NamedList, NameLink, SubjectHeader, useLoad } from "./listing.tsx";
import {
  type Contenders,
  contendersMax,
  type ListedContender,
  loadContenders,
  loadElection,
  namedMax,
  release,
} from "./model/contenders.ts";

const kinds = {
  lock: { title: "Lock", holder: "Holder", call: "client.lock(name)", load: loadContenders },
  election: { title: "Election", holder: "Leader", call: "client.elect(name)", load: loadElection },
  singleton: { title: "Singleton", holder: "Holder", call: "client.singleton(name, run)", load: loadContenders },
} as const;

export type Kind = "lock" | "election" | "singleton";

const waitersInList = 3;

export function ContendedList({ kind, isPreview }: ListProps & { readonly kind: Kind }): VNode {
  const { title, holder, call, load } = kinds[kind];
  const section = `${kind}s` as const;
  const value: Column<Contenders> = { header: "Value", cell: (row) => <KeyText value={row.value ?? ""} max={80} /> };
  const columns: Column<Contenders>[] = [
    { header: "Name", cell: ({ name }) => <NameLink section={section} name={name} /> },
    { header: holder, cell: (row) => <Holders {...row} /> },
    ...(kind === "election" ? [value] : []),
    { header: "Waiters", cell: (row) => <Waiters {...row} /> },
    { header: "Fence", kind: "number", optional: true, cell: ({ line }) => line[0]?.createRevision },
  ];
  return (
    <NamedList recipe={kind} title={`${title}s`} load={load} columns={columns} isPreview={isPreview}>
      One appears here while a program holds it: <code>{call}</code>
    </NamedList>
  );
}

function Holders({ line }: Contenders): VNode {
  const [first, ...others] = line.filter(({ holds }) => holds);
  if (first === undefined) return <span class="muted">unknown</span>;
  if (others.length > 0) return <Badge tone="good">{plural(others.length + 1, "holder")}</Badge>;
  return <HolderLink holder={first.holder} lease={first.lease} />;
}

function Waiters({ line, isTooLong }: Contenders): VNode {
  if (isTooLong) return <Badge tone="warn">{formatCount(contendersMax)}+ waiting</Badge>;
  const waiters = line.filter(({ holds }) => !holds);
  if (waiters.length === 0) return <span class="muted">none</span>;
  return (
    <span class="row">
      <Badge tone="info">{formatCount(waiters.length)} waiting</Badge>
      <span class="row waiters wide-only">
        {waiters.slice(0, waitersInList).map((waiter) => (
          <HolderLink key={waiter.createRevision} holder={waiter.holder} lease={waiter.lease} />
        ))}
        {waiters.length > waitersInList && <span class="muted">…</span>}
      </span>
    </span>
  );
}

export function ContendedPage({ kind, name }: { readonly kind: Kind; readonly name: string }): VNode {
  const { client, identity } = useSession();
  const named = namedOf(kind, name);
  const polled = useLoad(async (reader) => (await kinds[kind].load(reader, named)) ?? null);
  const [released, setReleased] = useState<ListedContender>();
  const releaseButton = (row: ListedContender): VNode | undefined =>
    row.holds && mayWrite(identity, row.key) ? (
      <Button small kind="danger" onClick={() => setReleased(row)}>
        Release
      </Button>
    ) : undefined;
  const confirm = async (seen: ListedContender): Promise<void> => {
    if (!(await release(client, seen).finally(polled.refresh)))
      throw new Error(`That holder no longer has this ${kind}. Nothing was changed.`);
  };
  const subject = (
    <>
      Release the {kind} <KeyText value={name} max={80} />
    </>
  );
  return (
    <>
      <SubjectHeader kind={kinds[kind].title} name={name} />
      <WhenLoaded polled={polled}>
        {(found) =>
          found === null ? (
            <Empty title={`Nobody holds this ${kind}`} />
          ) : (
            <Line kind={kind} action={releaseButton} {...found} />
          )
        }
      </WhenLoaded>
      {released !== undefined && (
        <Confirm
          title={`Release this ${kind}?`}
          subject={subject}
          action="Release"
          danger
          onConfirm={() => confirm(released)}
          onClose={() => setReleased(undefined)}
        >
          <HolderFacts {...released} />
          <p>
            This deletes <KeyText value={released.key} max={200} />, and the next waiter takes over. The former holder
            is notified, but may keep working beside its successor.
          </p>
        </Confirm>
      )}
    </>
  );
}

function HolderFacts({ holder, lease }: ListedContender): VNode {
  if (holder === undefined)
    return (
      <Facts
        facts={[
          ["Process", "unknown"],
          ["Lease", lease ?? "none"],
        ]}
      />
    );
  return (
    <Facts
      facts={[
        ["Host", <KeyText key="host" value={holder.host} max={255} />],
        ["Pid", holder.pid],
      ]}
    />
  );
}

interface LineProps extends Contenders {
  readonly kind: Kind;
  readonly action: (row: ListedContender) => VNode | undefined;
}

function Line({ kind, action, line, isTooLong, value }: LineProps): VNode {
  if (isTooLong)
    return <Empty title="Too many waiters to show">There are over {formatCount(contendersMax)} keys.</Empty>;
  let waiters = 0;
  const rows = line
    .map((head) => ({ ...head, place: head.holds ? 0 : ++waiters }))
    .filter(({ holds }, at) => holds || at < namedMax);
  const { holder } = kinds[kind];
  return (
    <>
      {value !== undefined && <Facts facts={[["Value", <KeyText key="value" value={value} max={1_000} />]]} />}
      <Table
        label={`${holder} and waiters`}
        rows={rows}
        keyOf={({ key }) => key.join()}
        columns={[
          {
            header: "Place",
            cell: ({ place }) => (place === 0 ? <Badge tone="good">{holder}</Badge> : <Badge>Waiter {place}</Badge>),
          },
          { header: "Process", cell: (row) => <HolderLink holder={row.holder} lease={row.lease} /> },
          { header: "Key", optional: true, cell: ({ key }) => <KeyText value={key} max={120} /> },
          { header: "Fence", kind: "number", cell: ({ createRevision }) => createRevision },
          { header: "Actions", kind: "actions", cell: action },
        ]}
      />
      {line.length > rows.length && <p class="muted">And {plural(line.length - rows.length, "more waiter")}.</p>}
    </>
  );
}
