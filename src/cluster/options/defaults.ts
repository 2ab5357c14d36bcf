/**
 * @module
 * Every bound of a node, in one place, with its unit last in its name.
 */

import type { RaftOptions } from "../../raft/options.ts";
import { levelMax } from "../../storage/format/level.ts";

const mebibyte = 1024 * 1024;

interface Defaults {
  readonly tickMs: number;
  readonly electionTimeoutTicks: number;
  readonly valueBytesMax: number;
  readonly historyBytesMax: number;
  readonly snapshotLogBytes: number;
  readonly slowRequestMs: number;
}

interface NodeLimits {
  readonly keyBytesMax: number;
  readonly headerBytesMax: number;
  readonly pendingRequestsMax: number;
  readonly proposalsInFlightMax: number;
  readonly defaultTimeoutMs: number;
  readonly peerQueueBytesMax: number;
  /** Between nodes; holds the largest command with room to spare. */
  readonly frameBytesMax: number;
  /** What `valueBytesMax` may be set to. */
  readonly valueBytesMaxMax: number;
  readonly tickMsMin: number;
  readonly tickMsMax: number;
  /** With fewer, one late heartbeat is an election. */
  readonly electionTimeoutTicksMin: number;
  readonly electionTimeoutTicksMax: number;
}

export const defaults: Defaults = {
  tickMs: 100,
  /** One to two seconds without a leader before an election: loaded machines pause for that long. */
  electionTimeoutTicks: 10,
  valueBytesMax: mebibyte,
  historyBytesMax: 256 * mebibyte,
  snapshotLogBytes: 64 * mebibyte,
  slowRequestMs: 1_000,
};

export const nodeLimits: NodeLimits = {
  keyBytesMax: 4096,
  /** A key percent-encoded whole is three times its bytes; the rest is for the other headers. */
  headerBytesMax: 32 * 1024,
  /** Requests that wait in ingress, in all. */
  pendingRequestsMax: 20_000,
  proposalsInFlightMax: 4_096,
  defaultTimeoutMs: 5_000,
  peerQueueBytesMax: 64 * mebibyte,
  frameBytesMax: 32 * mebibyte,
  valueBytesMaxMax: 8 * mebibyte,
  tickMsMin: 10,
  tickMsMax: 10_000,
  electionTimeoutTicksMin: 3,
  electionTimeoutTicksMax: 1_000,
};

interface Pace {
  readonly tickMs: number;
  readonly electionTimeoutTicks: number;
  readonly leaseReads: boolean;
}

/** What is kept for members that lag: so many times the log that makes a snapshot due. */
const laggardLogs = 8;

/** An election timeout: without a leader for so long, nodes would elect another anyway. */
export function voteHoldMs({ tickMs, electionTimeoutTicks, leaseReads }: Pace): number {
  return leaseReads ? tickMs * electionTimeoutTicks : 0;
}

/** Before a node that has lost its data is taken in anew, nobody may have answered in its name for so long. */
export function healSilenceMs({ tickMs, electionTimeoutTicks }: Pace): number {
  return 10 * tickMs * electionTimeoutTicks;
}

/**
 * A healthy node confirms its state every two to four ticks, and may learn of a commit two ticks late. Below a second,
 * pauses of the machine would matter more than ticks.
 */
export function stateAgeMsMax({ tickMs }: Pick<Pace, "tickMs">): number {
  return Math.max(1_000, 10 * tickMs);
}

export function raftOptions(id: string, seed: number, pace: Pace & { readonly snapshotLogBytes: number }): RaftOptions {
  const { tickMs, electionTimeoutTicks } = pace;
  return {
    id,
    seed,
    tickMs,
    electionTimeoutTicks,
    voteHoldMs: voteHoldMs(pace),
    heartbeatTicks: 1,
    /** At least five in an election timeout. */
    idleHeartbeatTicks: electionTimeoutTicks >= 10 ? 2 : 1,
    preVote: true,
    checkQuorum: "eachTick",
    inflightMessagesMax: 256,
    inflightBytesMax: 8 * mebibyte,
    appendBytesMax: 2 * mebibyte,
    /** Above what the nodes of usual clusters have under way together: their writes wait at them, and are not refused here. */
    uncommittedBytesMax: 64 * mebibyte,
    applyingBytesMax: 4 * mebibyte,
    unappliedBytesMax: 8 * mebibyte,
    tailBytesMax: 4 * mebibyte,
    pendingReadsMax: 10_000,
    trailingEntries: 10_000,
    trailingBytesMax: 64 * mebibyte,
    laggardBytesMax: laggardLogs * pace.snapshotLogBytes,
    commitNotice: "withEntries",
    readConfirmation: "asker",
    levelMax,
  };
}
