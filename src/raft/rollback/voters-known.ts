/**
 * @module
 * Who may vote, as far as a node can know: a change that is not applied here may be committed all the same.
 */

import { changed, incarnationOf } from "../members/configuration.ts";
import type { Voter } from "../message.ts";
import type { RaftState } from "../state.ts";

/** Who votes now, as far as this node can know: by what it has applied, and after each change that follows in its log. */
export function votersOf({ configuration, log }: RaftState): readonly Voter[] {
  const named = new Map<string, Voter>();
  let halves = configuration;
  const name = (): void => {
    for (const nodeId of [...halves.voters, ...halves.votersOutgoing]) {
      const incarnation = incarnationOf(halves, nodeId);
      named.set(nameOf({ nodeId, incarnation }), { nodeId, incarnation });
    }
  };
  name();
  for (const { index, change } of log.changes) {
    if (index <= log.appliedIndex) continue;
    halves = changed(halves, change);
    name();
  }
  return [...named.values()];
}

export function nameOf({ nodeId, incarnation }: Voter): string {
  return `${nodeId} ${incarnation}`;
}
