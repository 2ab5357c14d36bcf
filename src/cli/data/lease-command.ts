/**
 * @module
 * `balsa lease grant|keepalive|list|get|revoke`.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseDurationMs } from "../../base/json/duration.ts";
import type { Lease } from "../../client/api/leases.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { isTransient } from "../../client/call/call.ts";
import { withoutCall } from "../../client/support/call-error.ts";
import { unitAdvice } from "../args/option.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { confirmAtPrompt, promptOf, unconfirmedKeysMax } from "../io/confirm.ts";
import { listingOutputOf, outputOf, printError, untilInterrupted, withClient } from "../io/open-client.ts";
import { printDone, printResult } from "../io/print.ts";
import { printLeases, printRenewed } from "../io/print-items.ts";
import type { ProgressText } from "../io/progress.ts";

export type LeaseCommandName = "grant" | "keepalive" | "list" | "get" | "revoke";

const keepAlivesPerTtl = 4;
const retryPauseMs = 1_000;
const ttlMsMin = 1_000;

/** Returns the exit code: 0, or 1 on failure. Throws a UsageError for invalid usage. */
export async function runLeaseCommand(name: LeaseCommandName, argument: string, flags: Flags): Promise<number> {
  const output = outputOf(flags);
  return await withClient(flags, name === "grant" || name === "revoke", async (client, progress) => {
    switch (name) {
      case "grant": {
        const { id, ttlMs } = await client.leases.grant(ttlOf(argument));
        // `simple` prints only the id, for use in scripts.
        printResult(output, id, { id, ttlMs }, ["id", "ttlMs"]);
        return 0;
      }
      case "keepalive":
        return await keepAlive(client, argument, flags, progress);
      case "list": {
        const leases: Lease[] = [];
        for await (const lease of client.leases.list()) leases.push(lease);
        printLeases(listingOutputOf(flags), leases);
        return 0;
      }
      case "get":
        printLeases(listingOutputOf(flags), [await client.leases.get(argument)]);
        return 0;
      case "revoke":
        if (!(await confirmRevoke(client, argument, flags))) return 1;
        await client.leases.revoke(argument);
        printDone(output, { id: argument });
        return 0;
    }
  });
}

/** Revoking deletes the lease's keys, so this asks for confirmation if there are many. */
async function confirmRevoke(client: BalsaClient, id: string, flags: Flags): Promise<boolean> {
  if (promptOf(flags) === undefined) return true;
  const { keys } = await client.leases.get(id);
  if (keys.length <= unconfirmedKeysMax) return true;
  return await confirmAtPrompt(`This deletes the ${keys.length} keys of lease ${id}. Go on?`, flags);
}

/**
 * Renews the lease until Ctrl-C, or until the cluster reports that it has expired. Keeps retrying while no node
 * responds or there is no leader, because time without a leader does not count against a lease.
 */
async function keepAlive(client: BalsaClient, id: string, flags: Flags, progress: ProgressText): Promise<number> {
  const { text } = progress;
  const output = outputOf(flags);
  const signal = untilInterrupted();
  let pauseMs = retryPauseMs;
  let failing = false;
  while (!signal.aborted) {
    try {
      const renewed = await client.leases.keepAlive(id, { signal });
      printRenewed(output, renewed);
      if (flags["once"] === true) return 0;
      pauseMs = renewed.ttlMs / keepAlivesPerTtl;
      failing = false;
      progress.text = "";
    } catch (cause) {
      if (signal.aborted) return 0;
      if (!(cause instanceof BalsaError) || !isTransient(cause) || flags["once"] === true) throw cause;
      if (!failing) printError(new BalsaError(cause.code, `${withoutCall(cause)}; trying again until Ctrl-C`), false);
      pauseMs = Math.min(pauseMs, retryPauseMs);
      failing = true;
      progress.text = text;
    }
    await sleep(pauseMs, signal);
  }
  return 0;
}

function ttlOf(text: string): number {
  const ttlMs = parseDurationMs(text);
  if (ttlMs !== undefined && ttlMs >= ttlMsMin) return ttlMs;
  throw new UsageError(
    `${JSON.stringify(text)}: ${ttlMs === undefined ? unitAdvice : "A lease lives for 1s at least."}`,
  );
}
