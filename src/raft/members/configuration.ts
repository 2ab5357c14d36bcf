/**
 * @module
 * Configuration changes (§6, dissertation §4.1, §4.3): pure functions of a configuration and a change, with the checks
 * that keep the quorums of consecutive configurations overlapping.
 */

import type { Configuration, ConfigurationChange, ConfigurationStep, Member, NodeId, Policy } from "../types.ts";

export type ChangeOutcome =
  | { readonly kind: "changed"; readonly configuration: Configuration }
  | { readonly kind: "refused"; readonly reason: "lastVoter" | "invalidConfiguration"; readonly detail: string };

/** A mutable configuration to which steps are applied. */
interface Draft {
  readonly voters: Set<NodeId>;
  readonly votersOutgoing: ReadonlySet<NodeId>;
  readonly learners: Set<NodeId>;
  readonly learnersNext: Set<NodeId>;
  readonly members: Record<NodeId, Member>;
  readonly level: number;
  revoked: readonly NodeId[];
  readonly policy: Policy | undefined;
}

/** The cluster version of a configuration that names none. */
const firstClusterVersion = 1;

/** The first cluster version with managed clusters. They have it from their first entry on. */
export const policyClusterVersion = 6;

export function clusterVersionOf({ level = firstClusterVersion }: Configuration): number {
  return level;
}

export function isJoint(configuration: Configuration): boolean {
  return configuration.votersOutgoing.length > 0;
}

/** Does the node vote, in either half? */
export function isVoter(configuration: Configuration, nodeId: NodeId): boolean {
  return configuration.voters.includes(nodeId) || configuration.votersOutgoing.includes(nodeId);
}

export function isOnlyVoter(configuration: Configuration, nodeId: NodeId): boolean {
  return configuration.voters.length === 1 && configuration.voters[0] === nodeId && !isJoint(configuration);
}

/** All ids of the configuration, sorted. */
export function memberIds(configuration: Configuration): NodeId[] {
  const { voters, votersOutgoing, learners, learnersNext } = configuration;
  return sorted(new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]));
}

/** Empty if the incarnation is unknown or the node is not a member. */
export function incarnationOf({ members }: Configuration, nodeId: NodeId): string {
  return members[nodeId]?.incarnation ?? "";
}

/**
 * Applies the change, or returns why it is rejected. Steps for unknown ids are no-ops, so that a committed entry can
 * never stop a node. `validateChange` is stricter.
 */
export function tryChange(configuration: Configuration, change: ConfigurationChange): ChangeOutcome {
  const { steps, transition, level } = change;
  if (change.policy !== undefined) return firstConfiguration(configuration, change);
  if (level !== undefined) return raiseClusterVersion(configuration, level);
  if (steps.length === 0) return leaveJoint(configuration);
  if (steps.length === 1 && transition === "auto") return simpleChange(configuration, steps);
  return enterJoint(configuration, { steps, autoLeave: transition !== "jointExplicit" });
}

/** The configuration after an applied change; unchanged if the change is invalid. */
export function applyChange(configuration: Configuration, change: ConfigurationChange): Configuration {
  const outcome = tryChange(configuration, change);
  return outcome.kind === "changed" ? outcome.configuration : configuration;
}

/**
 * Returns why the change must not be appended now, or null. Stricter than `tryChange`: it rejects unknown ids, and
 * voters that are added as learners. Otherwise a node that joins twice, through two nodes, could lose the vote that it
 * got in between. To demote a voter on purpose, remove it first in the same change.
 */
export function validateChange(
  configuration: Configuration,
  change: ConfigurationChange,
): "lastVoter" | "invalidConfiguration" | null {
  for (const step of change.steps) {
    if (step.nodeId === "") return "invalidConfiguration";
    if (step.kind === "addLearner" && isVoter(configuration, step.nodeId) && !change.steps.some(removes(step.nodeId))) {
      return "invalidConfiguration";
    }
    if (replacesVoter(configuration, step)) return "invalidConfiguration";
    if (step.kind === "remove" && step.revokes && clusterVersionOf(configuration) < revocationClusterVersion)
      return "invalidConfiguration";
    if (step.kind !== "remove" && step.member.standing === "leaving" && configuration.policy === undefined)
      return "invalidConfiguration";
    const mustBeKnown = step.kind === "remove" || step.kind === "update";
    if (mustBeKnown && configuration.members[step.nodeId] === undefined) return "invalidConfiguration";
  }
  const outcome = tryChange(configuration, change);
  return outcome.kind === "refused" ? outcome.reason : null;
}

/**
 * Whether the step would give a voter another incarnation. Quorums before and after it would count two servers under
 * one id, and might not overlap. The voter must be removed first, and the new one added after that is applied.
 */
function replacesVoter(configuration: Configuration, step: ConfigurationStep): boolean {
  if (step.kind === "remove" || !isVoter(configuration, step.nodeId)) return false;
  const known = incarnationOf(configuration, step.nodeId);
  return known !== "" && known !== step.member.incarnation;
}

function removes(nodeId: NodeId): (step: ConfigurationStep) => boolean {
  return (step) => step.kind === "remove" && step.nodeId === nodeId;
}

/** Several voters may be added at once only here, where there is no earlier quorum to overlap with. */
function firstConfiguration(
  configuration: Configuration,
  { steps, level, policy }: ConfigurationChange,
): ChangeOutcome {
  if (configuration.voters.length > 0) return invalid("the cluster exists already");
  const draft = { ...draftOf(configuration), level: level ?? policyClusterVersion, policy };
  for (const step of steps) applyStep(draft, step);
  return draft.voters.size === 0 ? withoutVoters : { kind: "changed", configuration: configurationOf(draft, false) };
}

/** The cluster version never decreases, because data in its formats stays in logs and snapshots. */
function raiseClusterVersion(configuration: Configuration, level: number): ChangeOutcome {
  return level <= clusterVersionOf(configuration)
    ? invalid("the cluster is at that cluster version already")
    : { kind: "changed", configuration: { ...configuration, level } };
}

/** Changes at most one voter, so that any two majorities, before and after, overlap (dissertation §4.1). */
export function simpleChange(configuration: Configuration, steps: readonly ConfigurationStep[]): ChangeOutcome {
  if (isJoint(configuration)) return invalid("can't apply simple config change in joint config");
  const draft = draftOf(configuration);
  for (const step of steps) applyStep(draft, step);
  if (draft.voters.size === 0) return withoutVoters;
  if (differences(configuration.voters, draft.voters) > 1) {
    return invalid("more than one voter changed without entering joint config");
  }
  return { kind: "changed", configuration: configurationOf(draft, false) };
}

/** The current voters become the outgoing half, and the steps are applied to the incoming half (§6). */
export function enterJoint(
  configuration: Configuration,
  { steps, autoLeave }: { readonly steps: readonly ConfigurationStep[]; readonly autoLeave: boolean },
): ChangeOutcome {
  if (isJoint(configuration)) return invalid("config is already joint");
  if (configuration.voters.length === 0) return invalid("can't make a zero-voter config joint");
  const draft = draftOf({ ...configuration, votersOutgoing: configuration.voters });
  for (const step of steps) applyStep(draft, step);
  if (draft.voters.size === 0) return withoutVoters;
  return { kind: "changed", configuration: configurationOf(draft, autoLeave) };
}

/** The incoming half alone remains; voters demoted meanwhile become learners (§6). */
export function leaveJoint(configuration: Configuration): ChangeOutcome {
  if (!isJoint(configuration)) return invalid("can't leave a non-joint config");
  const draft = draftOf({
    ...configuration,
    votersOutgoing: [],
    learners: [...configuration.learners, ...configuration.learnersNext],
    learnersNext: [],
  });
  for (const nodeId of configuration.votersOutgoing) {
    if (!draft.voters.has(nodeId) && !draft.learners.has(nodeId)) delete draft.members[nodeId];
  }
  return { kind: "changed", configuration: configurationOf(draft, false) };
}

/** A step with an empty id is a no-op. Abandoned changes leave entries of that form. */
function applyStep(draft: Draft, step: ConfigurationStep): void {
  if (step.nodeId === "") return;
  draft.revoked = revokedAfter(draft.revoked, step);
  switch (step.kind) {
    case "addVoter":
      draft.learners.delete(step.nodeId);
      draft.learnersNext.delete(step.nodeId);
      draft.voters.add(step.nodeId);
      draft.members[step.nodeId] = { ...step.member, standing: "voter" };
      return;
    case "addLearner":
      return makeLearner(draft, step.nodeId, step.member);
    case "remove":
      draft.voters.delete(step.nodeId);
      draft.learners.delete(step.nodeId);
      draft.learnersNext.delete(step.nodeId);
      if (!draft.votersOutgoing.has(step.nodeId)) delete draft.members[step.nodeId];
      return;
    case "update":
      if (draft.members[step.nodeId] !== undefined) draft.members[step.nodeId] = step.member;
  }
}

/** A demoted voter gets the intended role `learner`, so that it is not promoted again. */
function makeLearner(draft: Draft, nodeId: NodeId, member: Member): void {
  const demoted = draft.voters.delete(nodeId) || draft.learnersNext.has(nodeId);
  draft.members[nodeId] = demoted ? { ...member, standing: "learner" } : member;
  if (draft.learners.has(nodeId)) return;
  // It counts in the outgoing half until that is left, and must not be in two lists meanwhile.
  if (draft.votersOutgoing.has(nodeId)) draft.learnersNext.add(nodeId);
  else draft.learners.add(nodeId);
}

const withoutVoters: ChangeOutcome = { kind: "refused", reason: "lastVoter", detail: "removed all voters" };

function invalid(detail: string): ChangeOutcome {
  return { kind: "refused", reason: "invalidConfiguration", detail };
}

function draftOf(configuration: Configuration): Draft {
  return {
    voters: new Set(configuration.voters),
    votersOutgoing: new Set(configuration.votersOutgoing),
    learners: new Set(configuration.learners),
    learnersNext: new Set(configuration.learnersNext),
    members: { ...configuration.members },
    level: clusterVersionOf(configuration),
    revoked: configuration.revoked ?? [],
    policy: configuration.policy,
  };
}

function configurationOf(draft: Draft, autoLeave: boolean): Configuration {
  return {
    voters: sorted(draft.voters),
    votersOutgoing: sorted(draft.votersOutgoing),
    learners: sorted(draft.learners),
    learnersNext: sorted(draft.learnersNext),
    autoLeave,
    members: draft.members,
    ...(draft.level > firstClusterVersion ? { level: draft.level } : null),
    ...(draft.revoked.length > 0 ? { revoked: draft.revoked } : null),
    ...(draft.policy === undefined ? null : { policy: draft.policy }),
  };
}

/** How many ids are in one of the two and not in the other. */
function differences(before: readonly NodeId[], after: ReadonlySet<NodeId>): number {
  const kept = before.filter((nodeId) => after.has(nodeId)).length;
  return before.length + after.size - 2 * kept;
}

function sorted(nodeIds: ReadonlySet<NodeId>): NodeId[] {
  return [...nodeIds].sort((a, b) => (a < b ? -1 : 1));
}

// The ids of removed nodes whose certificates grant nothing. The list is part of the configuration, so it changes at one
// index of the log on every node, and snapshots carry it. The core only maintains it; the actors enforce it.

/** The first cluster version in which a removal may revoke. */
export const revocationClusterVersion = 5;

/** Beyond this many ids, the oldest is dropped. Part of cluster version 5: every node must compute the same list. */
export const revokedMax = 1024;

export function isRevoked({ revoked }: Configuration, nodeId: NodeId): boolean {
  return revoked?.includes(nodeId) ?? false;
}

/** The list after one step of a change. Adding an id takes it off the list. */
function revokedAfter(revoked: readonly NodeId[], step: ConfigurationStep): readonly NodeId[] {
  const others = revoked.filter((nodeId) => nodeId !== step.nodeId);
  if (step.kind === "addVoter" || step.kind === "addLearner") return others;
  return step.kind === "remove" && step.revokes ? [...others, step.nodeId].slice(-revokedMax) : revoked;
}
