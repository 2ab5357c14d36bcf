/**
 * @module
 * Loads data for a component, and again at an interval while the tab is visible.
 */

import { useCallback, useEffect, useMemo, useState } from "preact/hooks";

/** A failed load is retried after this time at the latest. */
const retryMs = 2_000;

export interface Polled<T> {
  /** The last result, which stays while later loads fail. Undefined before the first. */
  readonly data: T | undefined;
  /** Why the last load failed; undefined if it did not. */
  readonly error: unknown;
  /** Loads again at once. */
  readonly refresh: () => void;
}

/**
 * Calls `load` now, and `intervalMs` after each result; with `Infinity`, only until it succeeds. A change of `inputs`
 * discards the data and starts over. A function for `intervalMs` gets the result, and must stay the same.
 */
export function usePoll<T>(
  load: (signal: AbortSignal) => Promise<T>,
  intervalMs: number | ((data: T) => number),
  inputs: readonly unknown[] = [],
): Polled<T> {
  const subject = useMemo(() => ({}), inputs);
  const [result, setResult] = useState<{ subject?: object; data?: T | undefined; error?: unknown }>({});
  const [round, setRound] = useState(0);
  const isVisible = useIsVisible();
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const repeatAfter = (delayMs: number): void => {
      if (isVisible && Number.isFinite(delayMs)) timer = setTimeout(() => void poll(), delayMs);
    };
    const poll = async (): Promise<void> => {
      try {
        const data = await load(signal);
        if (signal.aborted) return;
        setResult({ subject, data });
        repeatAfter(typeof intervalMs === "number" ? intervalMs : intervalMs(data));
      } catch (error) {
        if (signal.aborted) return;
        setResult((last) => ({ subject, data: last.subject === subject ? last.data : undefined, error }));
        repeatAfter(typeof intervalMs === "number" ? Math.min(intervalMs, retryMs) : retryMs);
      }
    };
    if (isVisible || result.subject !== subject) void poll();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [subject, round, isVisible, intervalMs]);
  const refresh = useCallback(() => setRound((last) => last + 1), []);
  const { data, error } = result.subject === subject ? result : {};
  return { data, error, refresh };
}

export function useIsVisible(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = (): void => setVisible(!document.hidden);
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  return isVisible;
}

/** The browser's time in Unix milliseconds, updated at an interval. */
export function useNow(intervalMs = 1_000): number {
  const [nowMs, setNowMs] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), intervalMs);
    return () => clearInterval(timer);
  }, [intervalMs]);
  return nowMs;
}
