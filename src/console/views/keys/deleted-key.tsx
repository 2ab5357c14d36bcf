/**
 * @module
 * A link to the history of a deleted key, which no list has.
 */

import type { VNode } from "preact";
import { isSame } from "../../../client/inspect/key-bytes.ts";
import { mayRead, usePoll, useSession } from "../../api/index.ts";
import { KeyText } from "../../ui/index.ts";
import { useReadLevel } from "./live.ts";
import { type KeysRoute, keysHref } from "./model/keys-route.ts";
import { formatHex } from "./model/value-text.ts";
import { useOwnWrites } from "./own-writes.ts";

/** Shows nothing unless the key's last change is its deletion. */
export function DeletedKey({ name, route }: { readonly name: Uint8Array; readonly route: KeysRoute }): VNode | null {
  const { client, identity } = useSession();
  const level = useReadLevel();
  const load = async (signal: AbortSignal): Promise<boolean> => {
    if (!mayRead(identity, name)) return false;
    const { changes } = await client.historyPage({ key: name, limit: 1, level, signal });
    return changes[0]?.kind === "delete";
  };
  const { data: isDeleted, error, refresh } = usePoll(load, Number.POSITIVE_INFINITY, [formatHex(name), level]);
  useOwnWrites(({ key }) => isSame(key, name) && refresh());
  if (isDeleted !== true || error !== undefined) return null;
  return (
    <p>
      The key <KeyText value={name} max={160} /> was deleted.{" "}
      <a href={keysHref({ ...route, key: name, isNew: false })}>Show its history</a>
    </p>
  );
}
