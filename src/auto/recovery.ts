/**
 * @module
 * Converts the directory of the instance that `balsa recover` names.
 */

import { messageOf } from "../base/errors/caught.ts";
import { type Logger } from "../base/logger.ts";
import { readIdentity, recoveryPathOf } from "../storage/directory/data-directory.ts";
import { type Conversion, replaceCluster } from "./offline/thread.ts";

/**
 * Returns why the conversion could not start, or null once it is finished. Throws if it has to be tried again. `signal`
 * ends it like a crash.
 */
export async function convertDirectory(
  root: string,
  isRetry: boolean,
  conversion?: Conversion,
  signal?: AbortSignal,
): Promise<string | null> {
  if (isRetry) {
    if (await isConverting(root)) await replaceCluster(root, undefined, signal);
    return null;
  }
  const before = await readIdentity(root).catch((cause: unknown) => messageOf(cause));
  if (typeof before === "string") return before;
  try {
    await replaceCluster(root, conversion, signal);
    return null;
  } catch (cause) {
    if ((await isConverting(root)) || (await readIdentity(root))?.clusterId !== before?.clusterId) throw cause;
    return messageOf(cause);
  }
}

/** Finishes a conversion that a crash interrupted. Call it before the node's files are read. */
export async function resumeConversion(root: string, log: Logger, signal?: AbortSignal): Promise<void> {
  if (!(await isConverting(root))) return;
  log.warn("finishing the recovery that was interrupted");
  await replaceCluster(root, undefined, signal);
}

async function isConverting(root: string): Promise<boolean> {
  return (await readIdentity(recoveryPathOf(root))) !== null;
}
