/**
 * @module
 * Reads a watch of several targets as whole revisions, from any node. Unlike a `ChangeFeed`, it has no buffer: after a
 * broken connection it resumes behind the last whole revision.
 */

import { type Change, parseChange } from "../api/change.ts";
import { parseWatchPosition } from "../api/watch-position.ts";
import { type ClusterLink, jsonBody, storeRevisionOf } from "../call/cluster-link.ts";
import { formatQuery } from "../call/range.ts";
import { readEvents, type WatchRequest } from "../call/read-events.ts";
import { queryPair } from "../support/bytes.ts";
import { Pacer } from "./pacer.ts";

export type KeyOrPrefix = { readonly prefix: string } | { readonly key: string };

export interface FeedListener {
  /** `changes` is empty for mere progress. */
  onRevision(revision: number, changes: readonly Change[]): void;
  /** A node has accepted the watch. The changes up to its `revision` come from the history. */
  onAccepted(revision: number): void;
  onConnection(isOpen: boolean): void;
  /** A connection has failed. Another one is tried. */
  onFailure(cause: unknown): void;
}

/** A node that is cut off from its cluster, or is silent for this long, counts as disconnected. */
const maxAgeMs = 5_000;
const pauseMsMax = 1_000;

/** Ends as `readEvents` does. Does not keep the process alive. */
export function readRevisions(
  link: ClusterLink,
  { targets, since }: { readonly targets: readonly KeyOrPrefix[]; readonly since: number },
  signal: AbortSignal,
  listener: FeedListener,
): Promise<void> {
  const { cluster } = link;
  // The listener calls those of followed maps.
  const pacer = new Pacer(link.clock);
  let revision = since;
  let changes: Change[] = [];
  return readEvents(link, signal, {
    silenceMs: maxAgeMs,
    pauseMsMax,
    request: () => ({ ...requestOf(targets, revision), cluster }),
    onResponse: (response) => listener.onAccepted(storeRevisionOf(response)),
    onConnection: (isOpen) => {
      changes = [];
      listener.onConnection(isOpen);
    },
    onFailure: (cause) => listener.onFailure(cause),
    onEvent: (event) => {
      const position = parseWatchPosition(event.id);
      if (position === undefined || position.revision <= revision) return undefined;
      const isChange = event.data !== undefined && event.event !== "progress" && event.event !== "lagged";
      if (isChange) changes.push(parseChange(event, event.data));
      // Only the last event of a revision has an id without an ordinal.
      if (Number.isFinite(position.ordinal)) return undefined;
      revision = position.revision;
      return pacer.run(() => (signal.aborted ? undefined : listener.onRevision(revision, changes.splice(0))));
    },
  });
}

function requestOf(ranges: readonly KeyOrPrefix[], since: number): WatchRequest {
  const pairs = [`since=${since}`, `max-age=${maxAgeMs}ms`];
  // Every release serves the GET of a single target.
  if (ranges.length === 1) return { method: "GET", path: formatQuery("/watch", [...ranges.map(pairOf), ...pairs]) };
  return { method: "POST", path: formatQuery("/watch", pairs), body: jsonBody({ ranges }) };
}

function pairOf(target: KeyOrPrefix): string {
  return "key" in target ? queryPair("key", target.key) : queryPair("prefix", target.prefix);
}
