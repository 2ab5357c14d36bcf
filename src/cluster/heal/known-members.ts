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
  const state = await readMembership(directory.stateDirectory).catch(() => null); // The state may be the damaged part.
  const addresses = Object.entries(state?.members ?? {}).flatMap(([id, { httpAddr }]) =>
    id === nodeId ? [] : [httpAddr],
  );
  const joined = begin.kind === "join" ? [begin.url] : [];
  return [...new Set([...addresses, ...peers, ...joined])];
}

export interface AppliedMembership {
  readonly members: Configuration["members"];
  readonly appliedIndex: number;
}

/** Reads the state of a stopped node. Null if it has no members yet. */
export async function readMembership(stateDirectory: string): Promise<AppliedMembership | null> {
  const generation = await readCurrentGeneration(stateDirectory);
  if (generation === null) return null;
  // Imported lazily: it loads the state machine, which the main thread needs for nothing else.
  const { appliedIndexIn, configurationIn } = await import("../../storage/state/configuration-in.ts");
  const Database = loadLevel();
  const path = await realpath(generationPath(stateDirectory, generation));
  const database = new Database<Uint8Array, Uint8Array>(path, { ...stateDatabaseOptions, createIfMissing: false });
  await database.open();
  try {
    const rows = { get: (key: Uint8Array) => database.getSync(key) };
    const configuration = configurationIn(rows);
    return configuration === null ? null : { members: configuration.members, appliedIndex: appliedIndexIn(rows) };
  } finally {
    await database.close();
  }
}
