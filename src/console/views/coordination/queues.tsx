/**
 * @module
 * Work queues with their counts, and the page of one queue.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type Count, loadQueue, type Queue } from "../../../client/inspect/queues.ts";
import { type Named, namedOf } from "../../../client/inspect/scan.ts";
import type { QueueCounts } from "../../../client/recipes/queue/orphans.ts";
import { type Polled, useAction, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Facts,
  formatCount,
  formatDuration,
  formatTime,
  Loaded,
  Notice,
  Problem,
} from "../../ui/index.ts";
import { type ListProps, NamedList, NameLink, pageSize, Subject, sectionHref, useLoad } from "./listing.tsx";
import { ItemDialog, PauseButton, type ViewedItem } from "./queue-actions.tsx";
import { DeadItems, DoneItems, RunningItems, useValueStarts, WaitingItems } from "./queue-items.tsx";
import { Repeats } from "./queue-repeats.tsx";

const columns: readonly Column<Queue>[] = [
  {
    header: "Name",
    cell: ({ name, isPaused }) => (
      <>
        <NameLink section="queues" name={name} /> {isPaused && <Badge tone="warn">Paused</Badge>}
      </>
    ),
  },
  { header: "Workers", kind: "number", optional: true, cell: ({ workers }) => textOfCount(workers) },
  { header: "Repeats", kind: "number", optional: true, cell: ({ repeats }) => textOfCount(repeats) },
  { header: "Waiting", kind: "number", cell: ({ waiting }) => textOfCount(waiting) },
  { header: "Oldest wait", kind: "number", optional: true, cell: textOfWait },
  { header: "Running", kind: "number", cell: ({ running }) => textOfCount(running) },
  {
    header: "Dead",
    kind: "number",
    cell: ({ name, dead }) =>
      dead.count === 0 ? (
        "0"
      ) : (
        <a href={sectionHref("queues", name)}>
          <Badge tone="bad">{textOfCount(dead)} dead</Badge>
        </a>
      ),
  },
];

function textOfCount({ count, isCut }: Count): string {
  return `${formatCount(count)}${isCut ? "+" : ""}`;
}

function textOfWait({ oldestWaitMs }: Queue): string {
  return oldestWaitMs === 0 ? "–" : formatDuration(oldestWaitMs);
}

export function QueueList({ isPreview }: ListProps): VNode {
  return (
    <NamedList recipe="queue" title="Queues" load={loadQueue} columns={columns} isPreview={isPreview}>
      One appears here while it has items, repeats or workers: <code>client.queue(name)</code>
    </NamedList>
  );
}

/** The queue with its first page of running items, and the values of the items that it lists. */
function useQueue(named: Named): Polled<Queue> {
  const held = useValueStarts(named);
  const abandoned = useValueStarts(named);
  const unqueued = useValueStarts(named);
  return useLoad(async (reader) => {
    const queue = await loadQueue(reader, named);
    return {
      ...queue,
      held: await held.addTo(reader, queue.held.slice(0, pageSize)),
      abandoned: await abandoned.addTo(reader, queue.abandoned),
      unqueued: await unqueued.addTo(reader, queue.unqueued),
    };
  });
}

export function QueuePage({ name }: { readonly name: string }): VNode {
  const polled = useQueue(namedOf("queue", name));
  // Rows come and go while the dialog is open.
  const [viewed, setViewed] = useState<ViewedItem>();
  return (
    <>
      <Subject kind="Queue" name={name}>
        {polled.data !== undefined && <PauseButton queue={polled.data} onChange={polled.refresh} />}
      </Subject>
      <Loaded polled={polled}>
        {(queue) => (
          <>
            {queue.isPaused && (
              <Notice tone="warn" title="Paused">
                Workers take no items. Running items finish, and items can still be added.
              </Notice>
            )}
            <Counts queue={queue} />
            <DeadItems queue={queue} onView={setViewed} onChange={polled.refresh} />
            <RunningItems queue={queue} onView={setViewed} />
            <WaitingItems queue={queue} onView={setViewed} onChange={polled.refresh} />
            {queue.done.count > 0 && <DoneItems queue={queue} onView={setViewed} onChange={polled.refresh} />}
            <Repeats queue={queue} onChange={polled.refresh} />
            {viewed !== undefined && <ItemDialog queue={queue} {...viewed} onClose={() => setViewed(undefined)} />}
          </>
        )}
      </Loaded>
    </>
  );
}

/** For exact counts a node scans every key, so they are taken only on request. */
function Counts({ queue }: { readonly queue: Queue }): VNode {
  const { name, waiting, running, dead, done, workers, repeats } = queue;
  const { client } = useSession();
  const { run, isBusy, error } = useAction();
  const [exact, setExact] = useState<QueueCounts & { readonly atMs: number }>();
  const countAll = async (): Promise<void> => setExact({ ...(await client.queue(name).counts()), atMs: Date.now() });
  const counts = Object.entries({
    Waiting: waiting,
    Running: running,
    Dead: dead,
    Done: done,
    Workers: workers,
    Repeats: repeats,
  });
  return (
    <div class="card">
      <div class="section-head">
        <Facts
          facts={[
            ...counts.map(([label, count]) => [label, textOfCount(count)] as const),
            ["Oldest wait", textOfWait(queue)],
          ]}
        />
        {[waiting, running, dead].some(({ isCut }) => isCut) && (
          <Button busy={isBusy} onClick={() => run(countAll)}>
            Count all
          </Button>
        )}
      </div>
      <Problem error={error} />
      {exact !== undefined && (
        <Notice title={`Counted at ${formatTime(exact.atMs)}`}>
          {formatCount(exact.waiting)} waiting, {formatCount(exact.running)} running, {formatCount(exact.dead)} dead
        </Notice>
      )}
    </div>
  );
}
