/**
 * @module
 * Bugs to plant in the decision function of `auto`, to show that the simulation would notice them.
 */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { plantIn } from "../sim/bugs/planted.ts";
import type { PlantedBug } from "../sim/bugs/planted-bugs.ts";
import { type Invariant, Violation } from "./checker.ts";
import type { Logic } from "./host.ts";
import { simulate } from "./simulation.ts";

const files = ["decide", "founding", "instance", "survey"] as const;

export interface AutoBug extends PlantedBug {
  readonly file: (typeof files)[number];
  /** Whether it shows only with running nodes. */
  readonly needsNodes?: true;
  /** The check that must find it. Default: any. */
  readonly only?: Invariant;
  /** Whether it takes too many seeds for the test suite. */
  readonly isRare?: true;
}

export const autoBugs: readonly AutoBug[] = [
  { name: "silence counts as empty", file: "survey", text: "responses.length < polls.length", replacement: "false" },
  {
    name: "an instance under two addresses counts twice",
    file: "survey",
    text: "ids.size < options.expect",
    replacement: "polls.length < options.expect",
  },
  {
    name: "the proposer waits only for a majority of promises",
    file: "founding",
    text: "states.length === participantsOf(founding).length",
    replacement: "voters.length >= majorityOf(founding)",
  },
  {
    name: "a promise expires",
    file: "founding",
    text: "position === 0 && own.ballot === 0 && own.vote === null",
    replacement: "own.vote === null",
  },
  {
    name: "one vote decides",
    file: "founding",
    text: "vote.ballot === ballot).length >= majorityOf(founding)",
    replacement: "vote.ballot === ballot).length >= 1",
  },
  {
    name: "a new ballot ignores earlier votes",
    file: "founding",
    text: 'latest?.outcome ?? "abandon"',
    replacement: '"abandon"',
    isRare: true,
  },
  {
    name: "a new ballot founds without all promises",
    file: "founding",
    text: 'latest?.outcome ?? "abandon"',
    replacement: '"found"',
  },
  {
    name: "a ballot's leader votes without a quorum",
    file: "founding",
    text: "leads && hasQuorum(",
    replacement: "leads && Boolean(",
  },
  {
    name: "a voter votes in a ballot below its own",
    file: "founding",
    text: "latest?.ballot === ballot",
    replacement: "latest !== undefined && latest.ballot > (own.vote?.ballot ?? -1)",
  },
  { name: "no voter starts a ballot", file: "founding", text: "|| !hasQuorum(voters)", replacement: "|| true" },
  {
    name: "a stale status counts as having left",
    file: "founding",
    text: "peer.round < round)\n            return false",
    replacement: "peer.round < round)\n            return round !== undefined",
  },
  {
    name: "leaving a founding keeps the round",
    file: "founding",
    text: "record.round + 1",
    replacement: "record.round",
  },
  {
    name: "a client forgets the cluster it helped to found",
    file: "founding",
    text: 'if (outcome === "found")',
    replacement:
      'if (outcome === "found" && positionOf(founding, record.id) < 0) return nextRound(record);\nif (outcome === "found")',
  },
  {
    name: "a lost node comes back with its identity",
    file: "decide",
    text: "record.round + 1",
    replacement: "record.round",
    needsNodes: true,
  },
  {
    name: "a founder stores the founding again after losing its node",
    file: "decide",
    text: "...stage, founding: null, hadNode: true",
    replacement: "...stage, hadNode: true",
    needsNodes: true,
  },
  {
    name: "a node without a leader counts itself dropped",
    file: "decide",
    text: 'node.state === "dropped"',
    replacement: 'node.state === "dropped" || (!node.hasLeader && situation.recordAgeMs > 4000)',
    needsNodes: true,
  },
  {
    name: "a dropped node keeps running",
    file: "decide",
    text: 'node.state === "dropped"',
    replacement: "false",
    needsNodes: true,
  },
  {
    name: "an instance responds to a founding that has failed",
    file: "founding",
    text: "outcomeShownBy(peers, founding) === null",
    replacement: "true",
  },
  {
    name: "a newcomer founds beside a cluster that it cannot reach",
    file: "survey",
    text: "const responses = responsesOf(polls);",
    replacement: "const responses = responsesOf(polls); if (responses.length >= options.expect) return null;",
    needsNodes: true,
    only: "no write lost",
  },
  {
    name: "the proposer does not wait until its round is seen",
    file: "founding",
    text: "return isCurrent ?",
    replacement: "return true ?",
  },
];

export interface Finding {
  readonly seed: number;
  readonly invariant: string;
}

/** The first seed from 1 to `seedsMax` that fails with the bug and passes without it. */
export async function find(bug: AutoBug, seedsMax: number): Promise<Finding | null> {
  const logic = await logicWith(bug);
  const foundingOnly = bug.needsNodes === undefined;
  for (let seed = 1; seed <= seedsMax; seed++) {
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

/** Loads a modified copy of the compiled files, which import only each other. */
export async function logicWith(bug: AutoBug): Promise<Logic> {
  const directory = mkdtempSync(join(tmpdir(), "balsa-planted-"));
  try {
    writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
    for (const file of files) {
      const built = readFileSync(new URL(`../../../src/cluster/auto/decide/${file}.js`, import.meta.url), "utf8");
      writeFileSync(join(directory, `${file}.js`), file === bug.file ? plantIn(built, bug) : built);
    }
    return (await import(pathToFileURL(join(directory, "decide.js")).href)) as Logic;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
