/**
 * @module
 * Creates the nodes of a cluster, each on its own loop disk if the machine supports that.
 */

import { join } from "node:path";
import { freePorts } from "../stage/ports.ts";
import type { Stage } from "../stage/stage.ts";
import { type Abilities, withoutOverride } from "./abilities.ts";
import { DiskFaults } from "./disk-faults.ts";
import { LoopDisk } from "./loop-disk.ts";
import { SupervisedNode } from "./supervised-node.ts";

/** Small, so that logs are compacted and followers need snapshots. */
const snapshotLogBytes = "200000";
const diskMebibytes = 1_024;

/** Starts no node. `name` must be unique among this stage's clusters. */
export async function createSupervisedNodes(
  stage: Stage,
  { missing, library }: Abilities,
  { count, name }: { readonly count: number; readonly name: string },
): Promise<readonly SupervisedNode[]> {
  const ports = await freePorts(count * 2);
  const urls = ports.slice(0, count).map((port) => `http://127.0.0.1:${port}`);
  return urls.map((url, at) => {
    const id = `n${at + 1}`;
    const mountPath = join(stage.directory, `${name}-${id}`);
    const disk = missing.has("loop disks") ? undefined : new LoopDisk(mountPath, diskMebibytes);
    const faults = missing.has("disk faults") ? undefined : new DiskFaults(library, `${mountPath}.faults`);
    const lines: string[] = [];
    const [staged] = stage.createNodesAt([
      {
        id,
        http: url.slice("http://".length),
        raft: `127.0.0.1:${ports[count + at]}`,
        args: ["--snapshot-log-bytes", snapshotLogBytes],
        within: [...(missing.has("owners") ? [] : withoutOverride), ...(faults?.within ?? [])],
        data: join(mountPath, "data"),
        onLog: (line) => lines.push(line),
      },
    ]);
    if (staged === undefined) throw new RangeError("no place");
    const peers = urls.filter((other) => other !== url).flatMap((other) => ["--peer", other]);
    const args = [...(at === 0 ? ["--bootstrap"] : ["--join", urls[0] ?? ""]), ...peers];
    return new SupervisedNode({ staged, args, lines, disk, faults });
  });
}
