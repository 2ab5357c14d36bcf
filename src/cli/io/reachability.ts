/**
 * @module
 * Reports when a long-running command loses contact with all nodes, and when it regains contact.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { internalsOf } from "../../client/internals.ts";

const probeIntervalMs = 10_000;
const unreachableProbeIntervalMs = 1_000;
const probeTimeoutMs = 3_000;
/** Longer than an election, or a switch to another node. */
const unservedMs = 10_000;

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

/** Returns the `onConnection` of a watch, which reports until `signal` aborts. Without a quorum, nodes respond to probes, but serve no watch. */
export function reportUnservedWatch(report: (line: string) => void, signal: AbortSignal): (isOpen: boolean) => void {
  let isReported = false;
  const wait = (): NodeJS.Timeout =>
    setTimeout(() => {
      if (signal.aborted) return;
      isReported = true;
      report("no node serves the watch: the cluster may lack a quorum; trying until one does, or Ctrl-C");
    }, unservedMs).unref();
  let timer = wait();
  return (isOpen) => {
    clearTimeout(timer);
    if (!isOpen) timer = wait();
    else if (isReported) report("a node serves the watch again");
    isReported = false;
  };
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
