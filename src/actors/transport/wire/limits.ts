/**
 * @module
 * All limits and timeouts of peer connections.
 */

import { type CodecLimits, defaultCodecLimits } from "../../../base/cbor/well-formed.ts";
import { defaultEntryLimits, type EntryLimits } from "../../../storage/format/entries.ts";

export interface LinkLimits {
  /** The size of a frame, without its length field. Must exceed one append or one batch of commands. */
  readonly frameBytesMax: number;
  /** The size of the first frame in each direction. */
  readonly handshakeBytesMax: number;
  /**
   * The send queue for one peer; must hold at least one frame. Frames beyond it are dropped, and Raft resends their
   * contents.
   */
  readonly queueBytesMax: number;
  /** If false, every connection is closed without a response. */
  readonly takesPeers: boolean;
  /** Accepted connections that have completed the handshake. */
  readonly connectionsMax: number;
  /** Further connections that have not sent a handshake yet. A new one evicts the oldest. */
  readonly unidentifiedConnectionsMax: number;
  readonly handshakeTimeoutMs: number;
  /** The timeout for connecting, which starts after the name has been resolved. */
  readonly connectTimeoutMs: number;
  /** The first delay before a peer is dialled again. It doubles each time, with jitter, up to `backoffMaxMs`. */
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /** How often an established link is pinged. */
  readonly pingIntervalMs: number;
  /** The shortest interval between receipts for partial frames. */
  readonly receiptIntervalMs: number;
  /** For how long the arriving bytes of one frame count as contact. */
  readonly partialContactMs: number;
  /** A link is closed after this long with no receipt and no progress of its send queue. */
  readonly linkDeadMs: number;
  /** An accepted connection is closed after this long without any data, including pings. */
  readonly incomingIdleMs: number;
  /** A snapshot transfer is aborted after this long without progress. */
  readonly snapshotStallMs: number;
  /** The timeout for a snapshot's last chunk, after which the receiver verifies the whole file. */
  readonly snapshotFinishMs: number;
  /** At most one log line per reason and peer in this interval. */
  readonly logIntervalMs: number;
  readonly codec: CodecLimits;
  readonly entries: EntryLimits;
}

export const defaultLinkLimits: LinkLimits = {
  frameBytesMax: 16 * 1024 * 1024,
  handshakeBytesMax: 4096,
  queueBytesMax: 64 * 1024 * 1024,
  takesPeers: true,
  connectionsMax: 64,
  unidentifiedConnectionsMax: 32,
  handshakeTimeoutMs: 5000,
  connectTimeoutMs: 2000,
  backoffMinMs: 20,
  backoffMaxMs: 2000,
  pingIntervalMs: 1000,
  receiptIntervalMs: 100,
  partialContactMs: 10_000,
  linkDeadMs: 5000,
  incomingIdleMs: 15_000,
  snapshotStallMs: 10_000,
  snapshotFinishMs: 120_000,
  logIntervalMs: 10_000,
  codec: defaultCodecLimits,
  entries: defaultEntryLimits,
};
