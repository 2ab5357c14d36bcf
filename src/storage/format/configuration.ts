/**
 * @module
 * The wire format of configurations, membership changes and snapshot metadata (§6, Figure 13): written as positional
 * lists, parsed field by field.
 */

import { CodecError } from "../../base/cbor/codec-error.ts";
import type {
  Configuration,
  ConfigurationChange,
  ConfigurationStep,
  Member,
  NodeId,
  Policy,
  SnapshotMetadata,
} from "../../raft/types.ts";
import {
  parseAddressField,
  parseBooleanField,
  parseEnum,
  parseIncarnation,
  parseListField,
  parseMap,
  parseNodeId,
  parseTuple,
  parseUint,
} from "./field.ts";

/** The most members in a cluster, including learners. */
export const membersMax = 256;

const stepKinds = ["addVoter", "addLearner", "remove", "update"] as const;
const transitions = ["auto", "jointImplicit", "jointExplicit"] as const;
const standings = ["voter", "learner", "leaving"] as const;

/** Parses a change as `packEntry` writes it: maps with exactly the fields of the type. */
export function parseConfigurationChange(value: unknown): ConfigurationChange {
  const has = (field: string): boolean => typeof value === "object" && value !== null && Object.hasOwn(value, field);
  const change = parseMap(value, ["steps", "transition", ...["level", "policy"].filter(has)], "change");
  const steps = parseListField(change["steps"], "steps");
  if (steps.length > membersMax) throw new CodecError(`more than ${membersMax} steps`, 0);
  return {
    steps: steps.map(parseStep),
    transition: parseEnum(change["transition"], transitions, "transition"),
    ...(has("level") ? { level: parseUint(change["level"], "level") } : null),
    ...(has("policy") ? { policy: parsePolicy(change["policy"]) } : null),
  };
}

export function parsePolicy(value: unknown): Policy {
  const { expect, dropAfterMs } = parseMap(value, ["expect", "dropAfterMs"], "policy");
  return { expect: parseUint(expect, "expect"), dropAfterMs: parseUint(dropAfterMs, "dropAfterMs") };
}

function parseStep(value: unknown): ConfigurationStep {
  const isMap = typeof value === "object" && value !== null && Object.hasOwn(value, "kind");
  const kind = parseEnum(isMap ? (value as { kind: unknown }).kind : undefined, stepKinds, "step");
  if (kind === "remove") return parseRemoval(value as object);
  const step = parseMap(value, ["kind", "nodeId", "member"], "step");
  return { kind, nodeId: parseNodeId(step.nodeId, "nodeId"), member: parseMember(step.member) };
}

function parseRemoval(value: object): ConfigurationStep {
  const revokes = Object.hasOwn(value, "revokes");
  const step = parseMap(value, ["kind", "nodeId", ...(revokes ? ["revokes"] : [])], "step");
  if (revokes && step["revokes"] !== true) throw new CodecError("revokes is not true", 0);
  return { kind: "remove", nodeId: parseNodeId(step["nodeId"], "nodeId"), ...(revokes ? { revokes } : null) };
}

function parseMember(value: unknown): Member {
  const member = parseMap(value, ["httpAddr", "raftAddr", "incarnation", "standing"], "member");
  return memberOf([member.httpAddr, member.raftAddr, member.incarnation, member.standing]);
}

function memberOf(fields: readonly unknown[]): Member {
  const [httpAddr, raftAddr, incarnation, standing] = fields;
  return {
    httpAddr: parseAddressField(httpAddr, "httpAddr"),
    raftAddr: parseAddressField(raftAddr, "raftAddr"),
    incarnation: parseIncarnation(incarnation, "incarnation"),
    standing: parseEnum(standing, standings, "standing"),
  };
}

/**
 * `[voters, votersOutgoing, learners, learnersNext, autoLeave, [[id, httpAddr, raftAddr, incarnation, standing]]]`,
 * followed by the cluster version from version 2 on, the revoked ids if there are any or a policy follows, and the
 * policy if there is one.
 */
export function configurationToWire(configuration: Configuration): unknown {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave, members, level, revoked, policy } = configuration;
  const rows = Object.entries(members).map(([id, { httpAddr, raftAddr, incarnation, standing }]) => [
    id,
    httpAddr,
    raftAddr,
    incarnation,
    standing,
  ]);
  const optional = [level, policy === undefined ? revoked : (revoked ?? []), policy].filter(
    (part) => part !== undefined,
  );
  return [voters, votersOutgoing, learners, learnersNext, autoLeave, rows, ...optional];
}

/** Checks that the lists are sorted without duplicates, and that `members` has exactly the ids in them. */
export function configurationFromWire(value: unknown): Configuration {
  const length = Math.min(Math.max(parseListField(value, "configuration").length, 6), 9);
  const [voters, votersOutgoing, learners, learnersNext, autoLeave, rows, level, revoked, policy] = parseTuple(
    value,
    length,
    "configuration",
  );
  const lists = {
    voters: parseNodeIds(voters, "voters"),
    votersOutgoing: parseNodeIds(votersOutgoing, "votersOutgoing"),
    learners: parseNodeIds(learners, "learners"),
    learnersNext: parseNodeIds(learnersNext, "learnersNext"),
  };
  const members = new Map<NodeId, Member>();
  for (const row of parseListField(rows, "members")) {
    const [id, ...fields] = parseTuple(row, 5, "member");
    members.set(parseNodeId(id, "member"), memberOf(fields));
  }
  const named = new Set(Object.values(lists).flat());
  const memberRows = parseListField(rows, "members").length;
  if (memberRows !== members.size || named.size !== members.size || ![...named].every((id) => members.has(id))) {
    throw new CodecError("members are not those that the lists name", 0);
  }
  const revokedIds = length > 7 ? parseListField(revoked, "revoked").map((id) => parseNodeId(id, "revoked")) : [];
  return {
    ...lists,
    autoLeave: parseBooleanField(autoLeave, "autoLeave"),
    members: Object.fromEntries(members),
    ...(length > 6 ? { level: parseUint(level, "level") } : null),
    ...(revokedIds.length > 0 ? { revoked: revokedIds } : null),
    ...(length > 8 ? { policy: parsePolicy(policy) } : null),
  };
}

export function parseNodeIds(value: unknown, name: string): readonly NodeId[] {
  const ids = parseListField(value, name);
  if (ids.length > membersMax) throw new CodecError(`${name} names more than ${membersMax}`, 0);
  const parsed = ids.map((id) => parseNodeId(id, name));
  for (let at = 1; at < parsed.length; at += 1) {
    if (!((parsed[at - 1] ?? "") < (parsed[at] ?? ""))) throw new CodecError(`${name} is not sorted`, 0);
  }
  return parsed;
}

export function snapshotToWire(snapshot: SnapshotMetadata): unknown {
  const { lastIncludedIndex, lastIncludedTerm, lastIncludedTime, configuration } = snapshot;
  return [lastIncludedIndex, lastIncludedTerm, lastIncludedTime, configurationToWire(configuration)];
}

export function snapshotFromWire(value: unknown): SnapshotMetadata {
  const [lastIncludedIndex, lastIncludedTerm, lastIncludedTime, configuration] = parseTuple(value, 4, "snapshot");
  return {
    lastIncludedIndex: parseUint(lastIncludedIndex, "lastIncludedIndex"),
    lastIncludedTerm: parseUint(lastIncludedTerm, "lastIncludedTerm"),
    lastIncludedTime: parseUint(lastIncludedTime, "lastIncludedTime"),
    configuration: configurationFromWire(configuration),
  };
}
