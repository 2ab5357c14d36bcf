/**
 * @module
 * What a node cannot do under an early Node.js, its permission model, and Bun. Only what is known to fail is rejected
 * (docs/learn/installation.md).
 */

import { fdatasyncSync } from "node:fs";
import { StartError } from "../../base/errors/balsa-error.ts";
import { seeSymptom } from "../../base/errors/symptoms.ts";
import { errorCode } from "../../storage/disk/files.ts";
import { etcdListenOf } from "../options/addresses.ts";
import type { StartOptions } from "../options/options.ts";

type RuntimeOptions = Pick<StartOptions, "secret" | "tls" | "etcd">;

/**
 * As in `engines`. Before it, `node:ffi` needs a flag, so child processes inherit LevelDB's descriptors. Before 26.5, a
 * cache key can also name another host to a proxy.
 */
const nodeVersionMin = "26.10";
/** A release of Node.js that allows the sync fails with EBADF. */
const unusedDescriptor = 2 ** 31 - 1;

/** Throws a StartError if this runtime cannot run a node with these options. Call it before the database is loaded. */
export function requireSupportedByRuntime(
  options: RuntimeOptions,
  { node = "", bun, deno }: Readonly<Record<string, string | undefined>> = process.versions,
): void {
  // Bun and Deno report a version of Node.js that they imitate.
  if (bun === undefined && deno === undefined && node.localeCompare(nodeVersionMin, "en", { numeric: true }) < 0)
    throw new StartError(`this is Node.js ${node}, and a node needs version ${nodeVersionMin} or later`);
  const fault = bun?.startsWith("1.5.") === true ? faultUnderBun(options) : undefined;
  if (fault === undefined) return;
  throw new StartError(`under Bun ${bun}, ${fault}. Start the node with Node.js (npx balsa serve), or omit the option`);
}

/** Throws a StartError if the permission model is on and forbids syncs, which no flag of Node.js allows. */
export function requireSyncAllowed(): void {
  if (!("permission" in process)) return;
  try {
    fdatasyncSync(unusedDescriptor);
  } catch (cause) {
    if (errorCode(cause) !== "ERR_ACCESS_DENIED") return;
    throw new StartError(
      "a node cannot run under --permission, because Node.js then forbids syncing files to disk. Remove that flag, or " +
        `run npx balsa serve in another process and connect with balsa/client. ${seeSymptom.cannotStart}`,
    );
  }
}

function faultUnderBun(options: RuntimeOptions): string | undefined {
  const { secret, tls } = options;
  if (secret !== undefined) return "a node cannot use `secret`: TLS handshakes on its HTTP port fail";
  if (tls !== undefined && tls.mode !== "off") return "a node cannot use `tls`: TLS handshakes on its HTTP port fail";
  if (etcdListenOf(options) !== undefined) return "a node cannot use `etcd`: gRPC connections fail";
  return undefined;
}
