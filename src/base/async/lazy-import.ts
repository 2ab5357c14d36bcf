/**
 * @module
 * Loads modules on first use. Node.js remembers a failed import for the life of the process, so one that met a
 * moment without file descriptors could never be repeated. Such an import is not started.
 */

import { isError } from "../errors/caught.ts";

/** The loader reads the files of a module's imports at the same time. */
const importDescriptors = 16;
/** A merge, a sync or a snapshot opens its files and their directory. */
const workDescriptors = 4;

/** Returns a function that calls `load` until that has succeeded. It rejects while descriptors are short. */
export function lazyImport<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loaded: Module | undefined;
  return async () => {
    if (loaded === undefined) requireDescriptors();
    loaded ??= await load();
    return loaded;
  };
}

/** Throws `EMFILE` or `ENFILE` if this process cannot open enough files to load a module, or `count` files. */
export function requireDescriptors(count: number = importDescriptors): void {
  const { closeSync, openSync } = process.getBuiltinModule("node:fs");
  const { devNull } = process.getBuiltinModule("node:os");
  const opened: number[] = [];
  try {
    while (opened.length < count) opened.push(openSync(devNull, "r"));
  } catch (cause) {
    // A sandbox may forbid the device.
    if (lacksDescriptors(cause)) throw cause;
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

/** For work that can wait, and that a lack of descriptors in its middle could not survive. */
export function hasFreeDescriptors(): boolean {
  try {
    requireDescriptors(workDescriptors);
    return true;
  } catch {
    return false;
  }
}

/** Whether this error, or its cause, is `EMFILE` or `ENFILE`. */
export function lacksDescriptors(error: unknown): boolean {
  if (!isError(error)) return false;
  return ("code" in error && (error.code === "EMFILE" || error.code === "ENFILE")) || lacksDescriptors(error.cause);
}
