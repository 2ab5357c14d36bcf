/**
 * @module
 * AbortSignals that programs give to many calls: one listener for each signal, however many calls wait for it, and none
 * once they have ended.
 */

const waiting = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `ended` once when the signal fires, at once when it has. Gives what takes the wish back. */
export function onAbort(signal: AbortSignal | null | undefined, ended: () => void): () => void {
  if (signal === undefined || signal === null) return () => undefined;
  if (signal.aborted) {
    ended();
    return () => undefined;
  }
  const callbacks = waiting.get(signal) ?? listen(signal);
  // One of its own, so that the same function may wait twice.
  const callback = (): void => ended();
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

/** A signal that fires with the first of others, for as long as it is needed. */
export interface JoinedSignal {
  readonly signal: AbortSignal;
  /** Called when nobody needs it any more. */
  release(): void;
}

/** As AbortSignal.any, which leaves something behind at signals that live longer. */
export function joinSignals(signals: readonly (AbortSignal | null | undefined)[]): JoinedSignal {
  const joined = new AbortController();
  const undo = signals.map((signal) => onAbort(signal, () => joined.abort(signal?.reason)));
  return {
    signal: joined.signal,
    release: () => {
      for (const one of undo) one();
    },
  };
}

/** Whether this is the listener that calls of the client share. */
export function isShared(listener: unknown): boolean {
  return listener === fire;
}
