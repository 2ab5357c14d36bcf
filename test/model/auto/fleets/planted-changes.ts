/**
 * @module
 * Faults to plant in continuous backup, to show that the simulation of fleets would notice them.
 */

import type { FleetsBug } from "./planted.ts";

const changes = "src/auto/backups/changes";
const one = {
  continuous: true,
  replicas: 1,
  hasFixedList: false,
  faultRate: 0,
  isLocked: false,
  ignoresDeletions: false,
  hasSkew: false,
  uploadMs: 100,
  dataMegabytes: 1,
  everyMs: 86_400_000,
  hasInterval: true,
} as const;

export const changesBugs: readonly FleetsBug[] = [
  {
    name: "a fold skips a change file",
    file: `${changes}/folding`,
    text: "changes: chain.files.map(",
    replacement: "changes: chain.files.toSpliced(1, 1).map(",
    only: "a kill costs a second",
    plan: { ...one, stories: ["killAll"] },
    seed: 1,
  },
  {
    name: "a founding follows abandoned change files",
    file: `${changes}/fold-plan`,
    text: "changesOf(names, cluster.clusterId).files.filter(",
    replacement: "Object.values(changesOf(names, cluster.clusterId)).flat().filter(",
    only: "abandoned writes stay away",
    plan: { ...one, stories: ["briefRollback"] },
    seed: 5,
  },
  {
    name: "a rollback of seconds marks no change file",
    file: "src/auto/backups/rollback",
    text: "=> holdsForChanges",
    replacement: "=> false",
    only: "a kill costs a second",
    plan: { ...one, stories: ["briefRollback"] },
    seed: 1,
  },
  {
    name: "a change file is pruned before a backup holds its writes",
    file: `${changes}/pruning`,
    text: "reaches(owner && latestPeriodic(owner), file)",
    replacement: "reaches(owner && latestPeriodic(owner), { ...file, index: file.after })",
    only: "pruning loses nothing",
    plan: { ...one, stories: ["killAll"] },
    seed: 1,
  },
  {
    name: "shipping ends while the node still acknowledges writes",
    file: "src/auto/backups/step",
    text: 'ship(step, "stopping")',
    replacement: "void 0",
    only: "a kill costs a second",
    plan: { ...one, stories: ["redeploy"], endings: ["close"], hasGrace: false, hasOpenRequest: true, graceMs: 3_000 },
    seed: 1,
  },
  {
    name: "a cluster's first backup is retried only after a minute",
    file: "src/auto/backups/saving",
    text: "firstRetryMs * 2 ** saving.failures",
    replacement: "listMs",
    only: "a kill costs a second",
    plan: { ...one, stories: ["rejectedFirstBackup"] },
    seed: 1,
  },
  {
    name: "an ordinary backup delays a bridge",
    file: "src/auto/backups/saving",
    text: "? saving.bridgedAtMs :",
    replacement: "? saving.last.atMs :",
    only: "a kill costs a second",
    plan: { ...one, uploadMs: 2_000, stories: ["compaction"] },
    seed: 2,
  },
];
