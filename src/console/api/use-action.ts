/**
 * @module
 * Tracks an action that the user has started, such as a write.
 */

import { useLayoutEffect, useRef, useState } from "preact/hooks";

export interface Action {
  readonly isBusy: boolean;
  /** Why the last run failed; undefined if it did not. */
  readonly error: unknown;
  /** Does nothing while an earlier run is busy. */
  readonly run: (work: () => Promise<unknown>) => void;
  /** For when the input that the error was about has changed. */
  readonly clearError: () => void;
}

/** For work that outlasts its component. */
export function useIsMounted(): () => boolean {
  const isMounted = useRef(true);
  useLayoutEffect(
    () => () => {
      isMounted.current = false;
    },
    [],
  );
  return () => isMounted.current;
}

export function useAction(): Action {
  const [state, setState] = useState<{ isBusy: boolean; error?: unknown }>({ isBusy: false });
  const isRunning = useRef(false);
  const run = async (work: () => Promise<unknown>): Promise<void> => {
    if (isRunning.current) return;
    isRunning.current = true;
    setState({ isBusy: true });
    try {
      await work();
      setState({ isBusy: false });
    } catch (error) {
      setState({ isBusy: false, error });
    }
    isRunning.current = false;
  };
  const { isBusy, error } = state;
  const clearError = (): void => setState((last) => ({ isBusy: last.isBusy }));
  return { isBusy, error, run: (work) => void run(work), clearError };
}
