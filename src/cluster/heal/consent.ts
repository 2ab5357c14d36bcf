/**
 * @module
 * Whether a cluster can spare the old place of a node that has lost its data: judged from `GET /cluster/members`.
 */

/** As one of the others lists it. */
export interface ListedMember {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly role: "voter" | "learner";
  /** A learner that is to vote once it has caught up. */
  readonly joining: boolean;
  /** It answered the leader within an election timeout. */
  readonly healthy: boolean;
  /** Null when no leader answered. */
  readonly matchIndex: number | null;
}

/** Why the node has to wait, in words; null when nothing is in its way. `id` is among the members. */
export function obstacleFor(id: string, members: readonly ListedMember[]): string | null {
  const own = members.find((member) => member.id === id);
  const others = members.filter((member) => member.id !== id);
  if (others.every(({ matchIndex }) => matchIndex === null)) return "no leader answers";
  if (own?.healthy === true) return `the leader still hears a process that calls itself ${id}`;
  // A learner that does not respond may never catch up. It is in no quorum, so the check below does not depend on it.
  const joining = others.find((member) => member.joining && member.healthy);
  if (joining !== undefined) return `${joining.id} is catching up, and one member at a time is refilled`;
  const voters = members.filter(({ role }) => role === "voter");
  const silent = others.filter(({ role, healthy }) => role === "voter" && !healthy);
  const answering = voters.filter((voter) => voter.id !== id && voter.healthy);
  if (own?.role !== "voter" || answering.length * 2 > voters.length) return null;
  const names = silent.map((member) => member.id).join(", ");
  return names === "" ? "the others alone are no quorum" : `without ${names} the others are no quorum`;
}
