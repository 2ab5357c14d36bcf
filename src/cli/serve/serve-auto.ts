/**
 * @module
 * `balsa serve --auto`: runs one instance of a cluster that forms and maintains itself.
 */

import { once } from "node:events";
import { checkAutoOptions, type SetupWithPeers } from "../../auto/check-options.ts";
import { joinSignals } from "../../base/async/abort.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type Logger } from "../../base/logger.ts";
import { flagSyntax } from "../../cluster/options/option-names.ts";
import { asUsage } from "../args/resolve.ts";
import { writeOut } from "../io/stdout.ts";

/**
 * Runs until `signal` aborts, and returns the exit code. Throws a UsageError or a StartError if it cannot start.
 * `nodeTokenFile` is the source of `nodeToken`.
 */
export async function serveAuto(
  options: SetupWithPeers,
  nodeTokenFile: string | undefined,
  signal: AbortSignal,
  log: Logger,
): Promise<number> {
  const checked = asUsage(() => checkAutoOptions({ ...options, signal }));
  const { AutoProcess } = await import("../../auto/auto-process.ts");
  const instance = await AutoProcess.start(checked, { syntax: flagSyntax, hasProgram: false, nodeTokenFile }).catch(
    (cause: unknown) => {
      if (!signal.aborted) throw cause;
      log.info(`ended while it started: ${messageOf(cause)}`);
      return null;
    },
  );
  if (instance === null) return 0;
  const { id, url, raftAddr } = instance.owner;
  writeOut(`ready id=${id} http=${url} raft=${raftAddr} role=${instance.role}\n`);
  log.info("ready");
  const ended = joinSignals([signal, instance.replaced]).signal;
  if (!ended.aborted) await once(ended, "abort");
  if (!signal.aborted) {
    await instance.close().catch(() => undefined);
    return 1; // The instance has logged why.
  }
  log.info(`${messageOf(signal.reason)}: leaving the cluster, then closing`);
  try {
    await instance.close();
  } catch {
    return 1; // The instance has logged why.
  }
  log.info("closed in order");
  return 0;
}
