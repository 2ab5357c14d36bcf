/**
 * @module
 * Reports when a long-running command loses contact with all nodes, and when it regains contact.
 */

import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";
import { internalsOf } from "../../../client/internals.ts";

const probeIntervalMs = 10_000;
const unreachableProbeIntervalMs = 1_000;
const probeTimeoutMs = 3_000;

/**
 * Reports outages until `signal` aborts. A watch and a waiting lock retry silently, so this probes the endpoints
 * separately, in order, until one responds.
 */
export async function reportOutages(client: BalsaClient, signal: AbortSignal): Promise<void> {
  let isUnreachable = false;
  while (!signal.aborted) {
    const reasons = await probeEndpoints(client, signal);
    if (signal.aborted) return;
    if (reasons !== undefined && !isUnreachable) {
      process.stderr.write(`balsa: no node responds (${reasons.join("; ")}); trying until one does, or Ctrl-C\n`);
    } else if (reasons === undefined && isUnreachable) process.stderr.write("balsa: a node responds again\n");
    isUnreachable = reasons !== undefined;
    await sleep(isUnreachable ? unreachableProbeIntervalMs : probeIntervalMs, signal, { background: true });
  }
}

/** Returns each endpoint's error, or undefined as soon as one sends any response. */
async function probeEndpoints(client: BalsaClient, signal: AbortSignal): Promise<readonly string[] | undefined> {
  const reasons: string[] = [];
  for (const endpoint of client.endpoints) {
    try {
      // This route needs no permission, so a probe is never audited as a denial.
      await internalsOf(client).link.getAt(endpoint, "/whoami", { signal, timeoutMs: probeTimeoutMs });
      return undefined;
    } catch (cause) {
      if (!(cause instanceof BalsaError) || !isNoResponse(cause)) return undefined;
      reasons.push(cause.message);
    }
  }
  return reasons;
}

function isNoResponse({ code }: BalsaError): boolean {
  return code === "UNREACHABLE" || code === "CONNECTION_LOST" || code === "TIMEOUT";
}
