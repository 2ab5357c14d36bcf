/**
 * @module
 * The backup that a voter saves when it starts to wait for a successor, in case the platform kills it during the wait.
 * It also precedes the passing of the directory to another process, which may be killed next. It is an ordinary periodic
 * backup. It comes over HTTP, which the node serves even while the main thread blocks.
 */

import { Agent as PlainAgent } from "node:http";
import { Agent } from "node:https";
import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type Logger } from "../../base/logger.ts";
import { BalsaClient } from "../../client/balsa-client.ts";
import { sendOverHttp } from "../../client/transport/node-transport.ts";
import { type Series } from "../decide/backup-name.ts";
import { InstanceDirectory } from "../directory.ts";
import { locationOf, openDestination } from "./destination.ts";
import type { BackupStore } from "./options.ts";
import { savePeriodicBackup } from "./periodic-backup.ts";

/** Plain data, unless the destination is the program's store. */
export interface InterimBackup {
  readonly series: Series;
  readonly root: string;
  readonly destination: string | BackupStore;
  readonly tokens: boolean;
  /** Where this machine reaches the node, and the token that the node accepts from its own process. */
  readonly url: string;
  readonly localToken: string;
}

const retryMs = 1_000;

/** Returns how many ms the successful attempt took, or null if `signal` aborts first. Rejects only if `log` throws. */
export async function saveInterimBackup(
  interim: InterimBackup,
  signal: AbortSignal,
  log: Logger,
): Promise<number | null> {
  const store = openDestination(interim.destination);
  for (let attempt = 1; !signal.aborted; attempt++) {
    try {
      const startMs = realClock.monotonic();
      const file = await saveOnce(interim, store, signal);
      log.info(`a backup was written to ${locationOf(store)} as ${file}, before the wait for a successor ends`);
      return realClock.monotonic() - startMs;
    } catch (cause) {
      if (attempt === 1 && !signal.aborted)
        log.warn(`no backup could be made in ${locationOf(store)} yet: ${messageOf(cause)}`);
    }
    await sleep(retryMs, signal, { background: true });
  }
  return null;
}

/** Makes one attempt, and warns unless it succeeds within `msMax`. Rejects only if `log` throws. */
export async function saveBeforePassingOn(interim: InterimBackup, msMax: number, log: Logger): Promise<void> {
  const store = openDestination(interim.destination);
  const end = new AbortController();
  // The program's store may ignore the signal.
  const outcome = await Promise.race([
    saveOnce(interim, store, end.signal).then(
      (file) => ({ file }),
      (cause: unknown) => ({ failure: messageOf(cause) }),
    ),
    sleep(msMax, end.signal).then(() => ({ failure: `it took over ${msMax} ms` })),
  ]);
  end.abort();
  const location = locationOf(store);
  if ("file" in outcome)
    return log.info(`a backup was written to ${location} as ${outcome.file}, before another process takes over`);
  const risk = "If the process that takes over is killed, and the disks are lost, the latest writes are lost";
  log.warn(`no backup could be made in ${location}: ${outcome.failure}. ${risk}`);
}

async function saveOnce(interim: InterimBackup, store: BackupStore, signal: AbortSignal): Promise<string> {
  const { series, root, tokens, url, localToken } = interim;
  const stage = (await new InstanceDirectory(root).readRecord())?.stage;
  const { line = 0, generation = 0 } = (stage?.kind === "settled" && stage.lineage) || {};
  // Skips verification: the port belongs to this process, and the certificate may be for other names.
  const agent = url.startsWith("https:") ? new Agent({ rejectUnauthorized: false }) : new PlainAgent();
  const client = new BalsaClient(
    { endpoints: [url], token: localToken },
    {
      protocols: ["http:", "https:"],
      request: (request) => sendOverHttp(request, agent),
      close: () => agent.destroy(),
    },
  );
  const readTerm = async (): Promise<number> => Number((await client.status(new URL(url), { signal }))["term"]);
  try {
    const saved = await savePeriodicBackup({ client, readTerm }, store, { series, line, generation, tokens, signal });
    if (saved === null) throw new Error("the leader has changed");
    return saved.name;
  } finally {
    client.close();
  }
}
