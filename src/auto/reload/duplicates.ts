/**
 * @module
 * Without `reload`: the warning that a schedule or singleton is registered twice, which usually means a reload.
 */

import { warn } from "../../base/warn.ts";
import type { ClaimSource } from "../../client/support/claims.ts";
import { processMap } from "./process-state.ts";

/** Warns once per data directory. Each call of `auto` has its own client, so the directory identifies the cluster. */
export function warnOfDuplicates(directory: string): ClaimSource {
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
