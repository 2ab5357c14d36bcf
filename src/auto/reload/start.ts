/**
 * @module
 * Starts the instance of a call of `auto`, and prepares it for modules that are evaluated again.
 */

import { resolve } from "node:path";
import { warn } from "../../base/warn.ts";
import { internalsOf } from "../../client/internals.ts";
import { type ClaimSource, setClaimSource } from "../../client/support/claims.ts";
import type { Variables } from "../../cluster/options/variables.ts";
import type { CheckedOptions } from "../check-options.ts";
import type { AutoInstance } from "../options.ts";
import { processMap } from "./process-state.ts";
import { Replacements } from "./replacements.ts";
import { shareInstance } from "./shared-instance.ts";

export function startForReloads(
  checked: CheckedOptions,
  env: Variables,
  start: () => Promise<AutoInstance>,
): Promise<AutoInstance> {
  const startTracked = async (): Promise<AutoInstance> => {
    const instance = await start();
    const source = claimSourceOf(checked, env);
    const { client } = instance;
    if (source !== undefined) for (const owner of [client, internalsOf(client).link]) setClaimSource(owner, source);
    return instance;
  };
  return checked.reload === true ? shareInstance(checked, startTracked) : startTracked();
}

/** A reload is inferred, so a deployed instance never stops a task because of it. */
function claimSourceOf(
  { reload, isAlone, isThrowaway, node }: CheckedOptions,
  env: Variables,
): ClaimSource | undefined {
  if (isThrowaway === true) return undefined;
  if (reload !== true) return isAlone === true ? warnOfDuplicates(resolve(node.data ?? ".")) : undefined;
  if (isAlone !== true && env["NODE_ENV"] !== "development") return undefined;
  const replacements = new Replacements();
  return (kind, label) => replacements.claim(kind, label);
}

/**
 * Without `reload`: warns that a schedule or singleton is registered twice, which usually means a reload.
 *
 * Warns once per data directory. Each call of `auto` has its own client, so the directory identifies the cluster.
 */
function warnOfDuplicates(directory: string): ClaimSource {
  const running = processMap<true>("running-tasks");
  const warned = processMap<true>("warned-directories");
  return (kind, label) => {
    if (kind !== "named" || warned.has(directory)) return undefined;
    const key = `${directory}\n${label}`;
    if (running.has(key)) {
      warned.set(directory, true);
      warn(
        `${label} is registered twice in this process, so its earlier code still runs. ` +
          "If a development server reloads modules, pass reload: true to auto",
      );
      return undefined;
    }
    running.set(key, true);
    return {
      replaced: new AbortController().signal,
      takeOver: () => Promise.resolve(),
      markStopping: () => void running.delete(key),
      release: () => undefined,
    };
  };
}
