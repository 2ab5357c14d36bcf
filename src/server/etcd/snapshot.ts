/**
 * @module
 * `Maintenance.Snapshot`: streams a backup in Balsa's format, with the trailer that etcdctl checks.
 */

import { ReadViewClosedError } from "../../kv/state-view.ts";
import { withTrailer } from "../../storage/backup/trailer.ts";
import type { BackupReader } from "../service/maintenance.ts";
import type { EtcdContext } from "./context.ts";
import { EtcdError } from "./errors.ts";
import { sendPaced } from "./flow-control.ts";
import type { Handlers, StreamCall } from "./methods.ts";

/** As in etcd. A block of the backup can exceed what clients accept in one message. */
const blobBytesMax = 32 * 1024;
/** A backup that takes longer than this, because its client is slow, is aborted. */
const backupMsMax = 2 * 60 * 60 * 1000;
const level = { stale: false, byLease: false, maxAgeMs: Infinity, redirect: false };

type Stream = StreamCall<"Snapshot">["request"];

export const snapshotHandlers: Handlers = {
  Snapshot(context, call) {
    const stream = call.request;
    call.precheck("admin");
    stream.audit = {};
    context.service.maintenance.backup(call, { level, withTokens: false }, async (reader) => {
      stream.audit = { revision: reader.revision };
      try {
        await sendBackup(context, stream, reader);
      } catch (error) {
        // The service would start again, but the client already has a part.
        if (!(error instanceof ReadViewClosedError)) throw error;
        throw new EtcdError("unavailable", "balsa: the state of this node was replaced during the backup; try again");
      }
    });
  },
};

/** The size is not known in advance. So `remainingBytes` counts only the next blob, and is 0 only in the last message. */
async function sendBackup(context: EtcdContext, stream: Stream, { revision, pieces }: BackupReader): Promise<void> {
  const { clock } = context.service;
  const header = context.header(revision);
  const untilMs = clock.monotonic() + backupMsMax;
  let blob: Buffer | undefined;
  for await (const piece of withTrailer(pieces)) {
    for (let at = 0; at < piece.length; at += blobBytesMax) {
      const next = piece.subarray(at, at + blobBytesMax);
      if (blob !== undefined) await sendPaced(stream, { header, remainingBytes: next.length, blob }, clock);
      if (!stream.isOpen) return;
      if (clock.monotonic() > untilMs) throw new EtcdError("deadlineExceeded", "balsa: a backup may take two hours");
      blob = next;
    }
  }
  stream.send({ header, blob });
  stream.end();
}
