/**
 * @module
 * The text beside the picture: the summary, the alarms, the recent events and the table of nodes.
 */

import type { VNode } from "preact";
import { Badge, Card, type Column, Facts, formatCount, formatDuration, formatTime, Table } from "../../ui/index.ts";
import { shownAlarms } from "./alarms.ts";
import { type ClusterState, healthOf, quorumOf, type ShownNode } from "./cluster-state.ts";
import type { ClusterEvent } from "./events.ts";
import { formatIndex, healthLabels, type Label, linkLabels, roleLabels } from "./labels.ts";

function badgeOf({ text, tone }: Label): VNode {
  return <Badge tone={tone}>{text}</Badge>;
}

export function Summary({ state, isLive }: { readonly state: ClusterState; readonly isLive: boolean }): VNode {
  const { voters, missing } = quorumOf(state);
  const outdated = { text: `As of ${formatTime(state.atMs).slice(-8)}`, tone: "neutral" } as const;
  return (
    <Facts
      facts={[
        ["State", badgeOf(isLive ? healthLabels[healthOf(state)] : outdated)],
        ["Leader", state.leaderId ?? "none"],
        ["Term", formatCount(state.term)],
        ["Voters up", `${voters - missing.length} of ${voters}`],
        ["Revision", formatCount(state.revision)],
      ]}
    />
  );
}

const commandPattern = /(balsa (?:member \w+ [\w.-]*\w|recover|compact))/;

export function AlarmsPanel({ state }: { readonly state: ClusterState }): VNode {
  const alarms = shownAlarms(state);
  return (
    <Card title="Alarms">
      {alarms.length === 0 && <p class="muted">No alarms.</p>}
      {alarms.map(({ text, tone, detail }) => (
        <div key={text} class={`notice ${tone}`}>
          {/* Only the title is announced: the figures in the detail keep changing. */}
          <strong role="alert">{text}</strong>
          <p class="small-text">
            {detail.split(commandPattern).map((part, at) => (at % 2 === 1 ? <code key={part}>{part}</code> : part))}
          </p>
        </div>
      ))}
      {alarms.length > 0 && <p class="muted small-text">See docs/operate/symptoms.md in the package.</p>}
    </Card>
  );
}

export function Events({ events }: { readonly events: readonly ClusterEvent[] }): VNode {
  return (
    <Card title="Recent events">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the list scrolls, also by keyboard */}
      <ol class="events" aria-label="Recent events" aria-live="polite" tabIndex={0}>
        {events.map(({ atMs, isObserved, text, tone }) => (
          <li key={`${atMs} ${text}`} class={tone}>
            <span>{text}</span>
            {isObserved && <time dateTime={new Date(atMs).toISOString()}>{formatTime(atMs).slice(-8)}</time>}
          </li>
        ))}
      </ol>
    </Card>
  );
}

const columns: readonly Column<ShownNode>[] = [
  { header: "Node", cell: ({ id }) => <strong>{id}</strong> },
  { header: "Role", cell: ({ role }) => badgeOf(roleLabels[role]) },
  { header: "Link", cell: ({ link }) => (link === "none" ? "–" : badgeOf(linkLabels[link])) },
  { header: "Address", optional: true, cell: ({ httpAddr }) => <span class="mono">{httpAddr}</span> },
  { header: "Version", optional: true, cell: ({ status }) => status?.version ?? "–" },
  { header: "Term", kind: "number", cell: ({ status }) => formatIndex(status?.term) },
  { header: "Log", kind: "number", optional: true, cell: ({ status }) => formatIndex(status?.lastLogIndex) },
  { header: "Committed", kind: "number", optional: true, cell: ({ status }) => formatIndex(status?.commitIndex) },
  { header: "Applied", kind: "number", optional: true, cell: ({ status }) => formatIndex(status?.appliedIndex) },
  { header: "Lag", kind: "number", cell: ({ lag }) => (lag === undefined ? "unknown" : formatCount(lag)) },
  {
    header: "Uptime",
    kind: "number",
    optional: true,
    cell: ({ status }) => (status?.uptimeMs === undefined ? "–" : formatDuration(status.uptimeMs)),
  },
];

export function NodeTable({ state }: { readonly state: ClusterState }): VNode {
  return (
    <div class="node-table">
      <Card title="Nodes">
        <Table
          label="Nodes"
          columns={columns}
          rows={state.nodes}
          keyOf={({ id }) => id}
          rowClass={({ status }) => (status === undefined ? "muted" : undefined)}
        />
      </Card>
    </div>
  );
}
