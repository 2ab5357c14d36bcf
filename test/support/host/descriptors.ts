/**
 * @module
 * A shortage of file descriptors, as the probe in `src/base/async/lazy-import.ts` sees it.
 */

import fs from "node:fs";

export function noDescriptorError(): Error {
  return Object.assign(new Error("EMFILE: too many open files"), { code: "EMFILE" });
}

/** While `work` runs, the probe fails on this thread. `work` gets the number of failed probes. */
export async function withoutDescriptors(work: (probes: () => number) => Promise<void>): Promise<void> {
  const { openSync } = fs;
  let probes = 0;
  fs.openSync = () => {
    probes += 1;
    throw noDescriptorError();
  };
  try {
    await work(() => probes);
  } finally {
    fs.openSync = openSync;
  }
}
