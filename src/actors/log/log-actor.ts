/**
 * @module
 * The log actor as a step function: from raft's requests and the disk's results to the next effects.
 *
 * Requests take effect in the order in which raft sent them. At most one write is in flight. Changes that arrive
 * meanwhile are combined into one write, up to the next read. A read must see all earlier changes, and no later ones.
 */

import { assert } from "../../base/errors/assert.ts";
import type { BootPeerRecords } from "../../raft/options.ts";
import { decodePacked, encodePacked, type PackedEntry } from "../../storage/format/entries.ts";
import type { LogContents, LogOperation, LogRange } from "../../storage/log/log-storage.ts";
import type { LogRead, LogToRaft, RaftToLog, ReadLog, SavePeerRecords } from "../protocol/raft-log.ts";

/** An input of the log actor. */
export type LogInput =
  | { readonly kind: "received"; readonly message: RaftToLog }
  /** The write in flight is durable. `bytes` is the log's new size. */
  | { readonly kind: "written"; readonly bytes: number }
  | { readonly kind: "entriesRead"; readonly from: number; readonly entries: readonly PackedEntry[] }
  /** A sweep is done. `more`: whether obsolete segments may remain. */
  | { readonly kind: "swept"; readonly more: boolean }
  /** The peer records are durable, or their write failed and is retried. */
  | { readonly kind: "peerRecordsSaved"; readonly id: number }
  | { readonly kind: "peerRecordsNotSaved"; readonly message: SavePeerRecords }
  /** The disk has failed. The node stops, and no request gets a response. */
  | { readonly kind: "failed"; readonly cause: unknown };

/** What to do, in this order: send the replies, start the reads, start the write, and sweep when there is time. */
export interface LogEffects {
  readonly reads: readonly LogRange[];
  /** One synced write. Its result is `written`. */
  readonly write: readonly LogOperation[] | null;
  readonly replies: readonly LogToRaft[];
  /** Whether to delete an obsolete segment. Its result is `swept`. */
  readonly sweep: boolean;
  /** Peer records to write, independently of the log. The result is `peerRecordsSaved` or `peerRecordsNotSaved`. */
  readonly savePeerRecords: SavePeerRecords | null;
  readonly failure: { readonly cause: unknown } | null;
}

export interface LogActorOptions {
  /** The most bytes of packed entries in one write. A write always includes at least one append. */
  readonly writeBytesMax: number;
  /** The log's size is reported to raft when it has changed by more than this. */
  readonly sizeStepBytes: number;
}

/** Writes are small, because a leader whose disk acknowledges nothing for two election timeouts counts as hung. */
export const logActorOptions: LogActorOptions = { writeBytesMax: 4 * 1024 * 1024, sizeStepBytes: 1024 * 1024 };

type Change = Exclude<RaftToLog, ReadLog | SavePeerRecords>;

/** The actor's state. Only `step` changes it. */
export interface LogActor {
  readonly options: LogActorOptions;
  /** Requests that have not started, in order of arrival. Bounded by the core's unpersisted entries. */
  waiting: Exclude<RaftToLog, SavePeerRecords>[];
  /** The changes of the write in flight; null if there is none. */
  writing: readonly Change[] | null;
  /** The newest peer records that wait to be written, and whether a write of peer records is in flight. */
  pendingPeerRecords: SavePeerRecords | null;
  isWritingPeerRecords: boolean;
  sweeping: boolean;
  /** Whether something may be left to sweep. */
  isDirty: boolean;
  reportedBytes: number;
  hasFailed: boolean;
}

const noEffects: LogEffects = {
  reads: [],
  write: null,
  replies: [],
  sweep: false,
  savePeerRecords: null,
  failure: null,
};

/** Creates the actor for a log that was just opened, and its first effects. */
export function createLogActor(
  contents: LogContents,
  options: LogActorOptions,
  peerRecords?: BootPeerRecords,
): { readonly actor: LogActor; readonly effects: LogEffects } {
  const { hardState, snapshot, logStart, termRuns, last, lastTime, bytes } = contents;
  const opened: LogToRaft = {
    kind: "opened",
    hardState,
    snapshot,
    logStart,
    termRuns,
    lastIndex: last.index,
    lastTime,
    bytes,
    ...(peerRecords === undefined ? {} : { peerRecords }),
  };
  const actor: LogActor = {
    options,
    waiting: [],
    writing: null,
    pendingPeerRecords: null,
    isWritingPeerRecords: false,
    // An earlier process may have left a sweep unfinished.
    sweeping: true,
    isDirty: true,
    reportedBytes: bytes,
    hasFailed: false,
  };
  return { actor, effects: { ...noEffects, replies: [opened, { kind: "size", bytes }], sweep: true } };
}

/** Applies the inputs to `actor`, and returns the effects. */
export function stepLogActor(actor: LogActor, inputs: readonly LogInput[]): LogEffects {
  const replies: LogToRaft[] = [];
  for (const input of inputs) {
    if (actor.hasFailed) return noEffects;
    if (input.kind === "failed") {
      actor.hasFailed = true;
      return { ...noEffects, failure: { cause: input.cause } };
    }
    replies.push(...onInput(actor, input));
  }
  if (actor.hasFailed) return noEffects;
  const { reads, write } = startWaiting(actor);
  const sweep = actor.isDirty && !actor.sweeping;
  if (sweep) actor.sweeping = true;
  return { reads, write, replies, sweep, savePeerRecords: startPeerRecordWrite(actor), failure: null };
}

function onInput(actor: LogActor, input: Exclude<LogInput, { kind: "failed" }>): readonly LogToRaft[] {
  switch (input.kind) {
    case "received":
      if (input.message.kind === "savePeerRecords") actor.pendingPeerRecords = input.message;
      else actor.waiting.push(input.message);
      return [];
    case "peerRecordsSaved":
      actor.isWritingPeerRecords = false;
      return [input];
    case "peerRecordsNotSaved":
      actor.isWritingPeerRecords = false;
      actor.pendingPeerRecords ??= input.message;
      return [];
    case "entriesRead":
      return [readResponse(input.from, input.entries)];
    case "swept":
      assert(actor.sweeping, "a sweep completes once");
      actor.sweeping = false;
      actor.isDirty = input.more;
      return [];
    case "written":
      return onWritten(actor, input.bytes);
  }
}

function startPeerRecordWrite(actor: LogActor): SavePeerRecords | null {
  const { pendingPeerRecords, isWritingPeerRecords } = actor;
  if (pendingPeerRecords === null || isWritingPeerRecords) return null;
  actor.pendingPeerRecords = null;
  actor.isWritingPeerRecords = true;
  return pendingPeerRecords;
}

/** Responds to every change of the write, in request order. */
function onWritten(actor: LogActor, bytes: number): readonly LogToRaft[] {
  assert(actor.writing !== null, "a write is answered once");
  const replies: LogToRaft[] = [];
  for (const change of actor.writing) {
    const reply = responseTo(change);
    if (reply !== null) replies.push(reply);
  }
  if (actor.writing.some(({ kind }) => kind === "compact" || kind === "reset")) actor.isDirty = true;
  actor.writing = null;
  if (Math.abs(bytes - actor.reportedBytes) <= actor.options.sizeStepBytes) return replies;
  actor.reportedBytes = bytes;
  replies.push({ kind: "size", bytes });
  return replies;
}

function responseTo(change: Change): LogToRaft | null {
  switch (change.kind) {
    case "append":
      return { kind: "persisted", writeId: change.writeId, term: change.term, lastIndex: change.lastIndex };
    case "reset":
      return { kind: "resetDone", snapshot: change.snapshot };
    case "compact":
      return { kind: "compacted", index: change.index };
    case "recordSnapshot":
      return null;
  }
}

function readResponse(from: number, entries: readonly PackedEntry[]): LogRead {
  return { kind: "entriesRead", from, entries: encodePacked(entries) };
}

/** Starts waiting requests: none while a write is in flight; otherwise the leading reads, then one write. */
function startWaiting(actor: LogActor): Pick<LogEffects, "reads" | "write"> {
  if (actor.writing !== null) return noEffects;
  const reads: LogRange[] = [];
  const changes: Change[] = [];
  let bytes = 0;
  let taken = 0;
  for (const message of actor.waiting) {
    if (message.kind === "read") {
      if (changes.length > 0) break;
      reads.push({ from: message.from, to: message.to, bytesMax: message.bytesMax });
    } else {
      bytes += message.kind === "append" ? message.entries.length : 0;
      if (changes.length > 0 && bytes > actor.options.writeBytesMax) break;
      changes.push(message);
    }
    taken += 1;
  }
  actor.waiting.splice(0, taken);
  if (changes.length === 0) return { reads, write: null };
  actor.writing = changes;
  return { reads, write: changes.map(toOperation) };
}

function toOperation(change: Change): LogOperation {
  if (change.kind !== "append") return change;
  const { kind, firstIndex, entries, hardState, term, lastIndex } = change;
  return { kind, firstIndex, entries: decodePacked(entries), hardState, term, lastIndex };
}
