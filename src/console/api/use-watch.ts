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

/** Watches nothing if `watched` is null. A change of `inputs` starts another watch. Returns whether one is open. */
export function useWatch(
  watched: Watched | null,
  onChange: (change: Change) => void,
  inputs: readonly unknown[],
): boolean {
  const { client } = useSession();
  const [isOpen, setOpen] = useState(false);
  const [round, setRound] = useState(0);
  const isVisible = useIsVisible();
  const latest = useRef(onChange);
  latest.current = onChange;
  useEffect(() => {
    if (watched === null || !isVisible) return undefined;
    const controller = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const follow = async (): Promise<void> => {
      const watch = client.watch(watched, { signal: controller.signal });
      await watch.started;
      setOpen(true);
      for await (const change of watch) latest.current(change);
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
