/**
 * @module
 * Watches keys for a component. A hidden tab holds no watch: browsers allow six connections per origin.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import type { Change } from "../../client/api/change.ts";
import type { Watched } from "../../client/api/watch.ts";
import { useSession } from "./session.ts";
import { useIsVisible } from "./use-poll.ts";

const retryMs = 2_000;

export interface WatchHandlers {
  /** Called whenever a watch starts. Earlier changes are not delivered, so read the state again. */
  readonly onStart?: (revision: number) => void;
  readonly onChange: (change: Change) => void;
}

/** Watches nothing if `watched` is null. A change of `inputs` starts another watch. Returns whether one is open. */
export function useWatch(watched: Watched | null, handlers: WatchHandlers, inputs: readonly unknown[]): boolean {
  const { client } = useSession();
  const [isOpen, setOpen] = useState(false);
  const [round, setRound] = useState(0);
  const isVisible = useIsVisible();
  const latest = useRef(handlers);
  latest.current = handlers;
  useEffect(() => {
    if (watched === null || !isVisible) return undefined;
    const controller = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const follow = async (): Promise<void> => {
      const watch = client.watch(watched, { signal: controller.signal });
      const revision = await watch.started;
      setOpen(true);
      latest.current.onStart?.(revision);
      for await (const change of watch) latest.current.onChange(change);
    };
    follow().catch(() => {
      if (controller.signal.aborted) return;
      setOpen(false);
      timer = setTimeout(() => setRound((last) => last + 1), retryMs);
    });
    return () => {
      controller.abort();
      clearTimeout(timer);
      setOpen(false);
    };
  }, [client, isVisible, round, ...inputs]);
  return isOpen;
}
