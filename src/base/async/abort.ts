/**
 * @module
 * Shares one listener per AbortSignal among all calls that wait for it, and removes it when the last call ends.
 */

import { IdMap } from "./id-map.ts";

const waiting = new WeakMap<AbortSignal, IdMap<() => void>>();
let lastId = 0;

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
  const id = ++lastId;
  callbacks.add(id, onAborted);
  return () => {
    if (!callbacks.delete(id) || callbacks.size > 0) return;
    waiting.delete(signal);
    signal.removeEventListener("abort", fire);
  };
}

function listen(signal: AbortSignal): IdMap<() => void> {
  const callbacks = new IdMap<() => void>();
  waiting.set(signal, callbacks);
  signal.addEventListener("abort", fire, { once: true });
  return callbacks;
}

function fire(this: AbortSignal): void {
  const callbacks = waiting.get(this)?.values() ?? [];
  waiting.delete(this);
  for (const callback of [...callbacks]) callback();
}

/** Settles like `work`, or rejects with the signal's reason as soon as it aborts. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const unsubscribe = onAbort(signal, () => reject(signal.reason));
    work.finally(unsubscribe).then(resolve, reject);
  });
}

/** A signal that fires when the first of several others does, until it is released. */
export interface JoinedSignal {
  readonly signal: AbortSignal;
  /** Removes the listeners from the source signals. */
  readonly release: () => void;
}

/**
 * Replaces AbortSignal.any, whose result, while it has a listener, lives as long as its sources. This leaves nothing
 * once it has fired or is released.
 */
export function joinSignals(signals: readonly (AbortSignal | null | undefined)[]): JoinedSignal {
  const joined = new AbortController();
  const unsubscribers: (() => void)[] = [];
  const release = (): void => {
    for (const unsubscribe of unsubscribers) unsubscribe();
  };
  const abort = (reason: unknown): void => {
    release();
    joined.abort(reason);
  };
  for (const signal of signals) {
    if (!joined.signal.aborted) unsubscribers.push(onAbort(signal, () => abort(signal?.reason)));
  }
  return { signal: joined.signal, release };
}

/** Whether this is the listener that all client calls share. */
export function isSharedListener(listener: unknown): boolean {
  return listener === fire;
}
