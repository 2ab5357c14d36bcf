/**
 * @module
 * What this machine offers for breaking disks, found out by trying.
 */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../src/base/errors/caught.ts";
import { runSync } from "../stage/child.ts";
import { LoopDisk } from "./loop-disk.ts";

/** The source beside this file's own, which stays where it is when the project is compiled. */
const source = fileURLToPath(new URL("../../../scripts/torture/disk-faults.c", import.meta.url));

export const abilityNames = ["loop disks", "disk faults", "owners", "file limits"] as const;
export type Ability = (typeof abilityNames)[number];

export interface Abilities {
  /** Why each is missing. */
  readonly missing: ReadonlyMap<Ability, string>;
  /** What a node is preloaded with, where disk faults are possible. */
  readonly library: string;
}

/** For damages that need none. */
export const noAbilities: Abilities = {
  missing: new Map(abilityNames.map((name) => [name, "not asked for"])),
  library: "",
};

/** A node runs with these before its command, so that root's files are not open to it whoever owns them. */
export const withoutOverride = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"] as const;

/** `directory`: where the library for disk faults goes. `hasOwnMounts`: whether nobody else sees what is mounted here. */
export function probe(directory: string, hasOwnMounts: boolean): Abilities {
  const library = join(directory, "disk-faults.so");
  const missing = new Map<Ability, string>();
  const attempts: Readonly<Record<Ability, () => void>> = {
    "loop disks": () => {
      if (!hasOwnMounts) throw new Error("unshare --mount does not work here, which takes root");
      tryLoopDisk();
    },
    "disk faults": () => buildDiskFaults(library),
    owners: tryOwners,
    "file limits": () => runSync("prlimit", "--pid", `${process.pid}`, "--nofile"),
  };
  for (const name of abilityNames) {
    try {
      attempts[name]();
    } catch (cause) {
      missing.set(name, messageOf(cause).trim().replaceAll(/\s+/g, " "));
    }
  }
  return { missing, library };
}

/** Throws where there is no C compiler, or no Linux. */
export function buildDiskFaults(library: string): void {
  runSync("cc", "-shared", "-fPIC", "-O2", "-o", library, source, "-ldl");
  runSync("env", `LD_PRELOAD=${library}`, "true");
}

function tryLoopDisk(): void {
  const directory = mkdtempSync(join(tmpdir(), "balsa-loop-"));
  try {
    new LoopDisk(join(directory, "disk"), 16).close();
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function tryOwners(): void {
  if (process.getuid?.() !== 0) throw new Error("only root gives files to other users");
  const directory = mkdtempSync(join(tmpdir(), "balsa-owner-"));
  try {
    const file = join(directory, "file");
    mkdirSync(join(directory, "folder"));
    writeFileSync(file, "", { mode: 0o600 });
    runSync("chown", "65534:65534", file);
    const [program, ...args] = withoutOverride;
    runSync(program, ...args, "sh", "-c", `! cat '${file}' 2>/dev/null`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
