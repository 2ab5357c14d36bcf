/**
 * @module
 * The properties of each kind of message. The compiler requires an entry for every new kind.
 */

import { unreachable } from "./assert.ts";
import type { CampaignMessage, LeaderMessage, Message } from "./message.ts";

interface MessageTraits {
  /** Only the leader of the message's term sends it. */
  readonly isFromLeader?: true;
  readonly isCampaignMessage?: true;
  /** The sender assumes that it is a member, so a removed sender must be notified. */
  readonly assumesMembership?: true;
  /**
   * Addressed to any node, not specifically to the leader, so it does not tell a leader which process acts for a
   * member.
   */
  readonly isForAnyNode?: true;
}

const traits: Readonly<Record<Message["kind"], MessageTraits>> = {
  appendEntriesRequest: { isFromLeader: true, isForAnyNode: true },
  appendEntriesMatched: {},
  appendEntriesRejected: {},
  heartbeatRequest: { isFromLeader: true, isForAnyNode: true },
  heartbeatResponse: {},
  installSnapshotRequest: { isFromLeader: true, isForAnyNode: true },
  preVoteRequest: { isCampaignMessage: true, assumesMembership: true, isForAnyNode: true },
  preVoteResponse: { isCampaignMessage: true },
  requestVoteRequest: { isCampaignMessage: true, assumesMembership: true, isForAnyNode: true },
  requestVoteResponse: { isCampaignMessage: true },
  timeoutNowRequest: { isForAnyNode: true },
  transferRequest: {},
  forwardedProposal: {},
  forwardedProposalRejected: {},
  readIndexRequest: { assumesMembership: true },
  leaseReadRequest: {},
  readIndexResponse: {},
  removalNotice: {},
  rollbackCheckRequest: { assumesMembership: true, isForAnyNode: true },
  rollbackCheckResponse: { isForAnyNode: true },
  peerRecordsNotice: { isForAnyNode: true },
};

export function isFromLeader(message: Message): message is LeaderMessage {
  return traitsOf(message).isFromLeader === true;
}

export function isCampaignMessage(message: Message): message is CampaignMessage {
  return traitsOf(message).isCampaignMessage === true;
}

export function assumesMembership(message: Message): boolean {
  return traitsOf(message).assumesMembership === true;
}

export function isForAnyNode(message: Message): boolean {
  return traitsOf(message).isForAnyNode === true;
}

function traitsOf(message: Message): MessageTraits {
  const found: MessageTraits | undefined = traits[message.kind];
  return found ?? unreachable(message as never);
}
