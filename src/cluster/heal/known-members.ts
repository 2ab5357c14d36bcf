/**
 * @module
 * Where a node that cannot start looks for its cluster: the configured URLs, and the members in its state.
 */

import { realpath } from "node:fs/promises";
import type { Configuration } from "../../raft/types.ts";
import type { DataDirectory, DirectoryIdentity } from "../../storage/directory/data-directory.ts";
import { generationPath, readCurrentGeneration, stateDatabaseOptions } from "../../storage/state/generation.ts";
import type { NodeEndpoint } from "../join/node-calls.ts";
import { loadLevel } from "../package-files.ts";

/** Returns each endpoint once. */
export async function knownEndpoints(
  directory: DataDirectory,
  { nodeId, begin }: DirectoryIdentity,
  peers: readonly string[],
): Promise<readonly NodeEndpoint[]> {
  const members = await membersInState(directory.stateDirectory).catch(() => null); // The state may be the damaged part.
  const addresses = Object.entries(members ?? {}).flatMap(([id, { httpAddr }]) => (id === nodeId ? [] : [httpAddr]));
  const joined = begin.kind === "join" ? [begin.url] : [];
  return [...new Set([...addresses, ...peers, ...joined])];
}

async function membersInState(stateDirectory: string): Promise<Configuration["members"] | null> {
  const generation = await readCurrentGeneration(stateDirectory);
  if (generation === null) return null;
  // Imported lazily: it loads the state machine, which the main thread needs for nothing else.
  const { configurationIn } = await import("../../storage/state/configuration-in.ts");
  const Database = loadLevel();
  const path = await realpath(generationPath(stateDirectory, generation));
  const database = new Database<Uint8Array, Uint8Array>(path, { ...stateDatabaseOptions, createIfMissing: false });
  await database.open();
  try {
    return configurationIn({ get: (key) => database.getSync(key) })?.members ?? null;
  } finally {
    await database.close();
  }
}
