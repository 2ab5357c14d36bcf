/**
 * @module
 * Nodes need Node.js. Bun and Deno imitate its worker threads and native addons only in part, and some versions crash.
 */

import { StartError } from "../../base/errors/balsa-error.ts";

/** Throws a StartError under Bun and Deno. Call it before the native database is loaded. */
export function requireNodeJs(): void {
  const runtime = ["Bun", "Deno"].find((name) => process.versions[name.toLowerCase()] !== undefined);
  if (runtime === undefined) return;
  throw new StartError(
    `a Balsa node needs Node.js, and this is ${runtime}. The client works here: start the node with Node.js ` +
      '(npx balsa serve), and import { BalsaClient } from "balsa/client"',
  );
}
