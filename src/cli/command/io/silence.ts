/**
 * @module
 * Says when no node answers a command that runs for long, and when one does again.
 */

import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";

const askEveryMs = 10_000;
const askSilentEveryMs = 1_000;
const answerMsMax = 3_000;

/**
 * Says when no node answers, until `signal` fires. A watch and a waiting lock look for a node silently. So this asks the
 * endpoints too, one after the other, until one answers.
 */
export async function reportSilence(client: BalsaClient, signal: AbortSignal): Promise<void> {
  let silent = false;
  while (!signal.aborted) {
    const reasons = await reasonsOfSilence(client, signal);
    if (signal.aborted) return;
    if (reasons !== undefined && !silent) {
      process.stderr.write(`balsa: no node answers (${reasons.join("; ")}); trying until one does, or Ctrl-C\n`);
    } else if (reasons === undefined && silent) process.stderr.write("balsa: a node answers again\n");
    silent = reasons !== undefined;
    await sleep(silent ? askSilentEveryMs : askEveryMs, signal, { background: true });
  }
}

/** Undefined as soon as one answers, whatever it says. */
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
