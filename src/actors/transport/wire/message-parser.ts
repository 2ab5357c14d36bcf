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
  parseBooleanField,
  parseByteArray,
  parseEnum,
  parseInteger,
  parseListField,
  parseNodeId,
  parseTuple,
  parseUint,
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
  const wire = parseListField(value, "message");
  const service = serviceFromWire(wire);
  if (service !== undefined) return { kind: "service", message: service };
  if (wire[0] !== messageKinds.appendEntriesRequest) {
    const message = messageFromWire(wire, limits);
    checkDirection(message, link);
    return { kind: "core", message, entries: undefined };
  }
  // Check sender and recipient before parsing the entries, which may be many.
  if (wire[1] !== link.from || wire[2] !== link.to) checkDirection(envelopeOf(wire), link);
  return { kind: "core", message: messageFromWire(wire, limits), entries: parseByteArray(wire[7], "entries") };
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
  const wire = parseListField(value, "message");
  const parse = parsersByCode.get(wire[0]);
  if (parse === undefined) throw new CodecError("an unknown kind of message", 0);
  return parse(wire, limits);
}

type Parser<Parsed = Message> = (wire: readonly unknown[], limits: Pick<LinkLimits, "entries">) => Parsed;

const parsers: { readonly [Kind in Message["kind"]]: Parser<Extract<Message, { readonly kind: Kind }>> } = {
  appendEntriesRequest: appendEntriesFrom,
  appendEntriesMatched(wire) {
    const matchIndex = parseUint(parseTuple(wire, 5, "appendEntriesMatched")[4], "matchIndex");
    const { from, to, term } = envelopeOf(wire);
    return { kind: "appendEntriesMatched", from, to, term, matchIndex };
  },
  appendEntriesRejected(wire) {
    const [, , , , prevLogIndex, term, index] = parseTuple(wire, 7, "appendEntriesRejected");
    const hint = { term: parseUint(term, "hint.term"), index: parseUint(index, "hint.index") };
    return {
      kind: "appendEntriesRejected",
      ...envelopeOf(wire),
      prevLogIndex: parseUint(prevLogIndex, "prevLogIndex"),
      hint,
    };
  },
  heartbeatRequest(wire) {
    parseTuple(wire, 6, "heartbeatRequest");
    const { from, to, term } = envelopeOf(wire);
    const leaderCommit = parseUint(wire[4], "leaderCommit");
    return { kind: "heartbeatRequest", from, to, term, leaderCommit, readRound: parseUint(wire[5], "readRound") };
  },
  heartbeatResponse(wire) {
    const readRound = parseUint(parseTuple(wire, 5, "heartbeatResponse")[4], "readRound");
    const { from, to, term } = envelopeOf(wire);
    return { kind: "heartbeatResponse", from, to, term, readRound };
  },
  installSnapshotRequest(wire) {
    const [, , , , snapshot] = parseTuple(wire, 5, "installSnapshotRequest");
    return { kind: "installSnapshotRequest", ...envelopeOf(wire), snapshot: snapshotFromWire(snapshot) };
  },
  preVoteRequest(wire) {
    parseTuple(wire, 8, "preVoteRequest");
    return { kind: "preVoteRequest", ...envelopeOf(wire), ...committedOf(wire), ...lastLogOf(wire) };
  },
  requestVoteRequest(wire) {
    const [, , , , , , , , leadershipTransfer] = parseTuple(wire, 9, "requestVoteRequest");
    return {
      kind: "requestVoteRequest",
      ...envelopeOf(wire),
      ...committedOf(wire),
      ...lastLogOf(wire),
      leadershipTransfer: parseBooleanField(leadershipTransfer, "leadershipTransfer"),
    };
  },
  preVoteResponse(wire) {
    const voteGranted = parseBooleanField(parseTuple(wire, 7, "preVoteResponse")[6], "voteGranted");
    return { kind: "preVoteResponse", ...envelopeOf(wire), ...committedOf(wire), voteGranted };
  },
  requestVoteResponse(wire) {
    const voteGranted = parseBooleanField(parseTuple(wire, 7, "requestVoteResponse")[6], "voteGranted");
    return { kind: "requestVoteResponse", ...envelopeOf(wire), ...committedOf(wire), voteGranted };
  },
  timeoutNowRequest(wire) {
    parseTuple(wire, 4, "timeoutNowRequest");
    return { kind: "timeoutNowRequest", ...envelopeOf(wire) };
  },
  transferRequest(wire) {
    const [, , , , transferee] = parseTuple(wire, 5, "transferRequest");
    return { kind: "transferRequest", ...envelopeOf(wire), transferee: parseNodeId(transferee, "transferee") };
  },
  forwardedProposal(wire) {
    const proposal = proposalFrom(wire);
    return {
      kind: "forwardedProposal",
      ...envelopeOf(wire),
      proposalId: parseInteger(wire[4], "proposalId"),
      proposal,
    };
  },
  forwardedProposalRejected(wire) {
    const [, , , , proposalId, reason] = parseTuple(wire, 6, "forwardedProposalRejected");
    return {
      kind: "forwardedProposalRejected",
      ...envelopeOf(wire),
      proposalId: parseInteger(proposalId, "proposalId"),
      reason: parseEnum(reason, proposalRejections, "reason"),
    };
  },
  readIndexRequest(wire) {
    const readId = parseInteger(parseTuple(wire, 5, "readIndexRequest")[4], "readId");
    const { from, to, term } = envelopeOf(wire);
    return { kind: "readIndexRequest", from, to, term, readId };
  },
  leaseReadRequest(wire) {
    const [, , , , readId] = parseTuple(wire, 5, "leaseReadRequest");
    return { kind: "leaseReadRequest", ...envelopeOf(wire), readId: parseInteger(readId, "readId") };
  },
  readIndexResponse(wire) {
    parseTuple(wire, 6, "readIndexResponse");
    const { from, to, term } = envelopeOf(wire);
    const readId = parseInteger(wire[4], "readId");
    return { kind: "readIndexResponse", from, to, term, readId, readIndex: parseUint(wire[5], "readIndex") };
  },
  removalNotice(wire) {
    const [, , , , appliedIndex] = parseTuple(wire, 5, "removalNotice");
    return { kind: "removalNotice", ...envelopeOf(wire), appliedIndex: parseUint(appliedIndex, "appliedIndex") };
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
  const wire = parseTuple(value, 8, "appendEntriesRequest");
  const { from, to, term } = envelopeOf(wire);
  const prevLogIndex = parseUint(wire[4], "prevLogIndex");
  const prevLogTerm = parseUint(wire[5], "prevLogTerm");
  const leaderCommit = parseUint(wire[6], "leaderCommit");
  const entries = entriesFromPeer(parseByteArray(wire[7], "entries"), prevLogIndex + 1, limits.entries);
  // Terms in a leader's log never decrease, and never exceed the leader's own (§5.3).
  const first = entries[0];
  const last = entries.at(-1);
  if (first !== undefined && first.term < prevLogTerm) throw new CodecError("entries of a term below prevLogTerm", 0);
  if ((last?.term ?? prevLogTerm) > term) throw new CodecError("entries of a term above the sender's", 0);
  return { kind: "appendEntriesRequest", from, to, term, prevLogIndex, prevLogTerm, leaderCommit, entries };
}

function proposalFrom(wire: readonly unknown[]): Proposal {
  if (wire[5] === proposalKinds.configuration) {
    const [, , , , , , change] = parseTuple(wire, 7, "forwardedProposal");
    return { kind: "configuration", change: parseConfigurationChange(change) };
  }
  if (wire[5] !== proposalKinds.commands) throw new CodecError("an unknown kind of proposal", 0);
  const [, , , , , , slab, ends] = parseTuple(wire, 8, "forwardedProposal");
  return { kind: "commands", commands: commandsOf(parseByteArray(slab, "slab"), parseListField(ends, "ends")) };
}

function commandsOf(slab: Uint8Array, ends: readonly unknown[]): readonly Uint8Array[] {
  let start = 0;
  const commands = ends.map((value) => {
    const end = parseUint(value, "end");
    if (end < start || end > slab.length) throw new CodecError("a command outside its slab", 0);
    const command = slab.subarray(start, end);
    start = end;
    return command;
  });
  if (start !== slab.length) throw new CodecError("a slab longer than its commands", 0);
  return commands;
}

function envelopeOf(wire: readonly unknown[]): Envelope {
  return { from: parseNodeId(wire[1], "from"), to: parseNodeId(wire[2], "to"), term: parseUint(wire[3], "term") };
}

function lastLogOf(wire: readonly unknown[]): { readonly lastLogIndex: number; readonly lastLogTerm: number } {
  return { lastLogIndex: parseUint(wire[6], "lastLogIndex"), lastLogTerm: parseUint(wire[7], "lastLogTerm") };
}

function committedOf(wire: readonly unknown[]): Pick<CampaignMessage, "committed"> {
  return { committed: { index: parseUint(wire[4], "committed.index"), term: parseUint(wire[5], "committed.term") } };
}
