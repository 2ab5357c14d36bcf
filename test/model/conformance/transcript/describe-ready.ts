/**
 * @module
 * Prints a Ready, and the work that it gives to a node's threads, as the transcripts do.
 */

import type { Message } from "../../../../src/raft/message.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import { numberOf } from "../ids.ts";
import { describeEntries, describeEntry, describeHardState, describeMessage, describeSnapshot } from "./describe.ts";
import type { OwnResponse, Ready, TranscriptNode } from "./transcript-node.ts";

/** `messages` are already formatted, and include those for the node's threads. */
export function describeReady(ready: Ready, messages: readonly string[]): string[] {
  const lines: string[] = [];
  if (ready.softState !== null) lines.push(ready.softState);
  if (ready.hardState !== null) lines.push(`HardState ${describeHardState(ready.hardState)}`);
  if (ready.entries.length > 0) lines.push("Entries:", ...ready.entries.map(describeEntry));
  if (ready.snapshot !== null) lines.push(`Snapshot ${describeSnapshot(ready.snapshot)}`);
  if (ready.committed.length > 0) lines.push("CommittedEntries:", ...ready.committed.map(describeEntry));
  if (messages.length > 0) lines.push("Messages:", ...messages);
  return lines.length === 0 ? ["<empty Ready>"] : [`Ready MustSync=${ready.mustSync}:`, ...lines];
}

export function describeResponse(response: Message | OwnResponse): string {
  return response.kind === "own" ? response.text : describeMessage(response);
}

/** The data to write, without the responses that wait for it; null if there is nothing to do. */
export function describeStorageAppend(node: TranscriptNode, ready: Ready): string | null {
  const { entries, hardState, snapshot, responses } = ready;
  if (entries.length === 0 && hardState === null && snapshot === null && responses.length === 0) return null;
  const parts = [`${numberOf(node.id)}->AppendThread MsgStorageAppend Term:${hardState?.currentTerm ?? 0} Log:0/0`];
  if (hardState !== null && hardState.commitIndex > 0) parts.push(`Commit:${hardState.commitIndex}`);
  if (hardState !== null && hardState.votedFor !== null) parts.push(`Vote:${numberOf(hardState.votedFor)}`);
  const shownSnapshot = snapshot === null ? "" : `\n  Snapshot: ${describeSnapshot(snapshot)}`;
  return `${parts.join(" ")}${describeEntries(entries)}${shownSnapshot}`;
}

export function describeStorageApply(node: TranscriptNode, entries: readonly Entry[]): string {
  return `${numberOf(node.id)}->ApplyThread MsgStorageApply Term:0 Log:0/0${describeEntries(entries)}`;
}

export function describeApplied(node: TranscriptNode, entries: readonly Entry[]): string {
  return `ApplyThread->${numberOf(node.id)} MsgStorageApplyResp Term:0 Log:0/0${describeEntries(entries)}`;
}

export function withResponses(text: string, responses: readonly string[]): string {
  if (responses.length === 0) return text;
  return `${text} Responses:[\n${responses.map((response) => indented(response)).join("\n")}\n]`;
}

export function indented(text: string): string {
  return text
    .split("\n")
    .map((line) => `  ${line}`)
    .join("\n");
}
