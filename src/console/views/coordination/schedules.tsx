/**
 * @module
 * Schedules, with their last and next tick, and their last error.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { FailedRun } from "../../../client/recipes/schedule/record.ts";
import { Badge, Button, type Column, formatTime, KeyText, Viewer, visibleText } from "../../ui/index.ts";
import { HolderLink, type ListProps, Moment, NamedList } from "./listing.tsx";
import { loadSchedule, type Schedule } from "./model/schedules.ts";
import { TextBlock } from "./text-block.tsx";

const badges = {
  idle: ["neutral", "Idle"],
  running: ["good", "Running"],
  blocked: ["bad", "Blocked"],
  overdue: ["warn", "Overdue"],
  invalid: ["bad", "Invalid"],
} as const;

const columns: readonly Column<Schedule>[] = [
  { header: "Name", cell: ({ name }) => <KeyText value={name} max={120} /> },
  { header: "Expression", optional: true, cell: (row) => <CronText {...row} /> },
  { header: "State", cell: (row) => <State {...row} /> },
  {
    header: "Last tick",
    cell: ({ last, state }) =>
      last === undefined ? state !== "invalid" && <span class="muted">never</span> : <Moment atMs={last} />,
  },
  {
    header: "Next tick",
    cell: ({ next, state }) =>
      next === undefined ? state === "blocked" && <span class="muted">after this run</span> : <Moment atMs={next} />,
  },
];

export function ScheduleList({ isPreview }: ListProps): VNode {
  return (
    <NamedList recipe="schedule" title="Schedules" load={loadSchedule} columns={columns} isPreview={isPreview}>
      A program adds one with <code>client.schedule(name, cron, run)</code>
    </NamedList>
  );
}

export function CronText({
  cron = "",
  timezone = "",
}: Partial<Record<"cron" | "timezone", string | undefined>>): VNode {
  return (
    <span class="moment">
      <KeyText value={cron} max={80} /> <span class="muted small-text">{visibleText(timezone)}</span>
    </span>
  );
}

function State({ name, state, missed, problem, runner, failed, isFailing = false }: Schedule): VNode {
  const [tone, text] = badges[state];
  const cause = state === "blocked" ? "Its run has blocked all ticks since" : "No process has run the tick of";
  const note = missed === undefined ? problem : `${cause} ${formatTime(missed)}`;
  return (
    <>
      {isFailing && <Badge tone="bad">Failing</Badge>}{" "}
      {!(isFailing && state === "idle") && <Badge tone={tone}>{text}</Badge>}{" "}
      {runner !== undefined && <HolderLink {...runner} />}
      {note !== undefined && <p class="muted small-text note wide-only">{visibleText(note.slice(0, 300))}</p>}
      {failed !== undefined && <LastError name={name} failed={failed} />}
    </>
  );
}

function LastError({ name, failed }: { readonly name: string; readonly failed: FailedRun }): VNode {
  // The dialog keeps its error when a later run fails.
  const [viewed, setViewed] = useState<FailedRun>();
  return (
    <>
      <p class="muted small-text note wide-only">
        Failed at {formatTime(failed.tick)}: <KeyText value={failed.error} max={160} />
      </p>
      <Button small kind="quiet" label={`Last error of ${visibleText(name)}`} onClick={() => setViewed(failed)}>
        Last error
      </Button>
      {viewed !== undefined && (
        <Viewer wide title="Last error" onClose={() => setViewed(undefined)}>
          <TextBlock title={`Tick of ${formatTime(viewed.tick)}`} value={viewed.error} />
          <TextBlock title="Stack" value={viewed.stack} />
        </Viewer>
      )}
    </>
  );
}
