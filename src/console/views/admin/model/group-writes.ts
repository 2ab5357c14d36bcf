/**
 * @module
 * Writes a cache group's settings without undoing another writer's change.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { type Api, balsaCodeOf, readResponseError } from "../../../api/api.ts";
import { type CacheGroupBody, formOf, type ListedCacheGroup, settingsOf } from "./group-form.ts";
import { encodePathSegment } from "./paths.ts";

interface StoredGroup {
  readonly group: ListedCacheGroup;
  readonly tag: string;
}

/** The group is not the one that the user saw, so nothing was written. */
export class GroupConflict extends Error {
  /** Undefined if the group does not exist. */
  readonly stored: ListedCacheGroup | undefined;

  constructor(stored: ListedCacheGroup | undefined, wasAbsent = false) {
    const change =
      stored === undefined ? "was deleted meanwhile" : wasAbsent ? "exists already" : "has changed meanwhile";
    super(`Conflict: the group ${change}. Nothing was saved.`);
    this.stored = stored;
  }
}

export function cacheGroupPath(name: string): string {
  return `/cache/${encodePathSegment(name)}`;
}

/** Throws a GroupConflict unless the group has the settings of `base`, or is absent if there is no `base`. */
export async function saveGroup(
  api: Api,
  name: string,
  body: CacheGroupBody,
  base: ListedCacheGroup | undefined,
): Promise<void> {
  const stored = await loadGroup(api, name);
  const isNew = base === undefined;
  // Settings are compared, since emptying a group changes its tag too.
  if (JSON.stringify(base && storedSettings(base)) !== JSON.stringify(stored && storedSettings(stored.group)))
    throw new GroupConflict(stored?.group, isNew);
  await replaceGroup(api, name, body, stored);
}

/** Writing a group's own settings empties it. */
export async function emptyGroup(api: Api, name: string): Promise<void> {
  const stored = await loadGroup(api, name);
  if (stored === undefined) throw new GroupConflict(undefined);
  await replaceGroup(api, name, storedSettings(stored.group), stored);
}

function storedSettings(group: ListedCacheGroup): CacheGroupBody {
  return settingsOf(formOf(group), group);
}

async function replaceGroup(api: Api, name: string, body: CacheGroupBody, stored?: StoredGroup): Promise<void> {
  const headers = stored === undefined ? { "If-None-Match": "*" } : { "If-Match": stored.tag };
  try {
    await api.json("PUT", cacheGroupPath(name), { body, headers });
  } catch (error) {
    if (balsaCodeOf(error) !== "PRECONDITION_FAILED") throw error;
    throw new GroupConflict((await loadGroup(api, name))?.group, stored === undefined);
  }
}

/** A failure here has changed nothing. */
async function loadGroup(api: Api, name: string): Promise<StoredGroup | undefined> {
  try {
    const response = await api.send("GET", cacheGroupPath(name));
    if (!response.ok) throw await readResponseError(response);
    // A proxy that compresses the response makes the tag weak.
    return { group: await response.json(), tag: (response.headers.get("etag") ?? "").replace(/^W\//, "") };
  } catch (error) {
    if (balsaCodeOf(error) === "NO_SUCH_GROUP") return undefined;
    throw error instanceof BalsaError ? new BalsaError(error.code, error.message, "not-applied") : error;
  }
}
