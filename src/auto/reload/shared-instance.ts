/**
 * @module
 * With `reload`: all calls of `auto` for one cluster get the same instance, until it closes.
 */

import { onAbort, unlessAborted } from "../../base/async/abort.ts";
import { warn } from "../../base/warn.ts";
import { warnOfCallback } from "../../client/check/arguments.ts";
import { internalsOf } from "../../client/internals.ts";
import type { CheckedOptions } from "../check-options.ts";
import type { AutoInstance } from "../options.ts";
import { processMap } from "./process-state.ts";

interface Shared {
  readonly instance: AutoInstance;
  /** The options of the latest call that differed, as text. */
  settings: string;
  /** The signals that close the instance. */
  readonly signals: WeakSet<AbortSignal>;
  isClosing(): boolean;
}

/** Calls `start` unless the instance runs or starts already. If it is closing, this first waits for that. */
export async function shareInstance(
  checked: CheckedOptions,
  start: () => Promise<AutoInstance>,
): Promise<AutoInstance> {
  const all = processMap<Promise<Shared>>("instances");
  const { signal, data, http } = checked.node;
  const key = JSON.stringify([checked.cluster.name, data, http]);
  for (let found = all.get(key); found !== undefined; found = all.get(key)) {
    // The call that started it reports a failure. This call then tries with its own options.
    const shared = await unlessAborted(found.catch(ignore), signal);
    if (shared?.isClosing() === false) return reuse(shared, checked);
    if (shared !== undefined) await unlessAborted(shared.instance.close().catch(ignore), signal);
    if (all.get(key) === found) all.delete(key);
  }
  const starting = start().then((instance) => share(instance, checked));
  all.set(key, starting);
  return reuse(await starting, checked);
}

function share(started: AutoInstance, checked: CheckedOptions): Shared {
  const { client } = started;
  const { link } = internalsOf(client);
  let isClosing = false;
  const close = (): Promise<void> => {
    isClosing = true;
    return started.close();
  };
  const instance: AutoInstance = {
    client,
    get role() {
      return started.role;
    },
    close() {
      warnOfCallback(arguments, "await balsa.close()");
      return close();
    },
    [Symbol.asyncDispose]: close,
  };
  return { instance, settings: settingsOf(checked), signals: new WeakSet(), isClosing: () => isClosing || link.closed };
}

function reuse(shared: Shared, checked: CheckedOptions): AutoInstance {
  const { signal } = checked.node;
  const settings = settingsOf(checked);
  if (settings !== shared.settings)
    warn(`auto: the instance "${checked.cluster.name}" runs already, so changed options apply only after a restart`);
  shared.settings = settings;
  if (signal !== undefined && !shared.signals.has(signal)) {
    shared.signals.add(signal);
    onAbort(signal, () => void shared.instance.close().catch(ignore));
  }
  return shared.instance;
}

/** Omits functions, signals and a backup store, which each evaluation creates again. */
function settingsOf({ backups, node, ...others }: CheckedOptions): string {
  const destination = typeof backups?.destination === "string" ? backups.destination : undefined;
  return JSON.stringify([others, { ...node, signal: undefined }, { ...backups, destination }]);
}

function ignore(): undefined {
  return undefined;
}
