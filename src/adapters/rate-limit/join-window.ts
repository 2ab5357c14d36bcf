/**
 * @module
 * Selects the window of a key in which a request counts. A `timeWindow` function may return a few fixed lengths, which
 * count separately. It may also add jitter or count down to a fixed time, and those lengths must share one window.
 *
 * Jitter. A request joins a window whose length is within a tenth of its own. That window then takes all lengths from
 * half to twice its own.
 *
 * A countdown. Otherwise a request joins a longer window that ends within a second of its own end.
 *
 * A fifth length merges the key's windows into one.
 *
 * Several closures may have the same source text, and each return another fixed length. So until such a closure has
 * returned different lengths for one key, only a fifth length merges its windows, with or without parameters.
 */

/** A window, as it is stored. */
export interface Usage {
  /** The length that started the window; null if it takes requests of every length. */
  readonly windowMs: number | null;
  readonly hits: number;
  /** Milliseconds since 1970. */
  readonly resetAt: number;
  /** Set once a request of a slightly different length has joined. */
  readonly jittered?: true;
}

/** Which of a key's windows of other lengths belong to a request's limit. `related` means jitter or a countdown. */
export type Sharing = "none" | "related" | "all";

export interface WindowRequest {
  readonly windowMs: number;
  /** The end of the window that the request would start. */
  readonly endsAt: number;
  readonly sharing: Sharing;
}

interface Selection {
  /** May merge several windows. Undefined if the request starts its own. */
  readonly joined: Usage | undefined;
  readonly others: readonly Usage[];
}

/** More lengths than this for one key mean that the length varies. */
const windowsMax = 4;
/** Lengths that differ by at most this share of the request's are one length with jitter. */
const similarShare = 0.1;
/** Jitter is often wider than that. Once it has shown, lengths up to this factor apart share the window. */
const jitterFactor = 2;
/** A countdown may be rounded to seconds. */
const sameEndMs = 1_000;

/** `open` is in the order of the windows' ends. A merged window ends with the first of its parts. */
export function joinWindow(open: readonly Usage[], { windowMs, endsAt, sharing }: WindowRequest): Selection {
  const join = (own: readonly Usage[], changes: Partial<Usage> = {}): Selection => ({
    joined: own[0] && { ...own[0], hits: own.reduce((sum, { hits }) => sum + hits, 0), ...changes },
    others: open.filter((window) => !own.includes(window)),
  });
  const lengthOf = (window: Usage): number => window.windowMs ?? windowMs;
  const same = open.find((window) => lengthOf(window) === windowMs);
  if (same !== undefined) return join([same]);
  if (sharing === "all") return join(open, open.length > 1 ? { windowMs: null } : {});
  if (sharing === "related") {
    const isSimilar = (window: Usage): boolean => Math.abs(lengthOf(window) - windowMs) <= similarShare * windowMs;
    const near = open.filter(
      (window) => Math.max(lengthOf(window) / windowMs, windowMs / lengthOf(window)) <= jitterFactor,
    );
    if (near.some((window) => window.jittered === true || isSimilar(window))) return join(near, { jittered: true });
    const countdown = open.find(
      (window) => lengthOf(window) > windowMs && Math.abs(window.resetAt - endsAt) <= sameEndMs,
    );
    if (countdown !== undefined) return join([countdown]);
  }
  return open.length >= windowsMax ? join(open, { windowMs: null }) : join([]);
}
