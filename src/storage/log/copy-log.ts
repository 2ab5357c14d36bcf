/**
 * @module
 * Copies the log directory of a stopped node, without reading most of it.
 */

import { link, mkdir, readdir, realpath } from "node:fs/promises";
import { join } from "node:path";
import { copyPart } from "../disk/files.ts";
import { parseSegmentNumber } from "./segments/segment-set.ts";

/**
 * Only the last segment can still change, even if the node starts again. So the copy shares the others as hard links
 * where it can. On Windows, a link could not be removed while the node has the file open. Once `signal` is aborted, the
 * copy is incomplete.
 */
export async function copyLog(from: string, to: string, signal?: AbortSignal): Promise<void> {
  const names = await readdir(join(from, "segments")).catch(() => null);
  if (names === null || process.platform === "win32") return await copyPart(from, to, signal);
  await mkdir(join(to, "segments"), { recursive: true });
  for (const name of await readdir(from))
    if (name !== "segments") await copyPart(join(from, name), join(to, name), signal);
  const segments = names.filter((name) => parseSegmentNumber(name) !== null).sort();
  for (const name of segments) {
    const [source, target] = [await realpath(join(from, "segments", name)), join(to, "segments", name)];
    if (name === segments.at(-1)) await copyPart(source, target, signal);
    else await link(source, target).catch(() => copyPart(source, target, signal));
  }
}
