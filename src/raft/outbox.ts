/**
 * @module
 * What a step puts in the outbox until `collect`: messages, by what must be durable before they leave, reads of the log,
 * and notes for the debug log.
 */

import type { Message } from "./message.ts";
import type { RaftState } from "./state.ts";
import type { EntryId, LogIndex } from "./types.ts";

/** Sends as soon as the current term is durable: at once, unless the term has just started. */
export function send(state: RaftState, message: Message): void {
  state.outbox.messages.push(message);
}

/** Sends once everything that this node has accepted so far is durable: entries, term and vote (Figure 2). */
export function sendAfterWrite(state: RaftState, message: Message): void {
  const { afterWrite } = state.outbox;
  const previous = afterWrite.at(-1);
  if (previous !== undefined && supersedes(message, previous)) afterWrite.pop();
  afterWrite.push(message);
}

/** One acknowledgement per `collect` is enough, because a higher `matchIndex` implies a lower one. */
function supersedes(message: Message, previous: Message): boolean {
  return (
    message.kind === "appendEntriesMatched" &&
    previous.kind === "appendEntriesMatched" &&
    message.to === previous.to &&
    message.term === previous.term &&
    message.matchIndex >= previous.matchIndex
  );
}

/** Requests entries in [from, to), as many as fit in one append. The response is `entriesRead` with the same `from`. */
export function requestEntries(state: RaftState, from: LogIndex, to: LogIndex): void {
  const isRequested = state.outbox.readEntries.some((request) => request.from === from);
  if (!isRequested) state.outbox.readEntries.push({ from, to, bytesMax: state.options.appendBytesMax });
}

/** Adds a debug log line. No logic depends on its text. */
export function note(state: RaftState, text: string): void {
  state.outbox.notes.push(text);
}

export function formatEntryId({ index, term }: EntryId): string {
  return `${index} of term ${term}`;
}
