/**
 * @module
 * `balsa lock`: acquires a lock, runs a command while holding it, and returns the command's exit code.
 */

import { joinSignals, onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { isTransient } from "../../client/call/call.ts";
import { unsentDetail } from "../../client/call/failures.ts";
import { holdersMax } from "../../client/check/call-options.ts";
import type { Lock } from "../../client/recipes/lock/lock.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { clientVariables, numberFlag, outputOf, withLongRunningClient } from "../io/open-client.ts";
import { printJson } from "../io/print.ts";
import { withProgressText } from "../io/progress.ts";
import { reportOutages } from "../io/reachability.ts";
import { writeOut } from "../io/stdout.ts";
import { printTable } from "../io/table.ts";
import { Foreground } from "./foreground.ts";

/** The code that `timeout` uses for its own failures. Commands rarely exit with it. */
export const lockLostExitCode = 125;

const ttlMsMin = 1_000;
const pauseMs = 500;

/** Returns the command's exit code, 1 if the lock was not acquired, or `lockLostExitCode` if it was lost. */
export async function runLockCommand(name: string, command: readonly string[], flags: Flags): Promise<number> {
  if (name === "") throw new UsageError("a lock needs a name, as in balsa lock nightly -- ./backup.sh");
  const ttlMs = numberFlag(flags, "ttl");
  if (ttlMs !== undefined && ttlMs < ttlMsMin) throw new UsageError(`--ttl: ${ttlMs} ms is too short; 1s is the least`);
  const holders = numberFlag(flags, "holders") ?? 1;
  if (holders > holdersMax) throw new UsageError(`--holders: ${holders} is too many; ${holdersMax} is the most`);
  const foreground = new Foreground();
  const code = await withLongRunningClient(flags, async (client) => {
    const lock = await withProgressText(`waiting for the lock ${JSON.stringify(name)}`, () =>
      acquire(client, name, flags, foreground.interrupted),
    );
    if (lock === undefined) return foreground.interruptedCode;
    try {
      if (foreground.interrupted.aborted) return foreground.interruptedCode;
      return command.length === 0
        ? await hold(lock, flags, foreground.interrupted)
        : await runWithLock(lock, command, flags, foreground);
    } finally {
      await lock.release();
    }
  });
  foreground.raiseSignalOf(code);
  return code;
}

/**
 * Returns undefined if interrupted by a signal. Retries during a failover and while no node responds. A waiter that
 * loses its queue position meanwhile goes to the back of the queue.
 */
async function acquire(
  client: BalsaClient,
  name: string,
  flags: Flags,
  signal: AbortSignal,
): Promise<Lock | undefined> {
  const options = { ttlMs: numberFlag(flags, "ttl"), holders: numberFlag(flags, "holders"), signal };
  const waitMs = numberFlag(flags, "wait");
  const deadlineMs = performance.now() + (waitMs ?? Number.POSITIVE_INFINITY);
  const acquired = new AbortController();
  void reportOutages(client, joinSignals([signal, acquired.signal]).signal);
  try {
    for (;;) {
      const remainingMs = waitMs === undefined ? undefined : Math.max(0, Math.round(deadlineMs - performance.now()));
      try {
        return await client.lock(name, { ...options, waitMs: remainingMs });
      } catch (cause) {
        if (signal.aborted) return undefined;
        if (!(cause instanceof BalsaError)) throw cause;
        if (performance.now() >= deadlineMs) throw acquireError(cause, name, waitMs ?? 0);
        if (!isTransient(cause) && cause.code !== "LEASE_NOT_FOUND") throw cause;
      }
      await sleep(pauseMs, signal);
    }
  } finally {
    acquired.abort();
  }
}

/** The error for a call that has failed at the end of `--wait`. */
export function acquireError(cause: BalsaError, name: string, waitMs: number): BalsaError {
  // A request that was never sent has the same code and outcome.
  if (cause.code !== "TIMEOUT" || cause.outcome !== "not-applied" || cause.message.includes(unsentDetail)) return cause;
  const waited = waitMs === 0 ? "" : ` after ${waitMs} ms`;
  return new BalsaError("TIMEOUT", `the lock ${JSON.stringify(name)} is still held by another${waited}`);
}

async function runWithLock(
  lock: Lock,
  command: readonly string[],
  flags: Flags,
  foreground: Foreground,
): Promise<number> {
  const env = {
    ...clientVariables(flags),
    BALSA_LOCK_NAME: lock.name,
    BALSA_LOCK_KEY: lock.key,
    BALSA_LOCK_FENCE: String(lock.fence),
  };
  if (lock.lost.aborted) {
    process.stderr.write(`balsa: ${lostText(lock)}; the command was not started\n`);
    return lockLostExitCode;
  }
  const unsubscribe = onAbort(lock.lost, () => process.stderr.write(`balsa: ${lostText(lock)}; ending the command\n`));
  const code = await foreground.run(command, { env, signal: lock.lost, graceMs: numberFlag(flags, "grace") });
  unsubscribe();
  return lock.lost.aborted ? lockLostExitCode : code;
}

/** Holds the lock until Ctrl-C, for scripts that work alongside this process. */
async function hold(lock: Lock, flags: Flags, interrupted: AbortSignal): Promise<number> {
  const { name, key, fence } = lock;
  const output = outputOf(flags);
  if (output === "json") printJson({ name, key, fence });
  else if (output === "table") printTable(["name", "key", "fence"], [[name, key, String(fence)]]);
  else writeOut(`${key}\n`);
  await firstOf([lock.lost, interrupted]);
  if (!lock.lost.aborted) return 0;
  process.stderr.write(`balsa: ${lostText(lock)}\n`);
  return lockLostExitCode;
}

/** Waits for the first abort. The timer keeps the process alive, which a lock's signals do not. */
async function firstOf(signals: readonly AbortSignal[]): Promise<void> {
  const first = joinSignals(signals).signal;
  while (!first.aborted) await sleep(2 ** 31 - 1, first);
}

function lostText({ name, lost }: Lock): string {
  return `the lock ${JSON.stringify(name)} is lost (${messageOf(lost.reason)})`;
}
