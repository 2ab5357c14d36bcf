/**
 * @module
 * All kinds of damage to directories and disks, for `npm run torture` and `prove -- heal`.
 */

import * as copies from "./copy-damages.ts";
import * as disks from "./disk-damages.ts";
import {
  type FileHarm,
  fileGroups,
  fileHarmNames,
  harmFile,
  kindOf,
  removeFolders,
  restoreOwner,
} from "./file-damages.ts";
import { overwrites } from "./overwrites.ts";
import { flipUnderRunningNode } from "./running-damages.ts";
import type { Damage, Scene } from "./scene.ts";

const stateHarms = ["a flipped bit", "cut to half", "missing"] as const;
const fileNouns = { all: "a file", state: "a file of the state", values: "a value file" } as const;

export const damages: readonly Damage[] = [
  // The baseline: shows how long a plain restart takes, and that it is not mistaken for damage.
  { name: "none: kill -9 alone", target: "nothing", needs: [], inflict: whileStopped(() => "nothing") },
  ...fileHarmNames.map((harm) => fileDamage(harm, "all")),
  ...stateHarms.map((harm) => fileDamage(harm, "state")),
  ...stateHarms.map((harm) => fileDamage(harm, "values")),
  ...(["backup", "snapshot"] as const).map(
    (copy): Damage => ({
      name: `a flipped bit under a running node, then a ${copy}`,
      target: "state",
      needs: [],
      inflict: flipUnderRunningNode(copy),
    }),
  ),
  {
    name: "a file of the state that cannot be read",
    target: "state",
    needs: ["disk faults"],
    inflict: disks.failingStateFiles("reads"),
  },
  {
    name: "a file of the state that cannot be written",
    target: "state",
    needs: ["disk faults"],
    inflict: disks.failingStateFiles("writes and syncs"),
  },
  { name: "overwrites of 20 times the live data", target: "space", needs: [], inflict: overwrites("large") },
  { name: "overwrites on small disks", target: "space", needs: ["loop disks"], inflict: overwrites("small") },
  {
    name: "a folder missing",
    target: "files",
    needs: [],
    inflict: whileStopped(({ node, random, picker }) => removeFolders(1, node.staged.data, random, picker)),
  },
  {
    name: "two folders missing",
    target: "files",
    needs: [],
    inflict: whileStopped(({ node, random, picker }) => removeFolders(2, node.staged.data, random, picker)),
  },
  {
    name: "everything missing",
    target: "files",
    needs: [],
    inflict: whileStopped(({ node }) => copies.removeAll(node.staged.data)),
  },
  { name: "an older copy of everything", target: "directory", needs: [], inflict: copies.olderCopy(".") },
  { name: "an older copy of the log", target: "directory", needs: [], inflict: copies.olderCopy("log") },
  { name: "an older copy of the state", target: "directory", needs: [], inflict: copies.olderCopy("state") },
  {
    name: "an older copy, the leader gone, the others behind",
    target: "directory",
    needs: [],
    inflict: copies.olderCopyAmongLaggards("know more"),
  },
  {
    name: "an older copy, and no running node knows more",
    target: "directory",
    needs: [],
    isUndetectable: true,
    inflict: copies.olderCopyAmongLaggards("know less"),
  },
  { name: "another node's directory", target: "directory", needs: [], inflict: copies.directoryOfAnotherNode },
  { name: "another cluster's directory", target: "directory", needs: [], inflict: copies.directoryOfAnotherCluster },
  { name: "two directories under one id at once", target: "directory", needs: [], inflict: copies.twoAtOnce },
  { name: "a full disk", target: "disk", needs: ["loop disks"], inflict: disks.fullDisk },
  { name: "full disks everywhere", target: "disk", needs: ["loop disks"], inflict: disks.fullDisks },
  { name: "a disk that becomes read-only", target: "disk", needs: ["loop disks"], inflict: disks.readOnlyDisk },
  { name: "no file descriptors left", target: "disk", needs: ["file limits"], inflict: disks.noFilesLeft },
  { name: "a slow disk", target: "disk", needs: ["disk faults"], inflict: disks.failingDisk({ delayMs: 100 }) },
  {
    name: "a disk that hangs for 5 s",
    target: "disk",
    needs: ["disk faults"],
    inflict: disks.failingDisk({ delayMs: 60_000 }),
  },
  { name: "a failed sync", target: "disk", needs: ["disk faults"], inflict: disks.failingDisk({ syncs: 1 }) },
  {
    name: "syncs that fail for good",
    target: "disk",
    needs: ["disk faults"],
    inflict: disks.failingDisk({ syncs: -1 }),
  },
  { name: "a failed write", target: "disk", needs: ["disk faults"], inflict: disks.failingDisk({ writes: 1 }) },
  {
    name: "writes that fail for good",
    target: "disk",
    needs: ["disk faults"],
    inflict: disks.failingDisk({ writes: -1 }),
  },
  { name: "a power cut of one node", target: "machine", needs: ["loop disks"], inflict: disks.powerCut("one") },
  { name: "a power cut of all nodes", target: "machine", needs: ["loop disks"], inflict: disks.powerCut("all") },
  { name: "crashes during a resync", target: "healing", needs: [], inflict: copies.crashWhileHealing },
];

function fileDamage(harm: FileHarm, group: keyof typeof fileGroups): Damage {
  const isOwner = harm === "owned by somebody else";
  const names = fileGroups[group];
  const inflict = whileStopped(({ node, random, picker }) => harmFile(harm, node.staged.data, random, picker, names));
  return {
    name: `${fileNouns[group]} ${harm === "a flipped bit" ? "with a flipped bit" : harm}`,
    target: group === "all" ? "files" : "state",
    needs: isOwner ? ["owners"] : [],
    inflict: async (scene) => {
      const inflicted = await inflict(scene);
      const harmed = { ...inflicted, fileKind: kindOf(inflicted.what) };
      return isOwner ? { ...harmed, repair: () => restoreOwner(scene.node.staged.data) } : harmed;
    },
  };
}

/** Applies the damage between a kill -9 and the next start. */
function whileStopped(harm: (scene: Scene) => string): Damage["inflict"] {
  return async (scene) => {
    const { node } = scene;
    await node.staged.kill();
    const what = harm(scene);
    node.start();
    return { what, hit: [node] };
  };
}
