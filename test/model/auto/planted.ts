/**
 * @module
 * Bugs to plant in the decision function of `auto`, to show that the simulation would notice them.
 */

import type { PlantedBug } from "../sim/bugs/planted-bugs.ts";
import { type Invariant, Violation } from "./checker.ts";
import { withBug } from "./deploys/planted.ts";
import type { Logic } from "./host.ts";
import { simulate } from "./simulation.ts";

export interface AutoBug extends PlantedBug {
  /** The name of a file in `src/auto/decide`. */
  readonly file: string;
  /** Whether it shows only with running nodes. */
  readonly needsNodes?: true;
  /** The check that must find it. Default: any. */
  readonly only?: Invariant;
  /** A seed that finds it, so that the test suite need not search. `--planted` prints one. */
  readonly seed: number;
}

export const autoBugs: readonly AutoBug[] = [
  {
    name: "silence counts as empty",
    file: "gates",
    seed: 10,
    text: "responses.length < polls.length",
    replacement: "false",
  },
  {
    name: "an instance under two addresses counts twice",
    file: "gates",
    seed: 5,
    text: "({ ids, options }) => ids.size <",
    replacement: "({ polls, options }) => polls.length <",
  },
  {
    name: "the proposer waits only for a majority of promises",
    file: "founding",
    seed: 886,
    text: "states.length === participantsOf(founding).length",
    replacement: "voters.length >= majorityOf(founding)",
  },
  {
    name: "a promise expires",
    file: "founding",
    seed: 39,
    text: "position === 0 && own.ballot === 0 && own.vote === null",
    replacement: "own.vote === null",
  },
  {
    name: "one vote decides",
    file: "founding",
    seed: 92,
    text: "vote.ballot === ballot).length >= majorityOf(founding)",
    replacement: "vote.ballot === ballot).length >= 1",
  },
  {
    name: "a new ballot ignores earlier votes",
    file: "founding",
    seed: 682,
    text: 'latest?.outcome ?? "abandon"',
    replacement: '"abandon"',
  },
  {
    name: "a new ballot founds without all promises",
    file: "founding",
    seed: 30,
    text: 'latest?.outcome ?? "abandon"',
    replacement: '"found"',
  },
  {
    name: "a ballot's leader votes without a quorum",
    file: "founding",
    seed: 265,
    text: "leads && hasQuorum(",
    replacement: "leads && Boolean(",
  },
  {
    name: "a voter votes in a ballot below its own",
    file: "founding",
    seed: 4117,
    text: "latest?.ballot === ballot",
    replacement: "latest !== undefined && latest.ballot > (own.vote?.ballot ?? -1)",
  },
  {
    name: "no voter starts a ballot",
    file: "founding",
    seed: 34,
    text: "|| !hasQuorum(voters)",
    replacement: "|| true",
  },
  {
    name: "a stale status counts as having left",
    file: "founding",
    seed: 260,
    text: "peer.round < round) return false",
    replacement: "peer.round < round) return round !== undefined",
  },
  {
    name: "leaving a founding keeps the round",
    file: "founding",
    seed: 1,
    text: "record.round + 1",
    replacement: "record.round",
  },
  {
    name: "a client forgets the cluster it helped to found",
    file: "founding",
    seed: 2,
    text: 'if (outcome === "found")',
    replacement:
      'if (outcome === "found" && positionOf(founding, record.id) < 0) return nextRound(record);\nif (outcome === "found")',
  },
  {
    name: "a lost node comes back with its identity",
    file: "decide",
    seed: 2,
    text: "{ id: situation.unusedId, round: record.round }",
    replacement: "{ id: record.id, round: 1 }",
    needsNodes: true,
  },
  {
    name: "a founder stores the founding again after losing its node",
    file: "decide",
    seed: 2,
    text: "...stage, founding: null, hadNode: true",
    replacement: "...stage, hadNode: true",
    needsNodes: true,
  },
  {
    name: "a node without a leader counts itself dropped",
    file: "decide",
    seed: 2,
    text: 'node.state === "dropped"',
    replacement: 'node.state === "dropped" || (!node.hasLeader && situation.recordAgeMs > 4000)',
    needsNodes: true,
  },
  {
    name: "a dropped node keeps running",
    file: "decide",
    seed: 2,
    text: 'node.state === "dropped"',
    replacement: "false",
    needsNodes: true,
  },
  {
    name: "a newcomer founds beside a cluster that it cannot reach",
    file: "gates",
    seed: 10,
    text: "const responses = responsesOf(situation.polls);",
    replacement:
      "const responses = responsesOf(situation.polls); if (new Set(responses.map(({ id }) => id)).size >= situation.options.expect) return null;",
    needsNodes: true,
    only: "no write lost",
  },
  {
    name: "the proposer does not wait until its round is seen",
    file: "founding",
    seed: 386,
    text: "return isCurrent ?",
    replacement: "return true ?",
  },
];

export interface Finding {
  readonly seed: number;
  readonly invariant: string;
}

/** The first seed among `count` that fails with the bug and passes without it. */
export async function find(bug: AutoBug, first: number, count: number): Promise<Finding | null> {
  const logic = await logicWith(bug);
  const foundingOnly = bug.needsNodes === undefined;
  for (let seed = first; seed < first + count; seed++) {
    try {
      simulate(seed, { logic, foundingOnly, only: bug.only });
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      simulate(seed, { foundingOnly });
      return { seed, invariant: error.invariant };
    }
  }
  return null;
}

function logicWith(bug: AutoBug): Promise<Logic> {
  return withBug<Logic>("src/auto/decide/decide", { ...bug, file: `src/auto/decide/${bug.file}` });
}
