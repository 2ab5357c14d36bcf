/**
 * @module
 * Notices that the process exits with code 0. All callers share one listener, which exists only while it is needed.
 */

const callbacks = new Set<() => void>();

/** Calls `callback` after the listeners that `onProcessEnd` adds. Returns the function that removes it. */
export function onCleanExit(callback: () => void): () => void {
  if (callbacks.size === 0) process.on("exit", onExit);
  callbacks.add(callback);
  return () => {
    if (callbacks.delete(callback) && callbacks.size === 0) process.off("exit", onExit);
  };
}

function onExit(code: number): void {
  // An earlier listener may have changed the code.
  if (Number(process.exitCode ?? code) === 0) for (const callback of callbacks) callback();
}
