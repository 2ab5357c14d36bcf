/**
 * @module
 * Which messages for a peer share a frame.
 *
 * A peer hears nothing of a frame before all of it has come, and takes in all that it holds at once. So messages with many
 * bytes go alone: what comes behind them, heartbeats too, waits for one of them and not for all.
 */

import { encodeFrames } from "./frame.ts";
import { type PeerMessage, peerMessageToWire } from "./message-parser.ts";

/** From so many bytes on, a message ends its frame. */
const largeBytes = 256 * 1024;

/** As few frames as that allows, each within `frameBytesMax`. Throws `PeerProtocolError` when one message alone is above it. */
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

/** Of entries and commands; all else is small. */
function payloadBytes(peerMessage: PeerMessage): number {
  if (peerMessage.kind === "service") return 0;
  const { message, entries } = peerMessage;
  if (entries !== undefined) return entries.length;
  if (message.kind !== "forwardedProposal" || message.proposal.kind !== "commands") return 0;
  return message.proposal.commands.reduce((sum, command) => sum + command.length, 0);
}
