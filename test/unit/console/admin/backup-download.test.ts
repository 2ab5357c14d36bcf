/**
 * @module
 * The console offers a backup as a file only if it is complete.
 */

import { rejects } from "node:assert/strict";
import { expect } from "chai";
import { describe, it } from "mocha";
import { BackupFraming } from "../../../../src/client/support/backup-framing.ts";
import { type DownloadOptions, downloadBackup } from "../../../../src/console/views/admin/model/backup-download.ts";
import { BackupEncoder } from "../../../../src/storage/backup/chunks.ts";

/** A value holds the end of another backup, which must not pass for the end of this one. */
function encodeBackup(): Buffer {
  const encoder = new BackupEncoder();
  const record = { createRevision: 1, modRevision: 1, version: 1, leaseId: 0 };
  return Buffer.concat([
    encoder.head({ clusterId: "c", revision: 7, time: "2030-01-01T00:00:00Z", appliedIndex: 9 }),
    encoder.keys([{ key: Buffer.from("a\n"), value: new BackupEncoder().end(), ...record }]),
    encoder.keys([{ key: Buffer.from("b"), value: Buffer.alloc(300, "e"), ...record }]),
    encoder.leases([{ leaseId: 1, ttlMs: 1_000, implicit: false }]),
    encoder.end(),
  ]);
}

const backup = encodeBackup();
const defaults = {
  withTokens: false,
  isStale: false,
  signal: new AbortController().signal,
  onProgress: () => undefined,
};

function download(
  body: string | Uint8Array<ArrayBuffer> | ReadableStream,
  options: Partial<DownloadOptions> = {},
  status = 200,
) {
  return downloadBackup({ send: async () => new Response(body, { status }) }, { ...defaults, ...options });
}

/** Delivers the start of the backup, and then calls `next`. */
function startThen(next: (controller: ReadableStreamDefaultController) => void): ReadableStream {
  return new ReadableStream({ start: (controller) => controller.enqueue(backup.subarray(0, 100)), pull: next });
}

describe("the console's backup download", () => {
  it("finds the end at the last byte only, wherever the chunks are split", () => {
    for (let cut = 0; cut < backup.length; cut++) {
      const framing = new BackupFraming();
      framing.add(backup.subarray(0, cut));
      expect(framing.isComplete, `cut at ${cut}`).to.equal(false);
      framing.add(backup.subarray(cut));
      expect(framing.isComplete, `split at ${cut}`).to.equal(true);
    }
  });

  it("passes on the options, and delivers the same bytes under the revision's name", async () => {
    const seen: unknown[] = [];
    const send = async (_method: string, path: string): Promise<Response> => {
      seen.push(path);
      return new Response(new Uint8Array(backup), { headers: { "Balsa-Revision": "7" } });
    };
    const options = { ...defaults, withTokens: true, isStale: true, onProgress: (bytes: number) => seen.push(bytes) };
    const { name, content } = await downloadBackup({ send }, options);
    expect(name).to.equal("backup-7.balsa");
    expect(Buffer.from(await content.arrayBuffer())).to.deep.equal(backup);
    expect(seen).to.deep.equal(["/snapshot?tokens=true&level=stale", backup.length]);
  });

  it("rejects a response that ends early, cleanly or not", async () => {
    await rejects(download(startThen((controller) => controller.close())), /before the backup was complete/);
    await rejects(download(""), /before the backup was complete/);
    await rejects(download(startThen((controller) => controller.error(new Error("reset")))), /connection broke/);
  });

  it("rejects other content, and reports the node's error", async () => {
    await rejects(download("<html>Sign in</html>"), /not a backup/);
    await rejects(download(Uint8Array.of(...backup, 0)), /not a backup/);
    await rejects(download(JSON.stringify({ code: "NO_LEADER", detail: "none", outcome: "not-applied" }), {}, 503), {
      code: "NO_LEADER",
    });
  });

  it("ends when the node stalls, and when it is cancelled", async () => {
    await rejects(
      download(
        startThen(() => undefined),
        { stallMs: 1 },
      ),
      /stopped sending/,
    );
    const controller = new AbortController();
    const onProgress = (): void => controller.abort(new Error("cancelled"));
    await rejects(
      download(
        startThen(() => undefined),
        { signal: controller.signal, onProgress },
      ),
      /cancelled/,
    );
  });
});
