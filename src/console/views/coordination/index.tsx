/**
 * @module
 * The Coordination view: an overview, a tab for each recipe, and pages as in `#/coordination/queues?name=mails`.
 *
 * For browsers and etcd's clients, a holder is shown only by its lease. Of a lock's several holders, all but the first
 * are listed as waiters. Delayed items are sorted among the waiting items of priority 0, and followed by those that
 * wait in a line or for a place in a group. "Running for" comes from the history, and omits outages. A batch's dead
 * count stays after a retry.
 *
 * The URL keeps an item's id and all filters. A page searches at most 2000 items, or 250 done ones. Batches are not in
 * alphabetical order.
 */

import { Fragment, type VNode } from "preact";
import { hrefOf, Tabs, useRoute, ViewPage } from "../../ui/index.ts";
import { LeaseList, LeasePage } from "./leases.tsx";
import { type Section, sectionHref } from "./listing.tsx";
import { ContendedList, ContendedPage, type Kind } from "./locks.tsx";
import { QueueList, QueuePage } from "./queues.tsx";
import { ScheduleList } from "./schedules.tsx";

interface Part {
  readonly section: Section;
  readonly title: string;
  readonly list: (isPreview: boolean) => VNode;
  readonly page?: (name: string) => VNode;
}

function contended(kind: Kind, title: string): Part {
  return {
    section: `${kind}s`,
    title,
    list: (isPreview) => <ContendedList kind={kind} isPreview={isPreview} />,
    page: (name) => <ContendedPage kind={kind} name={name} />,
  };
}

const parts: readonly Part[] = [
  contended("lock", "Locks"),
  contended("election", "Elections"),
  contended("singleton", "Singletons"),
  { section: "schedules", title: "Schedules", list: (isPreview) => <ScheduleList isPreview={isPreview} /> },
  {
    section: "queues",
    title: "Queues",
    list: (isPreview) => <QueueList isPreview={isPreview} />,
    page: (name) => <QueuePage name={name} />,
  },
  {
    section: "leases",
    title: "Leases",
    list: (isPreview) => <LeaseList isPreview={isPreview} />,
    page: (id) => <LeasePage id={id} />,
  },
];

export function CoordinationView(): VNode {
  const { path, params } = useRoute();
  const current = parts.find(({ section }) => section === path[1]);
  const name = params.get("name") ?? "";
  const tabs = [
    { href: hrefOf("/coordination"), text: "Overview", isCurrent: current === undefined },
    ...parts.map((part) => ({ href: sectionHref(part.section), text: part.title, isCurrent: part === current })),
  ];
  return (
    <ViewPage title="Coordination" description="What programs hold, wait for and have queued.">
      <Tabs label="Coordination" tabs={tabs} />
      {/* The key discards the state of the previous page. */}
      <div class="page coordination" key={`${current?.section}/${name}`}>
        {current === undefined
          ? parts.map(({ section, list }) => <Fragment key={section}>{list(true)}</Fragment>)
          : name !== "" && current.page !== undefined
            ? current.page(name)
            : current.list(false)}
      </div>
    </ViewPage>
  );
}
