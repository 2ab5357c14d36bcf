/**
 * @module
 * The possible voters, as far as a node can know: a change that it has not applied may still be committed.
 */

import { applyChange, incarnationOf } from "../members/configuration.ts";
import type { Voter } from "../message.ts";
import type { RaftState } from "../state.ts";

/** The voters of the applied configuration, and of the configuration after each later change in the log. */
export function votersOf({ configuration, log }: RaftState): readonly Voter[] {
  const named = new Map<string, Voter>();
  let halves = configuration;
  const addVoters = (): void => {
    for (const nodeId of [...halves.voters, ...halves.votersOutgoing]) {
      const incarnation = incarnationOf(halves, nodeId);
      named.set(voterKey({ nodeId, incarnation }), { nodeId, incarnation });
    }
  };
  addVoters();
  for (const { index, change } of log.changes) {
    if (index <= log.appliedIndex) continue;
    halves = applyChange(halves, change);
    addVoters();
  }
  return [...named.values()];
}

export function voterKey({ nodeId, incarnation }: Voter): string {
  return `${nodeId} ${incarnation}`;
}
