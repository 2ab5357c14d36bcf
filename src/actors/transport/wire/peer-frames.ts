/**
 * @module
 * Groups the messages for a peer into frames.
 *
 * A peer processes a frame only once it is complete, and then all at once. So a large message ends its frame: later
 * messages, including heartbeats, wait for one large message at a time instead of all of them.
 */

import { encodeFrames } from "./frame.ts";
import { type PeerMessage, peerMessageToWire } from "./message-parser.ts";

/** A message of at least this size ends its frame. */
const largeBytes = 256 * 1024;

/**
 * Encodes as few frames as that rule allows, each within `frameBytesMax`. Throws `PeerProtocolError` if a single
 * message is too large.
 */
export function framesOf(messages: readonly PeerMessage[], frameBytesMax: number): readonly Uint8Array[] {
  const frames: Uint8Array[] = [];
  let from = 0;
  for (const [at, message] of messages.entries()) {
    if (at + 1 < messages.length && payloadBytes(message) < largeBytes) continue;
    frames.push(...encodeFrames(messages.slice(from, at + 1).map(peerMessageToWire), frameBytesMax));
    from = at + 1;
  }
  return frames;
}

/** The size of a message's entries or commands. Everything else is small. */
function payloadBytes(peerMessage: PeerMessage): number {
  if (peerMessage.kind === "service") return 0;
  const { message, entries } = peerMessage;
  if (entries !== undefined) return entries.length;
  if (message.kind !== "forwardedProposal" || message.proposal.kind !== "commands") return 0;
  return message.proposal.commands.reduce((sum, command) => sum + command.length, 0);
}
