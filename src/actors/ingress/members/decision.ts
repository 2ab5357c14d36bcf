/**
 * @module
 * Decides the next action for a membership change, from the applied configuration and the leader's view of each member.
 */

import type { ErrorCode } from "../../../base/errors/codes.ts";
import { isRevoked, isVoter } from "../../../raft/members/configuration.ts";
import { isStandby } from "../../../raft/members/policy.ts";
import type { Configuration, ConfigurationStep, Member } from "../../../raft/types.ts";
import type { LeadershipChanged, MemberProgress } from "../../protocol/ingress-raft.ts";
import type { JoiningMember, MemberChange } from "../request.ts";
import { describeMember } from "./list.ts";

export type MemberDecision =
  | { readonly kind: "done"; readonly body: object }
  | { readonly kind: "refused"; readonly code: ErrorCode; readonly detail: string }
  | { readonly kind: "propose"; readonly step: ConfigurationStep }
  /** Leadership has to move to one of these before the change, the best first. */
  | { readonly kind: "transferFirst"; readonly transferees: readonly string[] }
  /** Blocked for now. If it stays blocked for `withinMs` (null: until the deadline), it is rejected with this error. */
  | { readonly kind: "hold"; readonly code: ErrorCode; readonly detail: string; readonly withinMs: number | null }
  /** In progress: the leader does the rest by itself. */
  | { readonly kind: "wait" };

export interface DecisionInputs {
  readonly leadership: LeadershipChanged;
  /** Each member's progress by id, as the leader reported it after the request arrived; null until it has. */
  readonly progress: ReadonlyMap<string, MemberProgress> | null;
  /** The members that have not responded to the leader since the request arrived. */
  readonly silent: readonly string[];
  /** Whether a proposal of this very change was accepted before. */
  readonly accepted: boolean;
  /** How long to wait for a learner that the leader cannot reach. */
  readonly unreachableMsMax: number;
}

/** Far below the limit of the wire format, since several nodes may validate joins concurrently. */
const membersMax = 100;
/**
 * How long a risk to the quorum may last before the change is rejected: a new leader has not heard from every member
 * yet, and a member may only be pausing.
 */
const riskGraceMs = 2_000;

const wait: MemberDecision = { kind: "wait" };

export function decideMemberChange(change: MemberChange, inputs: DecisionInputs): MemberDecision {
  const { caller } = change;
  if (caller !== undefined && isRevoked(inputs.leadership.configuration, caller)) {
    // After a proposal, 401 would wrongly say that nothing was applied.
    const code = inputs.accepted ? "TIMEOUT" : "UNAUTHENTICATED";
    return { kind: "refused", code, detail: `${caller} was removed while its request waited` };
  }
  switch (change.kind) {
    case "join":
      return decideJoin(change.member, inputs);
    case "remove":
      return decideRemove(change, inputs);
    case "promote":
      return decidePromote(change.nodeId, inputs);
    case "update":
      return decideUpdate(change, inputs);
  }
}

function decideJoin(joining: JoiningMember, inputs: DecisionInputs): MemberDecision {
  const { configuration } = inputs.leadership;
  const { nodeId } = joining;
  const existing = memberOf(configuration, nodeId);
  const isListed = existing?.httpAddr === joining.httpAddr && existing.raftAddr === joining.raftAddr;
  const taken =
    isListed || mayShareAddress(configuration, joining) ? null : takenAddress(configuration, nodeId, joining);
  if (taken !== null) return exists(taken);
  // The node was promoted, and that configuration has not fully arrived here yet.
  if (existing === null && isVoter(configuration, nodeId)) return wait;
  const wanted = {
    httpAddr: joining.httpAddr,
    raftAddr: joining.raftAddr,
    incarnation: joining.incarnation === "" ? (existing?.incarnation ?? "") : joining.incarnation,
    standing: joining.joinsAs,
  };
  if (existing === null) {
    return Object.keys(configuration.members).length < membersMax
      ? { kind: "propose", step: { kind: "addLearner", nodeId, member: wanted } }
      : { kind: "refused", code: "BAD_REQUEST", detail: `a cluster has at most ${membersMax} members` };
  }
  if (isOtherDirectory(existing, joining.incarnation)) return exists(replaceAdvice(joining, existing));
  if (existing.httpAddr !== joining.httpAddr || existing.raftAddr !== joining.raftAddr) {
    return exists(
      `${nodeId} is a member already, at ${existing.httpAddr} and ${existing.raftAddr}: ` +
        `balsa member update ${nodeId} (PATCH /cluster/members/${nodeId}) changes its addresses`,
    );
  }
  const votes = configuration.voters.includes(nodeId);
  if (votes && joining.joinsAs === "learner") return exists(`${nodeId} is a voter already`);
  if (existing.standing !== wanted.standing || existing.incarnation !== wanted.incarnation) {
    return { kind: "propose", step: { kind: "update", nodeId, member: wanted } };
  }
  const hasItsRole = votes || joining.joinsAs === "learner" || isStandby(configuration, nodeId);
  return hasItsRole ? done(inputs, nodeId) : awaitPromotion(nodeId, inputs);
}

/** In a managed cluster, a node that names its incarnation may have inherited the addresses of a stopped member. */
function mayShareAddress({ policy }: Configuration, { incarnation }: { readonly incarnation: string }): boolean {
  return policy !== undefined && incarnation !== "";
}

function decidePromote(nodeId: string, inputs: DecisionInputs): MemberDecision {
  const { configuration } = inputs.leadership;
  const existing = memberOf(configuration, nodeId);
  if (existing === null) return unknown(nodeId);
  if (configuration.voters.includes(nodeId)) return done(inputs, nodeId);
  if (existing.standing === "voter") return awaitPromotion(nodeId, inputs);
  return { kind: "propose", step: { kind: "update", nodeId, member: { ...existing, standing: "voter" } } };
}

/** The leader promotes the learner once it has caught up. An unreachable learner never becomes a voter. */
function awaitPromotion(nodeId: string, { leadership, progress, unreachableMsMax }: DecisionInputs): MemberDecision {
  const reported = progress?.get(nodeId);
  if (reported === undefined) return wait;
  const raftAddr = memberOf(leadership.configuration, nodeId)?.raftAddr ?? "";
  if (reported.healthy || reported.matchIndex > 0) {
    const detail = `${nodeId} is a learner that has not caught up yet; it becomes a voter by itself when it has`;
    return { kind: "hold", code: "TIMEOUT", detail, withinMs: null };
  }
  const detail =
    `${nodeId} is a learner, and the leader has not reached it at ${raftAddr}; it becomes a voter by itself once it is ` +
    `reached and has caught up. If the address is wrong: balsa member update ${nodeId}, or balsa member remove ${nodeId}`;
  return { kind: "hold", code: "TIMEOUT", detail, withinMs: unreachableMsMax };
}

type Removal = Extract<MemberChange, { kind: "remove" }>;

/**
 * A node that removes itself is being repaired, and needs its certificate to join again. So does every node of a
 * managed cluster.
 */
function removalStep({ nodeId, caller }: Removal, configuration: Configuration): ConfigurationStep {
  const mayRejoin = caller === nodeId || configuration.policy !== undefined;
  return { kind: "remove", nodeId, ...(mayRejoin ? null : { revokes: true }) };
}

function decideRemove(removal: Removal, { leadership, progress, silent, accepted }: DecisionInputs): MemberDecision {
  const { nodeId } = removal;
  const { configuration, leaderId } = leadership;
  const step = removalStep(removal, configuration);
  if (memberOf(configuration, nodeId) === null) return decideAbsent(nodeId, accepted);
  const others = configuration.voters.filter((id) => id !== nodeId);
  if (!configuration.voters.includes(nodeId)) return { kind: "propose", step };
  if (others.length === 0) return { kind: "refused", code: "LAST_VOTER", detail: `${nodeId} is the last voter` };
  if (progress === null) return wait;
  const alive = others.filter((id) => progress.get(id)?.healthy === true);
  if (!accepted && alive.length * 2 <= others.length) {
    const dead = others.filter((id) => !alive.includes(id)).join(", ");
    const detail = `without ${nodeId}, ${alive.length} of ${others.length} voters would be healthy, and no quorum (not: ${dead})`;
    return { kind: "hold", code: "QUORUM_AT_RISK", detail, withinMs: riskGraceMs };
  }
  const unconfirmed = accepted ? null : awaitMajority(alive, others.length, silent);
  if (unconfirmed !== null) return unconfirmed;
  if (leaderId !== nodeId) return { kind: "propose", step };
  const matchOf = (id: string): number => progress.get(id)?.matchIndex ?? 0;
  return { kind: "transferFirst", transferees: alive.sort((a, b) => matchOf(b) - matchOf(a)) };
}

/**
 * Null once a majority of `voterCount` is alive and has responded since the request. Health alone is not enough, because
 * a voter stays healthy for an election timeout after it has failed.
 */
function awaitMajority(alive: readonly string[], voterCount: number, silent: readonly string[]): MemberDecision | null {
  const awaited = alive.filter((id) => silent.includes(id));
  if ((alive.length - awaited.length) * 2 > voterCount) return null;
  const detail = `the quorum would depend on voters that have not responded since the request: ${awaited.join(", ")}`;
  return { kind: "hold", code: "QUORUM_AT_RISK", detail, withinMs: null };
}

/**
 * For the removal of a node that is not a member: success if this request proposed it, and otherwise MEMBER_NOT_FOUND.
 */
export function decideAbsent(nodeId: string, accepted: boolean): MemberDecision {
  return accepted ? { kind: "done", body: { id: nodeId } } : unknown(nodeId);
}

type Update = Extract<MemberChange, { kind: "update" }>;

function decideUpdate(change: Update, inputs: DecisionInputs): MemberDecision {
  const { configuration } = inputs.leadership;
  const { nodeId } = change;
  const existing = memberOf(configuration, nodeId);
  if (existing === null) return unknown(nodeId);
  // An intent concerns one data directory, which is no member if another one has its id.
  if (change.intent !== undefined && isOtherDirectory(existing, change.incarnation)) return unknown(nodeId);
  if (change.intent === "leave" && configuration.policy === undefined) {
    const detail = `only members of a managed cluster leave by themselves. Run: balsa member remove ${nodeId}`;
    return { kind: "refused", code: "BAD_REQUEST", detail };
  }
  const member: Member = {
    httpAddr: change.httpAddr ?? existing.httpAddr,
    raftAddr: change.raftAddr ?? existing.raftAddr,
    incarnation: existing.incarnation === "" ? change.incarnation : existing.incarnation,
    standing: standingAfter(existing, change),
  };
  if (member.httpAddr === member.raftAddr) {
    const detail = `${member.httpAddr} cannot be both the HTTP and the peer address of ${nodeId}`;
    return { kind: "refused", code: "BAD_REQUEST", detail };
  }
  if (isOtherDirectory(existing, change.incarnation)) {
    return exists(replaceAdvice({ ...member, nodeId, incarnation: change.incarnation }, existing));
  }
  const same = existing.httpAddr === member.httpAddr && existing.raftAddr === member.raftAddr;
  // A node that names its incarnation reports where it runs. The member that is listed there has moved or stopped, and
  // may be waiting for this node's old address. Handshakes name the recipient, so no node counts as the other.
  const taken = same || change.incarnation !== "" ? null : takenAddress(configuration, nodeId, member);
  if (taken !== null) return exists(taken);
  if (same && existing.incarnation === member.incarnation && existing.standing === member.standing)
    return done(inputs, nodeId);
  const isMoved = existing.raftAddr !== member.raftAddr;
  return (
    (isMoved ? riskOfMove(change, inputs) : null) ?? {
      kind: "propose",
      step: { kind: "update", nodeId, member },
    }
  );
}

function standingAfter({ standing }: Member, { intent }: Update): Member["standing"] {
  if (intent === "leave") return "leaving";
  return intent === "stay" && standing === "leaving" ? "voter" : standing;
}

/**
 * The new address is untested. If it is wrong, the voter is lost until it is restarted, so reject the change if the
 * quorum could not survive that. There is no risk if the node reports the address itself, with its incarnation, or is
 * already unreachable.
 */
function riskOfMove(
  { nodeId, incarnation }: Update,
  { leadership, progress, silent, accepted }: DecisionInputs,
): MemberDecision | null {
  const { voters } = leadership.configuration;
  if (incarnation !== "" || accepted || voters.length === 1 || !voters.includes(nodeId)) return null;
  if (progress === null) return wait;
  const isAlive = (id: string): boolean => progress.get(id)?.healthy === true;
  const alive = voters.filter((id) => id !== nodeId && isAlive(id));
  if (!isAlive(nodeId)) return null;
  if (alive.length * 2 > voters.length) return awaitMajority(alive, voters.length, silent);
  const detail =
    `if nothing listens at that address, ${alive.length} of ${voters.length} voters would be left, and no quorum. Start ${nodeId} ` +
    "there instead: it tells the cluster by itself";
  return { kind: "hold", code: "QUORUM_AT_RISK", detail, withinMs: riskGraceMs };
}

function memberOf({ members }: Configuration, nodeId: string): Member | null {
  return Object.hasOwn(members, nodeId) ? (members[nodeId] ?? null) : null;
}

/** An error detail if another member has one of the two addresses; otherwise null. */
function takenAddress(
  { members }: Configuration,
  nodeId: string,
  wanted: Pick<Member, "httpAddr" | "raftAddr">,
): string | null {
  for (const [id, member] of Object.entries(members)) {
    if (id === nodeId) continue;
    const taken = [member.httpAddr, member.raftAddr].find(
      (address) => address === wanted.httpAddr || address === wanted.raftAddr,
    );
    if (taken !== undefined) return `${taken} is the address of ${id}`;
  }
  return null;
}

function isOtherDirectory(existing: Member, incarnation: string): boolean {
  return incarnation !== "" && existing.incarnation !== "" && incarnation !== existing.incarnation;
}

/** An error detail with the command that replaces the old directory by the new one. */
function replaceAdvice(
  claimed: Pick<JoiningMember, "nodeId" | "httpAddr" | "raftAddr" | "incarnation">,
  existing: Member,
): string {
  const { nodeId, httpAddr, raftAddr, incarnation } = claimed;
  const moved = existing.httpAddr !== httpAddr || existing.raftAddr !== raftAddr;
  const addresses = moved ? ` --http ${httpAddr} --raft ${raftAddr}` : "";
  return (
    `${nodeId} is a member, but its data directory is another one (incarnation). Give the node its old directory; or, ` +
    `when that is lost for good, run: balsa member replace ${nodeId}${addresses} --incarnation ${incarnation}`
  );
}

function done({ leadership }: DecisionInputs, nodeId: string): MemberDecision {
  return { kind: "done", body: describeMember(leadership, nodeId) };
}

function unknown(nodeId: string): MemberDecision {
  return { kind: "refused", code: "MEMBER_NOT_FOUND", detail: `no member is called ${nodeId}` };
}

function exists(detail: string): MemberDecision {
  return { kind: "refused", code: "MEMBER_EXISTS", detail };
}
