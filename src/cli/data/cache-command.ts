/**
 * @module
 * `balsa cache list|show|put|remove|get|forget`.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { CacheGroupOptions, CacheGroupStatus, CacheSource } from "../../client/api/caches.ts";
import { parseBytes } from "../../cluster/options/variables.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { listingOutputOf, outputOf, textFlag, withClient } from "../io/open-client.ts";
import { type OutputFormat, printBytes, printDone, printJson, printListing } from "../io/print.ts";

export type CacheCommandName = "list" | "show" | "put" | "remove" | "get" | "forget";

const counters = ["hits", "misses", "loads", "evictions", "entries", "bytes"] as const;

/** Returns the exit code: 0, or 1 on failure. Throws a UsageError for invalid usage. */
export async function runCacheCommand(
  name: CacheCommandName,
  [group = "", key = ""]: readonly string[],
  flags: Flags,
): Promise<number> {
  const output = outputOf(flags);
  const settings = name === "put" ? groupOf(flags) : undefined;
  return await withClient(flags, settings !== undefined || name === "remove", async (client) => {
    switch (name) {
      case "list":
        printGroups(listingOutputOf(flags), await client.caches.list());
        return 0;
      case "show":
        // Always JSON, because the settings do not fit one table row.
        printJson(await client.caches.get(group));
        return 0;
      case "put":
        if (settings !== undefined) await client.caches.put(group, settings);
        printDone(output, { group });
        return 0;
      case "remove":
        await client.caches.delete(group);
        printDone(output, { group });
        return 0;
      case "get": {
        const value = await client.cache(group).get(key);
        if (value === undefined) throw new BalsaError("KEY_NOT_FOUND", "the source of the group has no such key");
        printBytes(value);
        return 0;
      }
      case "forget":
        await client.cache(group).forget(key);
        printDone(output, { group, key });
        return 0;
    }
  });
}

function groupOf(flags: Flags): CacheGroupOptions {
  const bytesMax = textFlag(flags, "bytesMax");
  return {
    source: sourceOf(textFlag(flags, "prefix"), textFlag(flags, "origin")),
    bytesMax: bytesMax === undefined ? undefined : bytesOf(bytesMax),
    ttl: textFlag(flags, "ttl"),
    staleWhileRevalidate: textFlag(flags, "stale"),
    timeout: textFlag(flags, "timeout"),
    followCacheControl: flags["followCacheControl"] === true,
    passContentType: flags["passContentType"] === true,
  };
}

function sourceOf(prefix: string | undefined, url: string | undefined): CacheSource {
  if (prefix !== undefined) return { store: { prefix } };
  if (url !== undefined) return { origin: { url } };
  throw new UsageError(
    "say where the values come from: --prefix for keys of the store, or --origin for an HTTP server",
  );
}

function bytesOf(text: string): number {
  const bytes = parseBytes(text);
  if (bytes !== undefined) return bytes;
  throw new UsageError(`--bytes-max: ${JSON.stringify(text)} is no number of bytes, such as 1000000, 64MiB or 1.5GB`);
}

/** Prints one line per group. `json` prints the node's complete response as an array. */
function printGroups(output: OutputFormat, groups: readonly CacheGroupStatus[]): void {
  if (output === "json") return printJson(groups);
  const rows = groups.map((group) => [group.name, ...counters.map((counter) => String(group[counter]))]);
  printListing(output, ["group", ...counters], rows);
}
