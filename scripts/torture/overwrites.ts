/**
 * @module
 * Overwrites twenty times the live data, and checks that every node's state levels off, and shrinks after a deletion.
 */

import { join } from "node:path";
import { eventually } from "../stage/stage.ts";
import { bytesUnder } from "./disk-use.ts";
import { MixedLoad } from "./mixed-load.ts";
import { MixedValues } from "./mixed-values.ts";
import type { Damage, Scene } from "./scene.ts";

const passes = 20;
const sets = 10;
/** Less than the overwrites take, even if each is stored only once. */
const smallDiskFreeBytes = 220 * 2 ** 20;
const shrinkMsMax = 60_000;

export function overwrites(disks: "large" | "small"): Damage["inflict"] {
  return async (scene) => {
    const { nodes } = scene;
    const values = new MixedValues("overwritten/", sets);
    const load = new MixedLoad(values, nodes);
    if (disks === "small") for (const { disk } of nodes) disk?.fill(smallDiskFreeBytes);
    try {
      return { what: await overwrite(scene, values, load), hit: nodes };
    } finally {
      for (const { disk } of nodes) disk?.free();
      load.close();
    }
  };
}

/** Whether the second half of the passes added less than half of what it wrote. `sizes` has one per pass. */
export function levelsOff(sizes: readonly number[], bytesPerPass: number): boolean {
  const half = Math.floor(sizes.length / 2);
  return Math.max(...sizes.slice(half)) - Math.max(...sizes.slice(0, half)) < (half * bytesPerPass) / 2;
}

/** Whether a deletion of `liveBytes` has freed at least half as much, since the last of `sizes`. */
export function hasShrunk(sizes: readonly number[], bytes: number, liveBytes: number): boolean {
  return bytes <= (sizes.at(-1) ?? 0) - liveBytes / 2;
}

/** Returns the figures, and throws if they are too high. */
async function overwrite({ stage, nodes }: Scene, values: MixedValues, load: MixedLoad): Promise<string> {
  const { liveBytes, checked } = values;
  const stateBytes = (): number => Math.max(...nodes.map(({ staged }) => bytesUnder(join(staged.data, "state"))));
  const before = stateBytes();
  const sizes: number[] = [];
  await load.writeAll();
  await load.whileReading(async () => {
    while (sizes.length < passes) {
      const { revision } = values;
      await load.writeAll();
      await load.compact(revision);
      sizes.push(stateBytes());
      stage.log(`pass ${sizes.length} of ${passes}: the largest state has ${megabytes(stateBytes())} MB`);
    }
  });
  const slowListings = checked.listings;
  await load.checkAll();
  await load.deleteAll();
  const isSmaller = await eventually(shrinkMsMax, () => hasShrunk(sizes, stateBytes(), liveBytes));
  const figures =
    `${megabytes(values.overwrittenBytes)} MB over ${megabytes(liveBytes)} MB, under ${slowListings} slow listings; ` +
    `the largest state in MB: ${megabytes(before)} before, ${sizes.map(megabytes).join(" ")} after each pass, ` +
    `${megabytes(stateBytes())} after the deletion`;
  if (!levelsOff(sizes, liveBytes)) throw new Error(`the state does not level off: ${figures}`);
  if (!isSmaller) throw new Error(`the state does not shrink: ${figures}`);
  if (slowListings === 0) throw new Error(`no slow listing has completed: ${figures}`);
  return figures;
}

export function megabytes(bytes: number): number {
  return Math.round(bytes / 1e6);
}
