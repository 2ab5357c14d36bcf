/**
 * @module
 * Starts the log thread: opens the files and the watermark, and runs the actor on both.
 */

import { join } from "node:path";
import { PeerRecordFile } from "../../storage/directory/peer-record-file.ts";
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
 * Resolves once the log's contents have been reported to raft.
 *
 * Throws `StartError` if another process has the log open, and `LostDataError` if the log does not verify or has lost
 * acknowledged entries.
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
    const peerRecordFile = new PeerRecordFile(join(dataDirectory, "witness.json"), identity.incarnation);
    const running = await runLog(context, new DurableLog(new SegmentLog(files), watermark, directory), peerRecordFile);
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
