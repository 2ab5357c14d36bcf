/**
 * @module
 * The repairs that this node is running, read from the shared counters.
 */

import { type Repair, repairKinds, repairMetric } from "../../actors/protocol/status.ts";
import type { Board, BoardCell } from "../../actors/runtime/shared-counters.ts";
import type { Family } from "./family.ts";

const signs: Readonly<Record<Repair["kind"], { readonly cells: readonly BoardCell[]; readonly detail: string }>> = {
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

export function runningRepairs(board: Board): readonly Repair[] {
  return repairKinds.filter((kind) => isRunning(board, kind)).map((kind) => ({ kind, detail: signs[kind].detail }));
}

export function repairFamily(board: Board): Family {
  return {
    ...repairMetric,
    type: "gauge",
    collect: () => repairKinds.map((kind) => ({ labels: { kind }, value: isRunning(board, kind) ? 1 : 0 })),
  };
}

function isRunning(board: Board, kind: Repair["kind"]): boolean {
  return signs[kind].cells.some((cell) => board.get(cell) === 1);
}
