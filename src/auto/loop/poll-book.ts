/**
 * @module
 * The latest poll of each listed address, and which requests are due. Each address has at most one request in flight,
 * so a peer that hangs delays no other.
 */

import { latestStatus } from "../decide/survey.ts";
import type { Poll } from "../decide/types.ts";

/** A peer counts as silent after this time, although its request continues. */
export const silentMs = 2_000;
const silentDelayMs = 750;
const rivalDelayMs = 4_000;
const slotDelayMsMax = 10_000;

export interface PollBook {
  /** The list of the latest round. */
  addresses: readonly string[];
  readonly latest: Map<string, Poll>;
  readonly inFlight: Set<string>;
  rotation: number;
}

export interface OwnProcess {
  readonly processId: string;
  readonly httpAddr: string;
}

export function newPollBook(known: readonly Poll[] = []): PollBook {
  const latest = new Map(known.map((poll) => [poll.address, poll]));
  return { addresses: [], latest, inFlight: new Set(), rotation: 0 };
}

/** The latest result for each of these addresses. */
export function pollsOf(book: PollBook, addresses: readonly string[]): readonly Poll[] {
  return addresses.map(
    (address) => book.latest.get(address) ?? { address, failure: "has not responded yet", isPending: true },
  );
}

/** The others' polls for a closing member. A failure may be outdated, so it is pending while a request is in flight. */
export function surveyedPolls(book: PollBook, addresses: readonly string[], own: OwnProcess): readonly Poll[] {
  return pollsOf(book, addresses)
    .filter((poll) => !isOwnPoll(poll, own))
    .map((poll) => ("failure" in poll && book.inFlight.has(poll.address) ? { ...poll, isPending: true } : poll));
}

export function isOwnPoll(poll: Poll, { processId, httpAddr }: OwnProcess): boolean {
  return poll.address === httpAddr || latestStatus(poll)?.processId === processId;
}

/**
 * Returns the addresses to request now: those that have no result or whose result `isUrgent`, and one of the others in
 * rotation. Forgets addresses that are not listed.
 */
export function startRound(
  book: PollBook,
  addresses: readonly string[],
  isUrgent: (poll: Poll) => boolean = () => true,
): readonly string[] {
  book.addresses = addresses;
  for (const address of book.latest.keys()) if (!addresses.includes(address)) book.latest.delete(address);
  const others = pollsOf(book, addresses).filter((poll) => book.latest.has(poll.address) && !isUrgent(poll));
  others.splice(book.rotation++ % Math.max(1, others.length), 1);
  const skipped = new Set(others.map(({ address }) => address));
  const due = addresses.filter((address) => !skipped.has(address) && !book.inFlight.has(address));
  for (const address of due) book.inFlight.add(address);
  return due;
}

/** Records the end of a request. Returns whether the result differs from the previous one. */
export function recordResponse(book: PollBook, result: Poll): boolean {
  book.inFlight.delete(result.address);
  return record(book, result);
}

/** Records that a request has lasted `silentMs`. Returns whether the result differs from the previous one. */
export function recordSilence(book: PollBook, address: string): boolean {
  return record(book, { address, failure: `does not respond within ${silentMs / 1_000} s` });
}

/** How long to leave a free slot to the peers that do not respond: they may be starting a node for it. */
export function slotDelayMs(polls: readonly Poll[]): number {
  const silent = polls.filter((poll) => "failure" in poll);
  const rivalMs = silent.some(({ last }) => last?.wantsSlot === true) ? rivalDelayMs : 0;
  return Math.min(silent.length * silentDelayMs + rivalMs, slotDelayMsMax);
}

function record(book: PollBook, result: Poll): boolean {
  if (!book.addresses.includes(result.address)) return false;
  const previous = book.latest.get(result.address);
  const last = previous && latestStatus(previous);
  const poll = "status" in result || last === undefined ? result : { ...result, last };
  book.latest.set(poll.address, poll);
  if (previous === undefined || failureOf(poll) !== failureOf(previous)) return true;
  return "status" in poll && poll.status !== last && JSON.stringify(poll.status) !== JSON.stringify(last);
}

function failureOf(poll: Poll): string | null {
  return "failure" in poll ? poll.failure : null;
}
