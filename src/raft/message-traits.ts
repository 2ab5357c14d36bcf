/**
 * @module
 * The properties of each kind of message. The compiler requires an entry for every new kind.
 */

import { unreachable } from "./assert.ts";
import type { CampaignMessage, LeaderMessage, Message } from "./message.ts";

interface MessageTraits {
  /** Only the leader of the message's term sends it. */
  readonly isOfLeader?: true;
  readonly isOfCampaign?: true;
  /** The sender assumes that it is a member, so a removed sender must be notified. */
  readonly asksAsMember?: true;
  /**
   * Addressed to any node, not specifically to the leader, so it does not tell a leader which process acts for a
   * member.
   */
  readonly isForAnybody?: true;
}

const traits: Readonly<Record<Message["kind"], MessageTraits>> = {
  appendEntriesRequest: { isOfLeader: true, isForAnybody: true },
  appendEntriesMatched: {},
  appendEntriesRejected: {},
  heartbeatRequest: { isOfLeader: true, isForAnybody: true },
  heartbeatResponse: {},
  installSnapshotRequest: { isOfLeader: true, isForAnybody: true },
  preVoteRequest: { isOfCampaign: true, asksAsMember: true, isForAnybody: true },
  preVoteResponse: { isOfCampaign: true },
  requestVoteRequest: { isOfCampaign: true, asksAsMember: true, isForAnybody: true },
  requestVoteResponse: { isOfCampaign: true },
  timeoutNowRequest: { isForAnybody: true },
  transferRequest: {},
  forwardedProposal: {},
  forwardedProposalRejected: {},
  readIndexRequest: { asksAsMember: true },
  leaseReadRequest: {},
  readIndexResponse: {},
  removalNotice: {},
  rollbackCheckRequest: { asksAsMember: true, isForAnybody: true },
  rollbackCheckResponse: { isForAnybody: true },
  peerRecordsNotice: { isForAnybody: true },
};

export function isOfLeader(message: Message): message is LeaderMessage {
  return traitsOf(message).isOfLeader === true;
}

export function isOfCampaign(message: Message): message is CampaignMessage {
  return traitsOf(message).isOfCampaign === true;
}

export function asksAsMember(message: Message): boolean {
  return traitsOf(message).asksAsMember === true;
}

export function isForAnybody(message: Message): boolean {
  return traitsOf(message).isForAnybody === true;
}

function traitsOf(message: Message): MessageTraits {
  const found: MessageTraits | undefined = traits[message.kind];
  return found ?? unreachable(message as never);
}
