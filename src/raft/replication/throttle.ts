/**
 * @module
 * Slowing writers so that a lagging voter can catch up (docs/architecture/storage.md).
 *
 * Writers that never pause write as fast as the leader applies. A voter with the same hardware applies no faster, so it keeps
 * whatever lag it has. The leader therefore measures both rates, and limits how fast its commit index advances. To Raft, that
 * is a delayed acknowledgement: no proposal is rejected or reordered, and reads do not wait.
 *
 * A limit applies to a voter that lags by more than `inflightBytesMax` (8 MiB), until it is within `appendBytesMax`
 * (2 MiB). A voter whose rate is at least 5/3 of the writers' needs no help, and causes no limit.
 *
 * Learners cause no limit, and membership changes do not wait.
 */

import { bytesBetween, bytesUpTo } from "../log/log-weight.ts";
import { isVoter } from "../members/configuration.ts";
import { note } from "../outbox.ts";
import type { CommitLimit, RaftState, Throttle } from "../state.ts";
import type { Progress } from "./progress.ts";

/** A store stalls for seconds while LevelDB compacts, so rates are averaged from the start of a window, for at least this long. */
const measureMsMin = 8_000;
/**
 * For the same reason, a voter has this long to show that it gains under a limit. Otherwise the leader lifts the limit,
 * and measures again.
 */
const gainMsMin = 10_000;
/** A window covers at most about this long. */
const windowMsMax = 20_000;
/** After this long, a limit is lifted to measure the writers' rate again. Their first burst costs the voter some of its gain. */
const limitMsMax = 60_000;
/** The share of their rate that writers keep. It is above one half because the measured rate is inexact. */
const writerShare = 0.6;
/** The voter's rate must be this share of the writers'. The margin above `writerShare` makes a gain likely. */
const rateRatioMin = 0.75;
/** The longest that one commit is delayed. */
const delayMsMax = 2_000;

/** Must the commit index wait for a later tick? A change of members or of the leader never waits. */
export function isCommitDelayed({ leadership, log }: RaftState): boolean {
  const { throttle, transferee, pendingConfigurationIndex } = leadership;
  if (throttle === null || throttle.limit === null || throttle.limit.creditBytes > 0) return false;
  return transferee === null && pendingConfigurationIndex <= log.commitIndex;
}

/** Charges what was committed since the last call to the limit. */
export function chargeCommit({ leadership: { throttle }, log, options }: RaftState): void {
  if (throttle === null || throttle.limit === null) return;
  const { limit } = throttle;
  const debtMax = limit.bytesPerTick * (Math.ceil(delayMsMax / options.tickMs) - 1);
  const position = bytesUpTo(log.weight, log.commitIndex);
  limit.creditBytes = Math.max(-debtMax, limit.creditBytes - (position - limit.chargedPosition));
  limit.chargedPosition = position;
}

/** On a leader, once per tick. Returns true if commits were limited, so that a delayed one may be due. */
export function tickThrottle(state: RaftState): boolean {
  const { throttle } = state.leadership;
  state.leadership.throttle = throttle === null ? startWindow(state, null) : advanceWindow(state, throttle);
  return throttle !== null && throttle.limit !== null;
}

/** Null if no voter lags. */
function startWindow(state: RaftState, limit: CommitLimit | null): Throttle | null {
  const { log, options } = state;
  // A lag below one replication window is normal under load. Once started, a limit lasts until the voter has caught up.
  const voters = laggingVoters(state, limit === null ? options.inflightBytesMax : options.appendBytesMax);
  if (voters.length === 0) return null;
  const matchPositions = new Map(voters.map(({ id, matchIndex }) => [id, bytesUpTo(log.weight, matchIndex)]));
  return { ticks: 0, commitPosition: bytesUpTo(log.weight, log.commitIndex), matchPositions, limit };
}

function advanceWindow(state: RaftState, throttle: Throttle): Throttle | null {
  const { log, options } = state;
  const { limit, matchPositions } = throttle;
  const voters = laggingVoters(state, options.appendBytesMax).filter(({ id }) => matchPositions.has(id));
  if (voters.length === 0) return null;
  throttle.ticks += 1;
  if (limit !== null) {
    limit.ticks += 1;
    limit.creditBytes += limit.bytesPerTick;
  }
  const elapsedMs = throttle.ticks * options.tickMs;
  if (elapsedMs < (limit === null ? measureMsMin : gainMsMin)) return throttle;
  if (limit !== null && limit.ticks * options.tickMs >= limitMsMax) return startWindow(state, null);
  if (elapsedMs >= windowMsMax) return halveWindow(state, throttle, voters);

  const position = bytesUpTo(log.weight, log.commitIndex);
  const written = position - throttle.commitPosition;
  const acknowledged = Math.max(
    ...voters.map(({ id, matchIndex }) => bytesUpTo(log.weight, matchIndex) - (matchPositions.get(id) ?? 0)),
  );
  if (limit !== null) {
    limit.bytesPerTick = Math.max(limit.bytesPerTickMin, (writerShare * acknowledged) / throttle.ticks);
    return acknowledged > written ? throttle : startWindow(state, null);
  }
  // No limit for a voter that would not gain under it, or that gains fast enough without it.
  if (acknowledged <= rateRatioMin * written || writerShare * acknowledged >= written) return throttle;
  const bytesPerTick = (writerShare * written) / throttle.ticks;
  note(state, `limits commits to ${Math.round(bytesPerTick)} bytes per tick: a lagging voter is catching up`);
  const bucket = { bytesPerTick, creditBytes: bytesPerTick, chargedPosition: position };
  return startWindow(state, { ticks: 0, bytesPerTickMin: bytesPerTick, ...bucket });
}

/** Moves the start of the window to its middle. The averages stay, so one pause of a store decides nothing. */
function halveWindow({ log }: RaftState, throttle: Throttle, voters: readonly Progress[]): Throttle {
  const middle = (start: number, index: number): number => (start + bytesUpTo(log.weight, index)) / 2;
  const matchPositions = new Map(
    voters.map(({ id, matchIndex }) => [id, middle(throttle.matchPositions.get(id) ?? 0, matchIndex)]),
  );
  const commitPosition = middle(throttle.commitPosition, log.commitIndex);
  return { ticks: throttle.ticks / 2, commitPosition, matchPositions, limit: throttle.limit };
}

/** The responsive voters that are catching up from the log, and lack more than `lagBytes` of what is committed. */
function laggingVoters({ id, configuration, log, progress }: RaftState, lagBytes: number): Progress[] {
  return progress.filter(
    (member) =>
      member.id !== id &&
      member.kind === "replicate" &&
      member.recentActive &&
      member.matchIndex >= log.startIndex &&
      isVoter(configuration, member.id) &&
      bytesBetween(log.weight, member.matchIndex, log.commitIndex) > lagBytes,
  );
}
