/**
 * @module
 * The app that the experiment deploys: it embeds Balsa with `auto`, and writes through its own client until SIGTERM.
 * It reports its role and its acknowledged writes as lines on stderr.
 */

import dns from "node:dns";
import { sleep } from "../../../src/base/async/timer.ts";
import type * as library from "../../../src/index.ts";
import type { AppReport, AppSettings, Destination } from "./deployment.ts";
import { runWriter } from "./writer.ts";

const { name, dnsServer, options, entry, bootMs, onSigterm, destination, isContinuous } = JSON.parse(
  process.env["APP_SETTINGS"] ?? "",
) as AppSettings;

function report(line: AppReport): void {
  process.stderr.write(`report ${JSON.stringify(line)}\n`);
}

/** Periodic backups are frequent, so that they and the pruning coincide with the final ones. */
async function backupsIn(place: Destination): Promise<library.AutoBackups> {
  const schedule = isContinuous === true ? {} : { continuous: false, everyMs: 2_000, keep: 3 };
  if (place.kind === "directory") return { ...schedule, directory: place.directory };
  if (place.kind === "url") return { ...schedule, directory: `s3://${place.bucket}/by-url` };
  const { S3Client } = await import("@aws-sdk/client-s3");
  const { s3Backups } = await import("../../../src/auto/backups/s3/index.ts");
  return { ...schedule, store: s3Backups(new S3Client(place.config), { bucket: place.bucket, prefix: "prove" }) };
}

dns.setServers([dnsServer]);
process.once("disconnect", () => process.exit(1));
const { auto } = (await import(entry)) as typeof library;
const backups = destination === undefined ? {} : { backups: { ...(await backupsIn(destination)), restore: true } };
await sleep(Math.max(0, bootMs - performance.now()));
const balsa = await auto({ ...options, ...backups, log: ({ level, message }) => console.error(level, message) });

const stopping = new AbortController();
if (onSigterm === "close") process.once("SIGTERM", () => stopping.abort());
if (onSigterm === "interrupt") process.once("SIGTERM", () => void balsa.close());
if (onSigterm === "exit") process.once("SIGTERM", () => process.exit(0));
if (onSigterm === "throw") {
  process.once("SIGTERM", () => {
    throw new Error("a bug of the app");
  });
}
process.stdout.write(`ready id=${name} http=${options.http} raft=-\n`);
const roles = setInterval(() => report({ role: balsa.role }), 200);
await runWriter(balsa.client, {
  name: `${name}.${process.pid}`,
  pauseMs: 100,
  signal: stopping.signal,
  onAcknowledged: (acknowledgement) => report({ acknowledgement }),
});
await balsa.close();
clearInterval(roles);
// The process has to end by itself: `close` must leave nothing running.
process.channel?.unref();
