/**
 * @module
 * Keeps the Keys view current. One watch covers the prefix, and a change makes the page and the open key load again.
 */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Change } from "../../../client/api/change.ts";
import { isSame } from "../../../client/inspect/key-bytes.ts";
import { isLeaderless } from "../../api/connection.ts";
import { mayRead, type Polled, useConnection, usePoll, useSession, useWatch } from "../../api/index.ts";
import type { ScanOptions } from "./model/browse.ts";
import { ChangeLog, type LoggedChange } from "./model/change-log.ts";
import type { KeysRoute } from "./model/keys-route.ts";
import { formatHex } from "./model/value-text.ts";
import { useOwnWrites } from "./own-writes.ts";

/** Changes within this time cause one render and one load. */
const batchMs = 150;
/** The interval of loads while there is no watch. */
const pollMs = 2_000;
/** How long the watch stays closed after too many changes. */
const floodPauseMs = 5_000;

export interface Live {
  readonly state: "live" | "connecting" | "paused" | "flooded";
  readonly changes: readonly LoggedChange[];
  /** Counters that grow when any watched key, or the open key, may have changed. */
  readonly counts: { readonly all: number; readonly key: number };
  readonly setPaused: (isPaused: boolean) => void;
}

export function useLive({ prefix, key }: KeysRoute): Live {
  const { identity } = useSession();
  const subject = [prefix, key].find((bytes) => bytes !== undefined && mayRead(identity, bytes));
  const watched = subject === undefined ? null : subject === prefix ? { prefix } : { key: subject };
  const subjectId = subject && formatHex(subject);
  const log = useMemo(() => new ChangeLog(), [subjectId]);
  const counts = useRef({ all: 0, key: 0 }).current;
  const [shownCounts, setShownCounts] = useState({ ...counts });
  const [mode, setMode] = useState<"on" | "paused" | "flooded">("on");
  const publish = useBatched(() => setShownCounts({ ...counts }));
  const count = (isOpenKey: boolean): void => {
    counts.all++;
    if (isOpenKey) counts.key++;
    publish();
  };
  const onChange = (change: Change): void => {
    if (!log.add(change, Date.now())) setMode("flooded");
    count(key !== undefined && isSame(key, change.key));
  };
  useOwnWrites(() => count(true));
  const isOpen = useWatch(mode === "on" ? watched : null, onChange, [subjectId, subject === prefix, mode]);
  useEffect(() => {
    const timer = mode === "flooded" ? setTimeout(() => setMode("on"), floodPauseMs) : undefined;
    return () => clearTimeout(timer);
  }, [mode]);
  const isReady = useConnection().state === "ready";
  return {
    state: mode !== "on" ? mode : isOpen && isReady ? "live" : "connecting",
    changes: log.entries,
    counts: shownCounts,
    setPaused: (isPaused) => setMode(isPaused ? "paused" : "on"),
  };
}

/** Without a quorum, reads use this node's own state, except with a token: the node may have missed its revocation. */
export function useReadLevel(): ScanOptions["level"] {
  const isAnonymous = useSession().identity.name === null;
  const isCutOff = isLeaderless(useConnection());
  return isCutOff && isAnonymous ? "stale" : "linearizable";
}

/** Like `usePoll`, but loads when `count` changes, and when the watch starts. It polls only while there is no watch. */
export function useLiveLoad<T>(
  load: (options: ScanOptions) => Promise<T>,
  { state, count }: { state: Live["state"]; count: number },
  inputs: readonly unknown[],
): Polled<T> {
  const level = useReadLevel();
  const latest = useRef({ load, level, count, loading: 0 }).current;
  Object.assign(latest, { load, level });
  const trackedLoad = async (signal: AbortSignal): Promise<T> => {
    latest.loading++;
    try {
      return await latest.load({ level: latest.level, signal });
    } finally {
      latest.loading--;
    }
  };
  const polled = usePoll(trackedLoad, state === "live" ? Number.POSITIVE_INFINITY : pollMs, inputs);
  // A refresh cancels the load in flight, so steady changes would keep a slow load from ever finishing.
  const refreshWhenIdle: () => void = useBatched(() => (latest.loading > 0 ? refreshWhenIdle() : polled.refresh()));
  useEffect(() => {
    if (latest.count !== count) refreshWhenIdle();
    latest.count = count;
  }, [count]);
  useEffect(() => {
    if (level === "stale") polled.refresh();
  }, [level]);
  return polled;
}

/** Returns a function that runs `work` after `batchMs`, once for all calls until then. */
function useBatched(work: () => void): () => void {
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  useEffect(() => () => clearTimeout(timer.current), []);
  return () => {
    timer.current ??= setTimeout(() => {
      timer.current = undefined;
      work();
    }, batchMs);
  };
}
