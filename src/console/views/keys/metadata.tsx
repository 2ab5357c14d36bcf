/**
 * @module
 * A key's version, revisions, and lease or expiry.
 */

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import type { KeyHead } from "../../../client/api/item.ts";
import { balsaCodeOf, usePoll, useSession } from "../../api/index.ts";
import { Facts, formatDuration, formatTime, hrefOf } from "../../ui/index.ts";

/** A keep-alive is no change of the key, so the watch does not report it. */
const leasePollMs = 1_000;

export function Metadata({ item }: { readonly item: KeyHead }): VNode {
  const { lease, expires } = item;
  const facts: [string, ComponentChildren][] = [
    ["Version", item.version],
    ["Revision", item.modRevision],
    ["First revision", item.createRevision],
  ];
  if (lease !== null)
    facts.push(
      [
        "Lease",
        <a key="lease" href={hrefOf("/coordination/leases", { name: lease })}>
          {lease}
        </a>,
      ],
      ["Remaining", <Remaining key={lease} id={lease} />],
    );
  if (expires !== undefined) facts.push(["Expires", formatTime(expires.getTime())]);
  return <Facts facts={facts} />;
}

function Remaining({ id }: { readonly id: string }): VNode {
  const { client } = useSession();
  // A forbidden request is not repeated. The lease has a key that the token may not read.
  const [isForbidden, setForbidden] = useState(false);
  const load = async (signal: AbortSignal): Promise<string> => {
    if (isForbidden) return "not allowed with this token";
    try {
      const { remainingMs, ttlMs } = await client.leases.get(id, { signal });
      return `${formatDuration(remainingMs)} of ${formatDuration(ttlMs)}`;
    } catch (cause) {
      if (balsaCodeOf(cause) === "FORBIDDEN") setForbidden(true);
      return balsaCodeOf(cause) === "LEASE_NOT_FOUND" ? "ended" : "unknown";
    }
  };
  return <>{usePoll(load, leasePollMs, [isForbidden]).data ?? "…"}</>;
}
