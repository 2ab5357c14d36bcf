/**
 * @module
 * `auto`: a cluster that forms and maintains itself. This file's declarations are published, so they use no internal
 * types.
 */

import { checkAutoOptions } from "./check-options.ts";
import type { AutoInstance, AutoOptions } from "./options.ts";

/**
 * Makes this process an instance of a cluster. All instances pass the same options: together they found the cluster,
 * and later ones join it. Up to five vote, and the others are clients.
 *
 * Resolves when the instance can be used. With an empty directory and `expect` 3 or 5, that is when the cluster could
 * lose any one voter. Waits until `signal` aborts, and logs for what. Throws a StartError if waiting cannot help.
 *
 * @example
 * const balsa = await auto({ name: "shop", peers: "dns:shop.internal:8091", secret, data: "./balsa" });
 * await balsa.client.put("greeting", "hello");
 * process.on("SIGTERM", () => void balsa.close());
 */
export async function auto(options: AutoOptions): Promise<AutoInstance> {
  const checked = checkAutoOptions(options);
  // Imported lazily: it loads an HTTP server that other users of the package do not need.
  const { AutoProcess } = await import("./auto-process.ts");
  return await AutoProcess.start(checked);
}
