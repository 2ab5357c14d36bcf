/**
 * @module
 * The trust boundary for peer messages: parses each one, or rejects it. Every field of every kind is validated here,
 * and nowhere later.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { AppendEntriesRequest, CampaignMessage, Envelope, Message, Proposal } from "../../../raft/message.ts";
import type { NodeId } from "../../../raft/types.ts";
import { parseConfigurationChange, snapshotFromWire } from "../../../storage/format/configuration.ts";
import { entriesFromPeer } from "../../../storage/format/entries.ts";
import {
  booleanOf,
  byteArrayOf,
  enumOf,
  integerOf,
  listOf,
  nodeIdOf,
  tupleOf,
  uintOf,
} from "../../../storage/format/field.ts";
import type { LinkLimits } from "./limits.ts";
import { messageKinds, messageToWire, proposalKinds, proposalRejections } from "./message-writer.ts";
import { PeerProtocolError } from "./protocol-error.ts";
import { peerRecordsNoticeFrom, rollbackCheckRequestFrom, rollbackCheckResponseFrom } from "./rollback-message.ts";
import { type ServiceMessage, serviceFromWire, serviceToWire } from "./service-message.ts";

/** An item of a frame: a message between two Raft cores, or between the actors around them. */
export type PeerMessage =
  | {
      readonly kind: "core";
      readonly message: Message;
      /** For an AppendEntries: its packed entries as received, which go to the log unchanged. Empty if it has none. */
      readonly entries: Uint8Array | undefined;
    }
  | { readonly kind: "service"; readonly message: ServiceMessage };

/** The inverse of `parsePeerMessage`. Entries that are already packed are not packed again. */
export function peerMessageToWire(peerMessage: PeerMessage): unknown {
  return peerMessage.kind === "service"
    ? serviceToWire(peerMessage.message)
    : messageToWire(peerMessage.message, peerMessage.entries);
}

/**
 * Parses one message as it came out of `decodeUntrusted`. Throws `CodecError` for anything that `messageToWire` and
 * `serviceToWire` do not write, `PeerProtocolError` for one that is not from `from` and to `to`.
 */
export function parsePeerMessage(
  value: unknown,
  link: { readonly from: NodeId; readonly to: NodeId },
  limits: Pick<LinkLimits, "entries">,
): PeerMessage {
  const wire = listOf(value, "message");
  const service = serviceFromWire(wire);
  if (service !== undefined) return { kind: "service", message: service };
  if (wire[0] !== messageKinds.appendEntriesRequest) {
    const message = messageFromWire(wire, limits);
    checkDirection(message, link);
    return { kind: "core", message, entries: undefined };
  }
  // Check sender and recipient before parsing the entries, which may be many.
  if (wire[1] !== link.from || wire[2] !== link.to) checkDirection(envelopeOf(wire), link);
  return { kind: "core", message: messageFromWire(wire, limits), entries: byteArrayOf(wire[7], "entries") };
}

function checkDirection(message: Envelope, link: { readonly from: NodeId; readonly to: NodeId }): void {
  if (message.from === link.from && message.to === link.to) return;
  throw new PeerProtocolError(
    "messageMisdirected",
    `a message from ${message.from} to ${message.to} on the link from ${link.from} to ${link.to}`,
  );
}

/**
 * Parses a core message without checking its sender or recipient. Commands are views of the decoded bytes. Throws
 * `CodecError`.
 */
export function messageFromWire(value: unknown, limits: Pick<LinkLimits, "entries">): Message {
  const wire = listOf(value, "message");
  const parse = parsersByCode.get(wire[0]);
  if (parse === undefined) throw new CodecError("an unknown kind of message", 0);
  return parse(wire, limits);
}

type Parser<Parsed = Message> = (wire: readonly unknown[], limits: Pick<LinkLimits, "entries">) => Parsed;

const parsers: { readonly [Kind in Message["kind"]]: Parser<Extract<Message, { readonly kind: Kind }>> } = {
  appendEntriesRequest: appendEntriesFrom,
  appendEntriesMatched(wire) {
    const matchIndex = uintOf(tupleOf(wire, 5, "appendEntriesMatched")[4], "matchIndex");
    const { from, to, term } = envelopeOf(wire);
    return { kind: "appendEntriesMatched", from, to, term, matchIndex };
  },
  appendEntriesRejected(wire) {
    const [, , , , prevLogIndex, term, index] = tupleOf(wire, 7, "appendEntriesRejected");
    const hint = { term: uintOf(term, "hint.term"), index: uintOf(index, "hint.index") };
    return {
      kind: "appendEntriesRejected",
      ...envelopeOf(wire),
      prevLogIndex: uintOf(prevLogIndex, "prevLogIndex"),
      hint,
    };
  },
  heartbeatRequest(wire) {
    tupleOf(wire, 6, "heartbeatRequest");
    const { from, to, term } = envelopeOf(wire);
    const leaderCommit = uintOf(wire[4], "leaderCommit");
    return { kind: "heartbeatRequest", from, to, term, leaderCommit, readRound: uintOf(wire[5], "readRound") };
  },
  heartbeatResponse(wire) {
    const readRound = uintOf(tupleOf(wire, 5, "heartbeatResponse")[4], "readRound");
    const { from, to, term } = envelopeOf(wire);
    return { kind: "heartbeatResponse", from, to, term, readRound };
  },
  installSnapshotRequest(wire) {
    const [, , , , snapshot] = tupleOf(wire, 5, "installSnapshotRequest");
    return { kind: "installSnapshotRequest", ...envelopeOf(wire), snapshot: snapshotFromWire(snapshot) };
  },
  preVoteRequest(wire) {
    tupleOf(wire, 8, "preVoteRequest");
    return { kind: "preVoteRequest", ...envelopeOf(wire), ...committedOf(wire), ...lastLogOf(wire) };
  },
  requestVoteRequest(wire) {
    const [, , , , , , , , leadershipTransfer] = tupleOf(wire, 9, "requestVoteRequest");
    return {
      kind: "requestVoteRequest",
      ...envelopeOf(wire),
      ...committedOf(wire),
      ...lastLogOf(wire),
      leadershipTransfer: booleanOf(leadershipTransfer, "leadershipTransfer"),
    };
  },
  preVoteResponse(wire) {
    const voteGranted = booleanOf(tupleOf(wire, 7, "preVoteResponse")[6], "voteGranted");
    return { kind: "preVoteResponse", ...envelopeOf(wire), ...committedOf(wire), voteGranted };
  },
  requestVoteResponse(wire) {
    const voteGranted = booleanOf(tupleOf(wire, 7, "requestVoteResponse")[6], "voteGranted");
    return { kind: "requestVoteResponse", ...envelopeOf(wire), ...committedOf(wire), voteGranted };
  },
  timeoutNowRequest(wire) {
    tupleOf(wire, 4, "timeoutNowRequest");
    return { kind: "timeoutNowRequest", ...envelopeOf(wire) };
  },
  transferRequest(wire) {
    const [, , , , transferee] = tupleOf(wire, 5, "transferRequest");
    return { kind: "transferRequest", ...envelopeOf(wire), transferee: nodeIdOf(transferee, "transferee") };
  },
  forwardedProposal(wire) {
    const proposal = proposalFrom(wire);
    return {
      kind: "forwardedProposal",
      ...envelopeOf(wire),
      proposalId: integerOf(wire[4], "proposalId"),
      proposal,
    };
  },
  forwardedProposalRejected(wire) {
    const [, , , , proposalId, reason] = tupleOf(wire, 6, "forwardedProposalRejected");
    return {
      kind: "forwardedProposalRejected",
      ...envelopeOf(wire),
      proposalId: integerOf(proposalId, "proposalId"),
      reason: enumOf(reason, proposalRejections, "reason"),
    };
  },
  readIndexRequest(wire) {
    const readId = integerOf(tupleOf(wire, 5, "readIndexRequest")[4], "readId");
    const { from, to, term } = envelopeOf(wire);
    return { kind: "readIndexRequest", from, to, term, readId };
  },
  leaseReadRequest(wire) {
    const [, , , , readId] = tupleOf(wire, 5, "leaseReadRequest");
    return { kind: "leaseReadRequest", ...envelopeOf(wire), readId: integerOf(readId, "readId") };
  },
  readIndexResponse(wire) {
    tupleOf(wire, 6, "readIndexResponse");
    const { from, to, term } = envelopeOf(wire);
    const readId = integerOf(wire[4], "readId");
    return { kind: "readIndexResponse", from, to, term, readId, readIndex: uintOf(wire[5], "readIndex") };
  },
  removalNotice(wire) {
    const [, , , , appliedIndex] = tupleOf(wire, 5, "removalNotice");
    return { kind: "removalNotice", ...envelopeOf(wire), appliedIndex: uintOf(appliedIndex, "appliedIndex") };
  },
  rollbackCheckRequest(wire) {
    return { ...envelopeOf(wire), ...rollbackCheckRequestFrom(wire) };
  },
  rollbackCheckResponse(wire) {
    return { ...envelopeOf(wire), ...rollbackCheckResponseFrom(wire) };
  },
  peerRecordsNotice(wire) {
    return { ...envelopeOf(wire), ...peerRecordsNoticeFrom(wire) };
  },
};

const parsersByCode = new Map<unknown, Parser>(
  Object.entries(parsers).map(([kind, parse]) => [messageKinds[kind as Message["kind"]], parse]),
);

function appendEntriesFrom(value: readonly unknown[], limits: Pick<LinkLimits, "entries">): AppendEntriesRequest {
  const wire = tupleOf(value, 8, "appendEntriesRequest");
  const { from, to, term } = envelopeOf(wire);
  const prevLogIndex = uintOf(wire[4], "prevLogIndex");
  const prevLogTerm = uintOf(wire[5], "prevLogTerm");
  const leaderCommit = uintOf(wire[6], "leaderCommit");
  const entries = entriesFromPeer(byteArrayOf(wire[7], "entries"), prevLogIndex + 1, limits.entries);
  // Terms in a leader's log never decrease, and never exceed the leader's own (§5.3).
  const first = entries[0];
  const last = entries.at(-1);
  if (first !== undefined && first.term < prevLogTerm) throw new CodecError("entries of a term below prevLogTerm", 0);
  if ((last?.term ?? prevLogTerm) > term) throw new CodecError("entries of a term above the sender's", 0);
  return { kind: "appendEntriesRequest", from, to, term, prevLogIndex, prevLogTerm, leaderCommit, entries };
}

function proposalFrom(wire: readonly unknown[]): Proposal {
  if (wire[5] === proposalKinds.configuration) {
    const [, , , , , , change] = tupleOf(wire, 7, "forwardedProposal");
    return { kind: "configuration", change: parseConfigurationChange(change) };
  }
  if (wire[5] !== proposalKinds.commands) throw new CodecError("an unknown kind of proposal", 0);
  const [, , , , , , slab, ends] = tupleOf(wire, 8, "forwardedProposal");
  return { kind: "commands", commands: commandsOf(byteArrayOf(slab, "slab"), listOf(ends, "ends")) };
}

function commandsOf(slab: Uint8Array, ends: readonly unknown[]): readonly Uint8Array[] {
  let start = 0;
  const commands = ends.map((value) => {
    const end = uintOf(value, "end");
    if (end < start || end > slab.length) throw new CodecError("a command outside its slab", 0);
    const command = slab.subarray(start, end);
    start = end;
    return command;
  });
  if (start !== slab.length) throw new CodecError("a slab longer than its commands", 0);
  return commands;
}

function envelopeOf(wire: readonly unknown[]): Envelope {
  return { from: nodeIdOf(wire[1], "from"), to: nodeIdOf(wire[2], "to"), term: uintOf(wire[3], "term") };
}

function lastLogOf(wire: readonly unknown[]): { readonly lastLogIndex: number; readonly lastLogTerm: number } {
  return { lastLogIndex: uintOf(wire[6], "lastLogIndex"), lastLogTerm: uintOf(wire[7], "lastLogTerm") };
}

function committedOf(wire: readonly unknown[]): Pick<CampaignMessage, "committed"> {
  return { committed: { index: uintOf(wire[4], "committed.index"), term: uintOf(wire[5], "committed.term") } };
}
