/**
 * @module
 * The fields of a core that the Raft checker saves before each step.
 */

import { lastTermOf } from "../../../../src/raft/log/term-runs.ts";
import type { RaftState } from "../../../../src/raft/state.ts";
import type { Configuration, EntryId } from "../../../../src/raft/types.ts";

export interface CoreBeforeStep {
  readonly role: RaftState["role"];
  readonly term: number;
  readonly votedFor: string | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly persistedIndex: number;
  readonly last: EntryId;
  readonly configuration: Configuration;
  readonly transferee: string | null;
}

/** The values for a core that has just started, before its first step. */
export function bootOf(core: RaftState): CoreBeforeStep {
  const { log } = core;
  return {
    role: "follower",
    term: 0,
    votedFor: null,
    commitIndex: 0,
    appliedIndex: 0,
    persistedIndex: log.persistedIndex,
    last: { index: log.lastIndex, term: lastTermOf(log) },
    configuration: core.configuration,
    transferee: null,
  };
}
