/**
 * @module
 * Damage to the files and folders of a stopped node.
 */

import {
  chmodSync,
  chownSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import type { FairPicker, Random } from "../stage/random.ts";
import { unlessGone } from "./disk-use.ts";

const cutBytes = 10 * 1024;
const nobody = 65_534;

export const fileHarmNames = [
  "a flipped bit",
  "cut to half",
  "cut by 10 KB",
  "empty",
  "missing",
  "owned by somebody else",
] as const;
export type FileHarm = (typeof fileHarmNames)[number];

const harms: Readonly<Record<FileHarm, (path: string, random: Random) => void>> = {
  "a flipped bit": flipBit,
  "cut to half": (path) => truncateSync(path, Math.floor(statSync(path).size / 2)),
  "cut by 10 KB": (path) => truncateSync(path, Math.max(0, statSync(path).size - cutBytes)),
  empty: (path) => truncateSync(path, 0),
  missing: (path) => rmSync(path),
  "owned by somebody else": (path) => {
    chownSync(path, nobody, nobody);
    chmodSync(path, 0o600);
  },
};

/** The files that a damage may hit, by their names within the directory. */
export const fileGroups: Readonly<Record<"all" | "state" | "values", RegExp>> = {
  all: /^/,
  state: /^state\//,
  values: /^state\/\d+\/\d+\.values$/,
};

/** Damages a file of the group, and returns its name. */
export function harmFile(
  harm: FileHarm,
  directory: string,
  random: Random,
  picker: FairPicker,
  group: RegExp = fileGroups.all,
): string {
  const name = pickFile(harm, directory, random, picker, group);
  harms[harm](join(directory, name), random);
  return name;
}

/** The name of a file of the kind that has been picked least for this harm. */
export function pickFile(harm: string, directory: string, random: Random, picker: FairPicker, group: RegExp): string {
  const files = contentsOf(directory).filter(
    ({ name, isDirectory, bytes }) => group.test(name) && !isDirectory && (bytes > 0 || harm === "missing"),
  );
  const kind = picker.next([...new Set(files.map(({ name }) => `${harm} ${kindOf(name)}`))], random);
  return random.pick(files.filter((file) => `${harm} ${kindOf(file.name)}` === kind)).name;
}

/** The kinds of files in the state of a node, which may be running. */
export function stateKindsOf(directory: string): readonly string[] {
  const files = unlessGone(() => contentsOf(join(directory, "state")), []).filter(({ isDirectory }) => !isDirectory);
  return files.map(({ name }) => kindOf(`state/${name}`));
}

/** Removes `count` folders and returns their names. */
export function removeFolders(count: number, directory: string, random: Random, picker: FairPicker): string {
  const removed: string[] = [];
  while (removed.length < count) {
    const folders = contentsOf(directory).filter(({ isDirectory }) => isDirectory);
    if (folders.length === 0) break;
    const kind = picker.next([...new Set(folders.map(({ name }) => `folder ${kindOf(name)}`))], random);
    const { name } = random.pick(folders.filter((folder) => `folder ${kindOf(folder.name)}` === kind));
    rmSync(join(directory, name), { recursive: true });
    removed.push(name);
  }
  return removed.join(", ");
}

/** Undoes the damage `owned by somebody else`. */
export function restoreOwner(directory: string): void {
  const { uid, gid } = statSync(directory);
  for (const { name } of contentsOf(directory)) chownSync(join(directory, name), uid, gid);
}

interface Content {
  /** Relative to the directory. */
  readonly name: string;
  readonly isDirectory: boolean;
  readonly bytes: number;
}

function contentsOf(directory: string): readonly Content[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .sort()
    .flatMap((name) => {
      const status = statSync(join(directory, name), { throwIfNoEntry: false });
      return status === undefined ? [] : [{ name, isDirectory: status.isDirectory(), bytes: status.size }];
    });
}

/** A kind of file is a path with `#` for numbers: `state/#/#.ldb`. */
export function kindOf(name: string): string {
  return name.replace(/\d+/g, "#");
}

function flipBit(path: string, random: Random): void {
  const bytes = readFileSync(path);
  const at = random.below(bytes.byteLength);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
  writeFileSync(path, bytes);
}
