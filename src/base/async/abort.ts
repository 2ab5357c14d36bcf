/**
 * @module
 * Shares one listener per AbortSignal among all calls that wait for it, and removes it when the last call ends.
 */

const waiting = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `onAborted` once when the signal fires, or immediately if it already has. Returns a function that unsubscribes.
 */
export function onAbort(signal: AbortSignal | null | undefined, onAborted: () => void): () => void {
  if (signal === undefined || signal === null) return () => undefined;
  if (signal.aborted) {
    onAborted();
    return () => undefined;
  }
  const callbacks = waiting.get(signal) ?? listen(signal);
  // A wrapper, so that the same function can be registered twice.
  const callback = (): void => onAborted();
  callbacks.add(callback);
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0) return;
    waiting.delete(signal);
    signal.removeEventListener("abort", fire);
  };
}

function listen(signal: AbortSignal): Set<() => void> {
  const callbacks = new Set<() => void>();
  waiting.set(signal, callbacks);
  signal.addEventListener("abort", fire, { once: true });
  return callbacks;
}

function fire(this: AbortSignal): void {
  const callbacks = waiting.get(this) ?? [];
  waiting.delete(this);
  for (const callback of [...callbacks]) callback();
}

/** A signal that fires when the first of several others does, until it is released. */
export interface JoinedSignal {
  readonly signal: AbortSignal;
  /** Removes the listeners from the source signals. */
  release(): void;
}

/** Like AbortSignal.any, but leaks nothing on long-lived source signals once it is released. */
export function joinSignals(signals: readonly (AbortSignal | null | undefined)[]): JoinedSignal {
  const joined = new AbortController();
  const unsubscribers = signals.map((signal) => onAbort(signal, () => joined.abort(signal?.reason)));
  return {
    signal: joined.signal,
    release: () => {
      for (const unsubscribe of unsubscribers) unsubscribe();
    },
  };
}

/** Whether this is the listener that all client calls share. */
export function isSharedListener(listener: unknown): boolean {
  return listener === fire;
}
