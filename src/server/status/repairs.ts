/**
 * @module
 * The repairs that this node is running, read from the shared counters.
 */

import { type Repair, repairKinds, repairMetric } from "../../actors/protocol/status.ts";
import type { CounterCell, SharedCounters } from "../../actors/runtime/shared-counters.ts";
import type { Family } from "./family.ts";

const indicators: Readonly<
  Record<Repair["kind"], { readonly cells: readonly CounterCell[]; readonly detail: string }>
> = {
  resync: {
    cells: ["resyncing"],
    detail: "this node has lost data, and copies it from its cluster",
  },
  "rollback-check": {
    cells: ["checkingRollback"],
    detail: "this node's disk lacks entries that it once held: it does not vote until every voter has responded",
  },
  "snapshot-install": {
    cells: ["receivingSnapshot", "installingSnapshot"],
    detail: "this node is too far behind for the leader's log: it receives and installs a snapshot",
  },
};

export function runningRepairs(counters: SharedCounters): readonly Repair[] {
  return repairKinds
    .filter((kind) => isRunning(counters, kind))
    .map((kind) => ({ kind, detail: indicators[kind].detail }));
}

export function repairFamily(counters: SharedCounters): Family {
  const samples = repairKinds.map((kind) => ({ labels: { kind }, value: isRunning(counters, kind) ? 1 : 0 }));
  return { ...repairMetric, type: "gauge", samples };
}

function isRunning(counters: SharedCounters, kind: Repair["kind"]): boolean {
  return indicators[kind].cells.some((cell) => counters.get(cell) === 1);
}
