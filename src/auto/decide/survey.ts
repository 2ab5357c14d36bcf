/**
 * @module
 * What an instance knows from its polls: which peers respond, and which nodes they run.
 */

import type { HostedNodeView, InstanceRecord, InstanceStatus, Participant, Poll, Situation } from "./types.ts";

/** How long a list that can change must be unchanged before a founding. */
export const listStableMs = 2_000;

/** How long an ordinary restart may take, if every listed address responds and if one does not. */
export const restartMs = { responding: 60_000, silent: 300_000 } as const;

/** A message names at most this many peers. */
const namedMax = 3;

export type HostingPeer = InstanceStatus & { readonly node: HostedNodeView };

/** The other instances of this name that respond. One that is listed under several addresses counts once. */
export function peersOf({ polls, record }: Situation): InstanceStatus[] {
  const peers = responsesOf(polls).filter(({ name, id }) => name === record.name && id !== record.id);
  return [...new Map(peers.map((peer) => [peer.id, peer])).values()];
}

/** The other processes of this name that respond. Unlike in `peersOf`, copies of one directory count separately. */
export function processesOf({ polls, record, process }: Situation): InstanceStatus[] {
  const others = responsesOf(polls).filter(
    ({ name, processId }) => name === record.name && processId !== process.processId,
  );
  return [...new Map(others.map((peer) => [peer.processId, peer])).values()];
}

/** The nodes of this cluster that other processes run. */
export function nodesOf(situation: Situation, clusterId: string): HostingPeer[] {
  return processesOf(situation).filter(
    (peer): peer is HostingPeer => peer.node?.clusterId === clusterId && peer.mode !== "halted",
  );
}

/** The instances of this name that are too old to share a cluster. Their polls count as failed, so nothing is founded. */
export function outdatedPeers({ polls, record }: Situation): (InstanceRecord & { readonly address: string })[] {
  return polls.flatMap((poll) =>
    "failure" in poll && poll.outdated?.name === record.name ? [{ ...poll.outdated, address: poll.address }] : [],
  );
}

/** The latest response from the address, even if it is silent now. */
export function latestStatus(poll: Poll): InstanceStatus | undefined {
  return "status" in poll ? poll.status : poll.last;
}

/** The listed address at which a peer responded. */
export function addressOf({ polls }: Situation, peer: InstanceStatus): string {
  return polls.find((poll) => "status" in poll && poll.status === peer)?.address ?? peer.httpAddr;
}

/** For example "2 of 3 peers answer; app-2:8091 refuses the connection". */
export function describePolls({ polls }: Situation): string {
  const failures = polls.filter((poll) => "failure" in poll).map(({ address, failure }) => `${address} ${failure}`);
  const more = failures.length > namedMax ? [`and ${failures.length - namedMax} more`] : [];
  const count = `${polls.length - failures.length} of ${polls.length} peers answer`;
  return [count, ...failures.slice(0, namedMax), ...more].join("; ");
}

/** Whether this instance's node or a responding voter has a leader. */
export function knowsLeader(situation: Situation): boolean {
  const isLed = ({ node }: InstanceStatus): boolean => node?.state === "voter" && node.hasLeader;
  return situation.node?.hasLeader === true || processesOf(situation).some(isLed);
}

/** Whether a wait has lasted so long that the log may suggest a remedy for lost disks. */
export function outlastsRestart({ polls }: Situation, waitedMs: number): boolean {
  return waitedMs >= (polls.some((poll) => "failure" in poll) ? restartMs.silent : restartMs.responding);
}

export function byId(a: Participant, b: Participant): number {
  return a.id < b.id ? -1 : 1;
}

export function responsesOf(polls: readonly Poll[]): InstanceStatus[] {
  return polls.filter((poll) => "status" in poll).map(({ status }) => status);
}
