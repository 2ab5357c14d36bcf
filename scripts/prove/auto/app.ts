/**
 * @module
 * The app that the experiment deploys: it embeds Balsa with `auto`, and writes through its own client until SIGTERM.
 * It reports its role and its acknowledged writes as lines on stderr.
 */

import dns from "node:dns";
import { once } from "node:events";
import { auto } from "../../../src/cluster/index.ts";
import type { AppReport, AppSettings } from "./deployment.ts";
import { runWriter } from "./writer.ts";

const { name, dnsServer, options } = JSON.parse(process.env["APP_SETTINGS"] ?? "") as AppSettings;

function report(line: AppReport): void {
  process.stderr.write(`report ${JSON.stringify(line)}\n`);
}

dns.setServers([dnsServer]);
process.once("disconnect", () => process.exit(1));
const balsa = await auto({ ...options, log: ({ level, message }) => console.error(level, message) });

const stopping = new AbortController();
const signalled = once(process, "SIGTERM").then(() => stopping.abort());
process.stdout.write(`ready id=${name} http=${options.http} raft=-\n`);
const roles = setInterval(() => report({ role: balsa.role }), 200);
await runWriter(balsa.client, {
  name: `${name}.${process.pid}`,
  pauseMs: 100,
  signal: stopping.signal,
  onAcknowledged: (acknowledgement) => report({ acknowledgement }),
});
await signalled;
await balsa.close();
clearInterval(roles);
// The process has to end by itself: `close` must leave nothing running.
process.channel?.unref();
