/**
 * @module
 * Core messages in their wire form: positional lists `[kind, from, to, term, …]`, which decode in a quarter of
 * the time that maps take.
 */

import type { CampaignMessage, ForwardedProposal, Message, ProposalRejection } from "../../../raft/message.ts";
import { snapshotToWire } from "../../../storage/format/configuration.ts";
import { encodeEntries } from "../../../storage/format/entries.ts";
import { rollbackMessageToWire } from "./rollback-message.ts";

/** The first item of each wire form. Never reuse a number. */
export const messageKinds = {
  appendEntriesRequest: 0,
  appendEntriesMatched: 1,
  appendEntriesRejected: 2,
  heartbeatRequest: 3,
  heartbeatResponse: 4,
  preVoteRequest: 5,
  preVoteResponse: 6,
  requestVoteRequest: 7,
  requestVoteResponse: 8,
  timeoutNowRequest: 9,
  transferRequest: 10,
  installSnapshotRequest: 11,
  forwardedProposal: 12,
  forwardedProposalRejected: 13,
  readIndexRequest: 14,
  readIndexResponse: 15,
  removalNotice: 16,
  leaseReadRequest: 17,
  rollbackCheckRequest: 18,
  rollbackCheckResponse: 19,
  peerRecordsNotice: 20,
} as const;

/** The wire codes for the contents of a forwarded proposal. */
export const proposalKinds = { commands: 0, configuration: 1 } as const;

const rejectionReasons: Readonly<Record<ProposalRejection, true>> = {
  noLeader: true,
  transferring: true,
  overloaded: true,
  configurationPending: true,
  lastVoter: true,
  invalidConfiguration: true,
  noFreeSlot: true,
};

/** The reasons for which a forwarded proposal may be rejected. They are sent to peers as these strings. */
export const proposalRejections: readonly ProposalRejection[] = Object.keys(rejectionReasons) as ProposalRejection[];

/**
 * The wire form of a message. `entries` are an AppendEntries' entries, packed by `encodeEntries` once for the log and
 * all peers. If omitted, they are packed here.
 */
export function messageToWire(message: Message, entries: Uint8Array | undefined): unknown {
  const { from, to, term } = message;
  const kind = messageKinds[message.kind];
  switch (message.kind) {
    case "appendEntriesRequest": {
      const packed = entries ?? encodeEntries(message.entries);
      return [kind, from, to, term, message.prevLogIndex, message.prevLogTerm, message.leaderCommit, packed];
    }
    case "appendEntriesMatched":
      return [kind, from, to, term, message.matchIndex];
    case "appendEntriesRejected":
      return [kind, from, to, term, message.prevLogIndex, message.hint.term, message.hint.index];
    case "heartbeatRequest":
      return [kind, from, to, term, message.leaderCommit, message.readRound];
    case "heartbeatResponse":
      return [kind, from, to, term, message.readRound];
    case "preVoteRequest":
      return [kind, from, to, term, ...committedToWire(message), message.lastLogIndex, message.lastLogTerm];
    case "requestVoteRequest":
      return [
        kind,
        from,
        to,
        term,
        ...committedToWire(message),
        message.lastLogIndex,
        message.lastLogTerm,
        message.leadershipTransfer,
      ];
    case "preVoteResponse":
    case "requestVoteResponse":
      return [kind, from, to, term, ...committedToWire(message), message.voteGranted];
    case "timeoutNowRequest":
      return [kind, from, to, term];
    case "transferRequest":
      return [kind, from, to, term, message.transferee];
    case "installSnapshotRequest":
      return [kind, from, to, term, snapshotToWire(message.snapshot)];
    case "forwardedProposal":
      return [kind, from, to, term, message.proposalId, ...proposalToWire(message.proposal)];
    case "forwardedProposalRejected":
      return [kind, from, to, term, message.proposalId, message.reason];
    case "readIndexRequest":
    case "leaseReadRequest":
      return [kind, from, to, term, message.readId];
    case "readIndexResponse":
      return [kind, from, to, term, message.readId, message.readIndex];
    case "removalNotice":
      return [kind, from, to, term, message.appliedIndex];
    case "rollbackCheckRequest":
    case "rollbackCheckResponse":
    case "peerRecordsNotice":
      return [kind, from, to, term, ...rollbackMessageToWire(message)];
  }
}

function committedToWire({ committed }: CampaignMessage): readonly [index: number, term: number] {
  return [committed.index, committed.term];
}

/**
 * Commands are sent as one byte string and a list of end offsets, which decodes twice as fast as one byte string per
 * command. A configuration change is rare, and is sent in its log format.
 */
function proposalToWire(proposal: ForwardedProposal["proposal"]): readonly unknown[] {
  if (proposal.kind === "configuration") return [proposalKinds.configuration, proposal.change];
  let bytes = 0;
  const ends = proposal.commands.map((command) => {
    bytes += command.length;
    return bytes;
  });
  if (ends.length === 1) return [proposalKinds.commands, proposal.commands[0], ends];
  const slab = new Uint8Array(bytes);
  proposal.commands.forEach((command, position) => {
    slab.set(command, (ends[position] ?? 0) - command.length);
  });
  return [proposalKinds.commands, slab, ends];
}
