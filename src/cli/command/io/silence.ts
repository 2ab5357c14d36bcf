/**
 * @module
 * Reports when a long-running command loses contact with all nodes, and when it regains contact.
 */

import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";

const askEveryMs = 10_000;
const askSilentEveryMs = 1_000;
const answerMsMax = 3_000;

/**
 * Reports outages until `signal` aborts. A watch and a waiting lock retry silently, so this probes the endpoints
 * separately, in order, until one responds.
 */
export async function reportSilence(client: BalsaClient, signal: AbortSignal): Promise<void> {
  let silent = false;
  while (!signal.aborted) {
    const reasons = await reasonsOfSilence(client, signal);
    if (signal.aborted) return;
    if (reasons !== undefined && !silent) {
      process.stderr.write(`balsa: no node responds (${reasons.join("; ")}); trying until one does, or Ctrl-C\n`);
    } else if (reasons === undefined && silent) process.stderr.write("balsa: a node responds again\n");
    silent = reasons !== undefined;
    await sleep(silent ? askSilentEveryMs : askEveryMs, signal, { background: true });
  }
}

/** Returns each endpoint's error, or undefined as soon as one sends any response. */
async function reasonsOfSilence(client: BalsaClient, signal: AbortSignal): Promise<readonly string[] | undefined> {
  const reasons: string[] = [];
  for (const endpoint of client.endpoints) {
    try {
      await client.status(endpoint, { signal, timeoutMs: answerMsMax });
      return undefined;
    } catch (cause) {
      if (!(cause instanceof BalsaError) || !isSilence(cause)) return undefined;
      reasons.push(cause.message);
    }
  }
  return reasons;
}

function isSilence({ code }: BalsaError): boolean {
  return code === "UNREACHABLE" || code === "CONNECTION_LOST" || code === "TIMEOUT";
}
