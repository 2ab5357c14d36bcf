/**
 * @module
 * Names what a node loads by path, in forms that file tracers follow: Turbopack and `@vercel/nft`, which fill Next.js's
 * standalone output and Nitro's `.output`. No node loads this module.
 *
 * Turbopack follows the imports of a file that `require.resolve` names. It copies one that `new URL` names without its
 * imports, and no directory. Under Nitro, `@vercel/nft` ignores `require` in an ES module, and follows `new URL` and
 * `import`. So threads and packages are named in both forms.
 */

import { createRequire } from "node:module";
import type { ThreadName } from "./package-files.ts";

const require = createRequire(import.meta.url);

export const threads: Readonly<Record<ThreadName, string>> = {
  ingress: require.resolve("../../threads/ingress.cjs"),
  "ingress-etcd": require.resolve("../../threads/ingress-etcd.cjs"),
  raft: require.resolve("../../threads/raft.cjs"),
  log: require.resolve("../../threads/log.cjs"),
  store: require.resolve("../../threads/store.cjs"),
  job: require.resolve("../../threads/job.cjs"),
  "hand-over": require.resolve("../../threads/hand-over.cjs"),
  "take-over": require.resolve("../../threads/take-over.cjs"),
  offline: require.resolve("../../threads/offline.cjs"),
};

export const threadUrls: readonly URL[] = [
  new URL("../../threads/ingress.cjs", import.meta.url),
  new URL("../../threads/ingress-etcd.cjs", import.meta.url),
  new URL("../../threads/raft.cjs", import.meta.url),
  new URL("../../threads/log.cjs", import.meta.url),
  new URL("../../threads/store.cjs", import.meta.url),
  new URL("../../threads/job.cjs", import.meta.url),
  new URL("../../threads/hand-over.cjs", import.meta.url),
  new URL("../../threads/take-over.cjs", import.meta.url),
  new URL("../../threads/offline.cjs", import.meta.url),
];

/** Loaded by a `require` that is created at run time. */
export const packages: readonly string[] = [require.resolve("level"), require.resolve("piscina")];

/** The threads lead to `level`, but not to the pool. */
export function importPool(): Promise<unknown> {
  return import("piscina");
}

export const consoleFiles: readonly URL[] = [
  new URL("../../console/index.html", import.meta.url),
  new URL("../../console/console.js", import.meta.url),
  new URL("../../console/console.css", import.meta.url),
  new URL("../../console/icon.svg", import.meta.url),
];
