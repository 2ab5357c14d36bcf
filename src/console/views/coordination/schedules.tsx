/**
 * @module
 * Schedules, with their last and next tick.
 */

import type { VNode } from "preact";
import { loadNamed, nameRoots } from "../../../client/inspect/scan.ts";
import { kindPrefixOf } from "../../../client/tasks/options.ts";
import { useSession } from "../../api/index.ts";
import { Badge, type Column, formatTime, KeyText, Table, visibleText } from "../../ui/index.ts";
import { HolderLink, ListCard, type ListProps, Moment, usePaged } from "./listing.tsx";
import { loadSchedule, type Schedule } from "./model/schedules.ts";

const badges = {
  idle: ["neutral", "Idle"],
  running: ["good", "Running"],
  overdue: ["warn", "Overdue"],
  invalid: ["bad", "Invalid"],
} as const;

const columns: readonly Column<Schedule>[] = [
  { header: "Name", cell: ({ name }) => <KeyText value={name} max={120} /> },
  { header: "Expression", optional: true, cell: (row) => <Expression {...row} /> },
  { header: "State", cell: (row) => <State {...row} /> },
  {
    header: "Last tick",
    cell: ({ last, state }) =>
      last === undefined ? state !== "invalid" && <span class="muted">never</span> : <Moment atMs={last} />,
  },
  { header: "Next tick", cell: ({ next }) => next !== undefined && <Moment atMs={next} /> },
];

export function ScheduleList({ isPreview }: ListProps): VNode {
  const { identity } = useSession();
  const paged = usePaged<Schedule, Uint8Array>(
    (reader, request) => loadNamed(reader, "schedule", request, loadSchedule),
    isPreview,
  );
  return (
    <ListCard
      title="Schedules"
      paged={paged}
      filter="Name starts with"
      previewOf={isPreview && "schedules"}
      needs={
        nameRoots(identity, "schedule").length === 0 &&
        `read permission for ${kindPrefixOf("schedule")} or a name in it`
      }
      hint={
        <>
          A program adds one with <code>client.schedule(name, cron, run)</code>
        </>
      }
    >
      {(rows, empty) => (
        <Table label="Schedules" columns={columns} rows={rows} keyOf={({ name }) => name} empty={empty} />
      )}
    </ListCard>
  );
}

function Expression({ cron = "", timezone = "" }: Schedule): VNode {
  return (
    <span class="moment">
      <KeyText value={cron} max={80} /> <span class="muted small-text">{visibleText(timezone)}</span>
    </span>
  );
}

function State({ state, missed, problem, runner }: Schedule): VNode {
  const [tone, text] = badges[state];
  const note = missed === undefined ? problem : `No process has run the tick of ${formatTime(missed)}`;
  return (
    <>
      <Badge tone={tone}>{text}</Badge> {runner !== undefined && <HolderLink {...runner} />}
      {note !== undefined && <p class="muted small-text note wide-only">{visibleText(note.slice(0, 300))}</p>}
    </>
  );
}
