/**
 * @module
 * Notifies the Keys view of the user's own writes. It follows them even where it follows no other change.
 */

import { useLayoutEffect } from "preact/hooks";
import type { OwnWrite } from "./model/writes.ts";

const listeners = new Set<(write: OwnWrite) => void>();

/** Also for a write that has failed: it may have been applied, or have found another value. */
export function publishWrite(write: OwnWrite): void {
  for (const listener of listeners) listener(write);
}

export function useOwnWrites(listener: (write: OwnWrite) => void): void {
  useLayoutEffect(() => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  });
}
