/**
 * @module
 * Appends a leader's own entries (Figure 2, rules for leaders). Apart from bootstrap, only this file creates entries.
 */

import { assert } from "../assert.ts";
import { appendToLog, entryBytes } from "../log/log.ts";
import type { RaftState } from "../state.ts";
import type { ClusterTime, ConfigurationChange, Entry } from "../types.ts";
import { makeDue } from "./progress.ts";

/** The first entry of a term (§8), or an entry that only records the time. */
export function appendNoop(state: RaftState): void {
  append(state, { kind: "noop", term: state.currentTerm, index: state.log.lastIndex + 1, time: clusterTime(state) });
  sendToAll(state);
}

/** All commands of one proposal, in their order. */
export function appendCommands(state: RaftState, commands: readonly Uint8Array[]): void {
  const { log, currentTerm: term } = state;
  const time = clusterTime(state);
  for (const command of commands) append(state, { kind: "command", term, index: log.lastIndex + 1, time, command });
  sendToAll(state);
}

/** Appends a membership change. The next one must wait until this one is applied. */
export function appendConfiguration(state: RaftState, change: ConfigurationChange): void {
  const { log, currentTerm: term } = state;
  append(state, { kind: "configuration", term, index: log.lastIndex + 1, time: clusterTime(state), change });
  state.leadership.pendingConfigurationIndex = log.lastIndex;
  sendToAll(state);
}

function append(state: RaftState, entry: Entry): void {
  assert(state.role === "leader", "only a leader makes entries");
  appendToLog(state.log, entry);
  state.leadership.uncommittedBytes += entryBytes(entry);
}

function sendToAll(state: RaftState): void {
  for (const progress of state.progress) makeDue(progress, "always");
}

/** The cluster time in milliseconds: the last entry's time when this leader was elected, plus the ticks since. */
export function clusterTime(state: RaftState): ClusterTime {
  return state.timers.electedAt + Math.max(0, state.timers.ticksSinceElected) * state.options.tickMs;
}
