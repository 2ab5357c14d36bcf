/**
 * @module
 * The log actor on a disk in memory. The node never restarts and has no followers, so applied entries are dropped.
 */

import { createLogActor, type LogActor, type LogInput, logActorOptions, step } from "../../actors/log/log-actor.ts";
import type { LogToRaft, RaftToLog } from "../../actors/protocol/raft-log.ts";
import type { PackedEntry } from "../../storage/format/entries.ts";
import type { LogContents, LogOperation } from "../../storage/log/log-storage.ts";

const start = { index: 0, term: 0 };
const emptyLog: LogContents = {
  hardState: { currentTerm: 0, votedFor: null },
  snapshot: null,
  logStart: start,
  termRuns: [],
  last: start,
  lastTime: 0,
  bytes: 0,
};

export class MemoryLog {
  readonly #actor: LogActor;
  readonly #toRaft: (messages: readonly LogToRaft[]) => void;
  #entries: readonly PackedEntry[] = [];
  #firstIndex = 1;

  constructor(toRaft: (messages: readonly LogToRaft[]) => void) {
    const { actor, effects } = createLogActor(emptyLog, logActorOptions);
    this.#actor = actor;
    this.#toRaft = toRaft;
    toRaft(effects.replies);
  }

  /** Steps the actor until it has responded to all messages. The log's size stays 0, so no snapshot is ever due. */
  receive(messages: readonly RaftToLog[]): void {
    const inputs: LogInput[] = messages.map((message) => ({ kind: "received", message }));
    while (inputs.length > 0) {
      const { replies, reads, write, savePeerRecords } = step(this.#actor, inputs.splice(0));
      this.#toRaft(replies);
      for (const { from, to } of reads) {
        const entries = this.#entries.slice(from - this.#firstIndex, to - this.#firstIndex);
        inputs.push({ kind: "entriesRead", from, entries });
      }
      if (write !== null) inputs.push(this.#write(write));
      if (savePeerRecords !== null) inputs.push({ kind: "peerRecordsSaved", id: savePeerRecords.id });
    }
  }

  onApplied(index: number): void {
    this.#entries = this.#entries.slice(index + 1 - this.#firstIndex);
    this.#firstIndex = index + 1;
  }

  /** The only leader never replaces entries. */
  #write(operations: readonly LogOperation[]): LogInput {
    for (const operation of operations)
      if (operation.kind === "append") this.#entries = this.#entries.concat(operation.entries);
    return { kind: "written", bytes: 0 };
  }
}
