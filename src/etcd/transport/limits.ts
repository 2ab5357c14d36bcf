/**
 * @module
 * The limits of the port for etcd's clients.
 *
 * - No message is decoded before its call is authenticated, except those of `Authenticate`, `AuthStatus` and the health
 *   check.
 * - A read that has to wait for a budget drops its result and its read view, and starts again later. So reads cannot
 *   deadlock.
 * - A call that is reset for memory gets no status, because its write may have been applied.
 */

const kib = 1024;
const mib = 1024 * kib;

export interface TransportLimits {
  /** How much larger than `requestBytesMax` a message that only reads may be. It is etcd's number. */
  readonly messageSlackBytes: number;
  /** Open calls of one HTTP/2 connection. A client queues further ones. */
  readonly streamsMax: number;
  /** Open calls of all connections together. */
  readonly callsMax: number;
  /** Received bytes of all calls that no handler has got yet. The call that exceeds it is rejected. */
  readonly receivedBytesMax: number;
  /** Above this many received bytes, only `uploadsMax` calls go on receiving a large message. The others wait. */
  readonly freelyReceivedBytesMax: number;
  readonly uploadsMax: number;
  /** The size of the writes in progress. Ingress proposes this much at once, and rejects what queues for long. */
  readonly writingBytesMax: number;
  /** The size of the large responses of reads, from their first key until they are sent. Further reads wait. */
  readonly responseBytesMax: number;
  /** The most that a postponed read waits for, unless it had reached more. The rest is left to slow clients. */
  readonly retryBytesMax: number;
  /** How long a call without a deadline waits for one of these limits. */
  readonly queuedMsMax: number;
  /** While reads wait, a large response is reset if its client reads nothing for this long. */
  readonly stallMsMax: number;
  /** Unsent bytes of all other responses. Above it, the calls that have waited longest for their clients are reset. */
  readonly unsentBytesMax: number;
  /** Above this backlog, a stream reads no more requests, and `send` returns false. */
  readonly backlogBytesMax: number;
  /** The timeout for receiving one message. */
  readonly messageTimeoutMs: number;
  /** How long a client may take to read the rest of a call that has ended. */
  readonly lingerMs: number;
  /** A stream with the metadata `hasleader`, and a write that waits, end after this long without a leader. */
  readonly leaderlessMsMax: number;
  /** TCP keepalive probes start after this long without traffic, and close the connections of vanished clients. */
  readonly keepAliveDelayMs: number;
  /** How often the timeouts are checked. */
  readonly sweepMs: number;
}

export const transportLimits: TransportLimits = {
  messageSlackBytes: 512 * kib,
  streamsMax: 4_096,
  callsMax: 32_768,
  receivedBytesMax: 256 * mib,
  freelyReceivedBytesMax: 16 * mib,
  uploadsMax: 16,
  writingBytesMax: 4 * mib,
  responseBytesMax: 256 * mib,
  retryBytesMax: 192 * mib,
  queuedMsMax: 60_000,
  stallMsMax: 10_000,
  unsentBytesMax: 256 * mib,
  backlogBytesMax: 256 * kib,
  messageTimeoutMs: 30_000,
  lingerMs: 120_000,
  leaderlessMsMax: 3_000,
  keepAliveDelayMs: 30_000,
  sweepMs: 250,
};

/** The limits with their memory bounds multiplied by `memoryScale`. A single call may still have its full size. */
export function scaledTransportLimits(memoryScale: number): TransportLimits {
  const scaled = (bytes: number): number => Math.floor(bytes * memoryScale);
  return {
    ...transportLimits,
    receivedBytesMax: scaled(transportLimits.receivedBytesMax),
    freelyReceivedBytesMax: scaled(transportLimits.freelyReceivedBytesMax),
    responseBytesMax: scaled(transportLimits.responseBytesMax),
    retryBytesMax: scaled(transportLimits.retryBytesMax),
    unsentBytesMax: scaled(transportLimits.unsentBytesMax),
  };
}
