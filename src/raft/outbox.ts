/**
 * @module
 * What a step puts in the outbox until `collect`: messages, by what must be durable before they leave, reads of the log,
 * and notes for the debug log.
 */

import type { Message } from "./message.ts";
import type { RaftState } from "./state.ts";
import type { EntryId, LogIndex } from "./types.ts";

/** Leaves as soon as the current term is durable: at once, unless it has just begun. */
export function send(state: RaftState, message: Message): void {
  state.outbox.messages.push(message);
}

/** Leaves when everything that this node has taken in by now is durable: entries, term and vote (Figure 2). */
export function sendAfterWrite(state: RaftState, message: Message): void {
  const { afterWrite } = state.outbox;
  const previous = afterWrite.at(-1);
  if (previous !== undefined && supersedes(message, previous)) afterWrite.pop();
  afterWrite.push(message);
}

/** One acknowledgement a turn is enough: a higher match says all that a lower one did. */
function supersedes(message: Message, previous: Message): boolean {
  return (
    message.kind === "appendEntriesMatched" &&
    previous.kind === "appendEntriesMatched" &&
    message.to === previous.to &&
    message.term === previous.term &&
    message.matchIndex >= previous.matchIndex
  );
}

/** Asks for entries of [from, to), as many as one append takes. Answered by `entriesRead` with the same `from`. */
export function askEntries(state: RaftState, from: LogIndex, to: LogIndex): void {
  const asked = state.outbox.readEntries.some((ask) => ask.from === from);
  if (!asked) state.outbox.readEntries.push({ from, to, bytesMax: state.options.appendBytesMax });
}

/** Written to be read by people; nothing depends on it. */
export function note(state: RaftState, text: string): void {
  state.outbox.notes.push(text);
}

export function endOf({ index, term }: EntryId): string {
  return `${index} of term ${term}`;
}
