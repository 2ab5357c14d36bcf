/**
 * @module
 * Work queues with their counts, and the page of one queue.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { addPauseEnd, type TimedQueue } from "../../../client/inspect/pauses.ts";
import { type BoundedCount, loadQueue, type QueueSummary } from "../../../client/inspect/queues.ts";
import { type Named, namedOf, type Reader } from "../../../client/inspect/scan.ts";
import type { QueueCounts } from "../../../client/recipes/queue/orphans.ts";
import { useAction, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Facts,
  formatCount,
  formatDuration,
  formatRelative,
  formatTime,
  Notice,
  ProblemNotice,
  Tabs,
  useRoute,
  WhenLoaded,
} from "../../ui/index.ts";
import { replaceParams } from "../../ui/route.ts";
import { type ListProps, NamedList, NameLink, SubjectHeader, useLoad } from "./listing.tsx";
import { isScoped } from "./model/scope.ts";
import type { ChangeProps } from "./queue-actions.tsx";
import { QueueBatches } from "./queue-batches.tsx";
import { ItemDialog, ItemLookup } from "./queue-item.tsx";
import { DeadItems, DoneItems, RunningItemsSection, WaitingItems } from "./queue-items.tsx";
import { GroupPauseButton, PauseButton, PauseNotices } from "./queue-pauses.tsx";
import { Repeats } from "./queue-repeats.tsx";
import { groupErrorOf, queueHref, ScopeBar, useScope } from "./queue-scope.tsx";

const tabs = [
  { state: "waiting", title: "Waiting", Content: WaitingItems },
  { state: "running", title: "Running", Content: RunningItemsSection },
  { state: "dead", title: "Dead", Content: DeadItems },
  { state: "done", title: "Done", Content: DoneItems },
  { state: "batches", title: "Batches", Content: QueueBatches },
  { state: "repeats", title: "Repeats", Content: Repeats },
] as const;

const columns: readonly Column<TimedQueue>[] = [
  {
    header: "Name",
    cell: ({ name, isPaused, pauseEndMs, pausedGroups }) => (
      <>
        <NameLink section="queues" name={name} />{" "}
        {isPaused && (
          <Badge tone="warn">
            Paused{pauseEndMs !== undefined && `, ends ${formatRelative(pauseEndMs, Date.now())}`}
          </Badge>
        )}{" "}
        {pausedGroups.count > 0 && (
          <Badge tone="warn">
            {textOfCount(pausedGroups)} {pausedGroups.count === 1 ? "group" : "groups"} paused
          </Badge>
        )}
      </>
    ),
  },
  { header: "Workers", kind: "number", optional: true, cell: ({ workers }) => textOfCount(workers) },
  { header: "Repeats", kind: "number", optional: true, cell: ({ repeats }) => textOfCount(repeats) },
  { header: "Waiting", kind: "number", cell: ({ waiting }) => textOfCount(waiting) },
  { header: "Oldest wait", kind: "number", optional: true, cell: waitOf },
  { header: "Running", kind: "number", cell: ({ running }) => textOfCount(running) },
  {
    header: "Dead",
    kind: "number",
    cell: ({ name, dead }) =>
      dead.count === 0 ? (
        "0"
      ) : (
        <a href={queueHref(name, { state: "dead" })}>
          <Badge tone="bad">{textOfCount(dead)} dead</Badge>
        </a>
      ),
  },
];

function textOfCount({ count, isCut }: BoundedCount): string {
  return `${formatCount(count)}${isCut ? "+" : ""}`;
}

function waitOf({ oldestWaitMs, heldBack }: QueueSummary): ComponentChildren {
  const wait = oldestWaitMs > 0 && formatDuration(oldestWaitMs);
  if (heldBack.count === 0) return wait || "–";
  return (
    <>
      {wait}{" "}
      <Badge tone="warn" title="They wait for their group or their ordering key.">
        {textOfCount(heldBack)} held back
      </Badge>
    </>
  );
}

function useQueueLoader(): (reader: Reader, named: Named) => Promise<TimedQueue> {
  const { link } = useSession().client;
  return async (reader, named) => await addPauseEnd(link, await loadQueue(reader, named));
}

export function QueueList({ isPreview }: ListProps): VNode {
  const load = useQueueLoader();
  return (
    <NamedList recipe="queue" title="Queues" load={load} columns={columns} isPreview={isPreview}>
      One appears here while it has items, batches, repeats or workers: <code>client.queue(name)</code>
    </NamedList>
  );
}

export function QueuePage({ name }: { readonly name: string }): VNode {
  const load = useQueueLoader();
  const polled = useLoad((reader) => load(reader, namedOf("queue", name)));
  return (
    <>
      <SubjectHeader kind="Queue" name={name}>
        <ItemLookup prefix={polled.data?.prefix ?? ""} />
        {polled.data !== undefined && (
          <PauseButton queue={polled.data} isPaused={polled.data.isPaused} onChange={polled.refresh} />
        )}
      </SubjectHeader>
      <WhenLoaded polled={polled}>
        {(queue) => (
          <>
            <PauseNotices queue={queue} />
            <Counts queue={queue} />
            <StateTabs queue={queue} onChange={polled.refresh} />
          </>
        )}
      </WhenLoaded>
    </>
  );
}

function StateTabs({ queue, onChange }: ChangeProps): VNode {
  const { params } = useRoute();
  const chosen = tabs.find(({ state }) => state === params.get("state"));
  const current = chosen ?? tabs.find(({ state }) => queue[state].count > 0) ?? tabs[0];
  // The URL keeps the first choice, so that the tab of a filter stays as items move, and after a reload.
  useLayoutEffect(() => {
    if (chosen === undefined) replaceParams({ state: current.state });
  }, [chosen]);
  const id = params.get("id") ?? "";
  const scope = useScope();
  const hasItems = (state: string): boolean => state !== "batches" && state !== "repeats";
  const { group } = scope;
  const isUsable = !hasItems(current.state) || groupErrorOf(group) === undefined;
  const links = tabs.map(({ state, title }) => ({
    href: queueHref(queue.name, { state, ...scope }),
    isCurrent: state === current.state,
    // The counts are those of the whole queue.
    text:
      isScoped(scope) && hasItems(state) ? (
        title
      ) : (
        <>
          {title}{" "}
          <Badge tone={state === "dead" && queue.dead.count > 0 ? "bad" : "neutral"}>{textOfCount(queue[state])}</Badge>
        </>
      ),
  }));
  return (
    <div class="stack queue-items">
      <Tabs label="States" tabs={links} />
      {hasItems(current.state) && (
        <ScopeBar>
          {group !== undefined && isUsable && (
            <GroupPauseButton key={group} queue={queue} group={group} onChange={onChange} />
          )}
        </ScopeBar>
      )}
      {isUsable && <current.Content key={JSON.stringify(scope)} queue={queue} onChange={onChange} />}
      {id !== "" && <ItemDialog key={id} queue={queue} id={id} onChange={onChange} />}
    </div>
  );
}

/** For exact counts a node scans every key, so they are taken only on request. */
function Counts({ queue }: { readonly queue: QueueSummary }): VNode {
  const { name, waiting, running, dead, workers } = queue;
  const { client } = useSession();
  const { run, isBusy, error } = useAction();
  const [exact, setExact] = useState<QueueCounts & { readonly atMs: number }>();
  const countAll = async (): Promise<void> => setExact({ ...(await client.queue(name).counts()), atMs: Date.now() });
  return (
    <div class="stack">
      <div class="section-head">
        <Facts
          facts={[
            ["Workers", textOfCount(workers)],
            ["Oldest wait", waitOf(queue)],
          ]}
        />
        {[waiting, running, dead].some(({ isCut }) => isCut) && (
          <Button busy={isBusy} onClick={() => run(countAll)}>
            Count all
          </Button>
        )}
      </div>
      <ProblemNotice error={error} />
      {exact !== undefined && (
        <Notice title={`Counted at ${formatTime(exact.atMs)}`}>
          {formatCount(exact.waiting)} waiting, {formatCount(exact.running)} running, {formatCount(exact.dead)} dead
        </Notice>
      )}
    </div>
  );
}
