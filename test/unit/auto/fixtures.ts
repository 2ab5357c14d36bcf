import {
  emptyRecord,
  type HostedNodeView,
  type InstanceRecord,
  type InstanceStatus,
  type Participant,
  type Poll,
  type ProcessView,
  type SettledStage,
  type Situation,
  type Stage,
} from "../../../src/auto/decide/types.ts";

export const ours: string = "a".repeat(32);
export const theirs: string = "b".repeat(32);
export const settled: SettledStage = {
  kind: "settled",
  clusterId: ours,
  expect: 3,
  replaces: null,
  founding: null,
  hadNode: false,
};
export const member: SettledStage = { ...settled, hadNode: true };
export const voter: HostedNodeView = {
  clusterId: ours,
  state: "voter",
  hasLeader: true,
  toleratesLoss: true,
  freeSlots: 0,
  id: "n",
  heldSlots: 5,
  voters: [],
  clusterVersion: 18,
  isCaughtUp: true,
  isAccepted: true,
};

export const idOf = (n: number): string => n.toString(16).repeat(32).slice(0, 32);
export const candidate = (n: number): Participant => ({ id: idOf(n), round: 1 });
export const addressesOf = (n: number): { httpAddr: string; raftAddr: string } => ({
  httpAddr: `app-${n}:8091`,
  raftAddr: `app-${n}:8092`,
});
export const recordOf = (n: number, stage: Stage = { kind: "empty" }): InstanceRecord => ({
  ...emptyRecord("app", idOf(n)),
  stage,
});

export function processOf(n: number): ProcessView {
  return { processId: idOf(n), mode: "staying", startedAtMs: 1_000, readyAtMs: null, clusterVersionMax: 18 };
}

export function peer(n: number, changes: Partial<InstanceStatus> = {}): { address: string; status: InstanceStatus } {
  const status = {
    ...recordOf(n),
    ...addressesOf(n),
    ...processOf(n),
    expect: 3,
    candidates: [1, 2, 3].map(candidate),
    wantsSlot: false,
    restores: false,
    node: null,
  } as const;
  return { address: `app-${n}:8091`, status: { ...status, ...changes } };
}

export function down(n: number): Poll {
  return { address: `app-${n}:8091`, failure: "refuses the connection" };
}

/** Instance `n` of a release that is too old. */
export function outdated(n: number, stage?: Stage): Poll {
  return { address: `app-${n}:8091`, failure: "runs a Balsa that is too old", outdated: recordOf(n, stage) };
}

/** Instance `n`, which lists itself and `others`. */
export function at(n: number, others: readonly Poll[], changes: Partial<Situation> = {}): Situation {
  return {
    options: { name: "app", expect: 3, dropAfterMs: 30_000, found: true, standbys: 0, ...addressesOf(n) },
    record: recordOf(n),
    process: processOf(n),
    ageMs: 0,
    wallMs: 0,
    twinAgeMs: 0,
    recordAgeMs: 0,
    leaderlessMs: 0,
    polls: [peer(n), ...others],
    listAgeMs: Infinity,
    node: null,
    isNewcomer: true,
    noSlotAgeMs: Infinity,
    unusedId: ours,
    ...changes,
  };
}

/** Instance `n` with a node, in a cluster whose voters are the instances `voters`. */
export function hosting(
  n: number,
  voters: readonly number[],
  node: Partial<HostedNodeView> = {},
  changes: Partial<InstanceStatus> = {},
): { address: string; status: InstanceStatus } {
  const view = { ...voter, id: `n${n}`, voters: voters.map((each) => addressesOf(each).raftAddr), ...node };
  return peer(n, { stage: member, node: view, ...changes });
}
