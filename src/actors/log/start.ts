/**
 * @module
 * What the thread of the log starts with: the files, the watermark, and the actor over both.
 */

import { join } from "node:path";
import { WitnessFile } from "../../storage/directory/witness-file.ts";
import { DurableLog } from "../../storage/log/durable-log.ts";
import { openLogDirectory } from "../../storage/log/log-directory.ts";
import { SegmentLog } from "../../storage/log/segments/segment-log.ts";
import { DiskSlotFile } from "../../storage/log/watermark/slot-file.ts";
import { startProcessTimer, Watermark } from "../../storage/log/watermark/watermark.ts";
import type { LogConfig } from "../protocol/config.ts";
import type { ActorContext, RunningActor } from "../runtime/context.ts";
import { orLostData, runLog } from "./run-log.ts";

const watermarkSyncIntervalMs = 100;

/**
 * Resolves once raft has been told what the log holds.
 *
 * Throws `StartError` when another process has the log open, `StorageError` when it does not verify or has
 * lost what was acknowledged.
 */
export async function startLog(context: ActorContext<LogConfig>): Promise<RunningActor> {
  const { identity, dataDirectory, directory, watermarkFile } = context.config;
  const watermark = new Watermark(new DiskSlotFile(watermarkFile), {
    identity,
    syncIntervalMs: watermarkSyncIntervalMs,
    onFailure: (cause) => context.fail(cause),
    startTimer: startProcessTimer,
  });
  const { files, release } = await orLostData(() => openLogDirectory(directory, dataDirectory));
  try {
    const witness = new WitnessFile(join(dataDirectory, "witness.json"), identity.incarnation);
    const running = await runLog(context, new DurableLog(new SegmentLog(files), watermark, directory), witness);
    return {
      async stop() {
        try {
          await running.stop();
        } finally {
          await release();
        }
      },
    };
  } catch (cause) {
    await release();
    throw cause;
  }
}
