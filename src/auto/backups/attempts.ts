/**
 * @module
 * When one operation of a final backup is tried again, as a pure step function. A silent attempt is repeated but not
 * aborted, because it may only be slow. All attempts write the same bytes, and the first success counts.
 *
 * With `grace`, a silent attempt first gets twice the time of recent backups, up to half of the remaining period.
 */

/** Without `grace`. */
const retryMsDefault = 30_000;
const pauseMsMin = 100;
const pauseMsMax = 2_000;
/** The retries end this long before the kill, so that the error is still logged. */
const reportMs = 250;
const silenceMsPerMebibyte = 5_000;
const silenceMsMax = 15 * 60_000;

export interface AttemptLimits {
  /** How long an attempt may show no progress before the next one starts. */
  readonly silenceMs: number;
  readonly graceMs: number | undefined;
  /** When the grace period ends. Null without `grace`. */
  readonly killAtMs: number | null;
  /** Whether the first failure or silence is the end. Default: false. */
  readonly isOnce?: boolean;
}

export interface Attempts extends AttemptLimits {
  readonly started: number;
  /** The attempts that have not ended. */
  readonly running: number;
  /** When the next attempt starts, unless an input comes first. */
  readonly nextAtMs: number;
  /** No attempt starts after this time. Null until the first failure or silence. */
  readonly deadlineMs: number | null;
  /** The latest error. */
  readonly failure: string | null;
}

export type AttemptInput =
  | { readonly kind: "tick" }
  /** The store has taken a chunk. */
  | { readonly kind: "progress" }
  | { readonly kind: "failed"; readonly reason: string };

export type AttemptEffect =
  /** `after` is why the attempt is needed; null for the first one. */
  | { readonly kind: "start"; readonly after: string | null }
  | { readonly kind: "wait" }
  | { readonly kind: "giveUp"; readonly reason: string };

/** 5 s for a small request. A larger one gets more, since a store may take all chunks first, and upload them afterwards. */
export function silenceMsOf(bytes: number): number {
  return Math.min(Math.max(1, Math.ceil(bytes / 2 ** 20)) * silenceMsPerMebibyte, silenceMsMax);
}

/**
 * On a thin link, repeats take the bandwidth that a final backup needs to end in time. So its upload gets twice
 * `backupMs`, the time of recent backups, as far as that leaves half of `remainingMs` to a repeat. Without `grace`,
 * `remainingMs` is null, and the kill may be too near for a longer wait.
 */
export function finalSilenceMsOf(bytes: number, backupMs: number, remainingMs: number | null): number {
  return Math.max(silenceMsOf(bytes), Math.floor(Math.min(2 * backupMs, (remainingMs ?? 0) / 2)));
}

export function firstAttempts(limits: AttemptLimits, nowMs: number): Attempts {
  return { ...limits, started: 0, running: 0, nextAtMs: nowMs, deadlineMs: null, failure: null };
}

/** The caller sends a `tick` at `nextAtMs`, and stops at the first success. */
export function stepAttempts(
  state: Attempts,
  input: AttemptInput,
  nowMs: number,
): { readonly state: Attempts; readonly effect: AttemptEffect } {
  const wait = { kind: "wait" } as const;
  if (input.kind === "progress") return { state: { ...state, nextAtMs: nowMs + state.silenceMs }, effect: wait };
  if (input.kind === "failed") return { state: afterFailure(state, input.reason, nowMs), effect: wait };
  if (nowMs < state.nextAtMs) return { state, effect: wait };
  const next = { ...state, started: state.started + 1, running: state.running + 1, nextAtMs: nowMs + state.silenceMs };
  if (state.started === 0) return { state: next, effect: { kind: "start", after: null } };
  const reason = state.failure ?? `no response within ${state.silenceMs / 1_000} s`;
  const deadlineMs = deadlineOf(state, nowMs);
  if (nowMs >= deadlineMs) return { state, effect: { kind: "giveUp", reason } };
  return { state: { ...next, deadlineMs }, effect: { kind: "start", after: reason } };
}

function afterFailure(state: Attempts, failure: string, nowMs: number): Attempts {
  const running = state.running - 1;
  const deadlineMs = deadlineOf(state, nowMs);
  const pauseMs = Math.min(pauseMsMin * 2 ** (state.started - 1), pauseMsMax);
  const nextAtMs = running > 0 ? state.nextAtMs : Math.min(nowMs + pauseMs, deadlineMs);
  return { ...state, running, nextAtMs, deadlineMs, failure };
}

function deadlineOf({ deadlineMs, killAtMs, graceMs, isOnce }: Attempts, nowMs: number): number {
  if (deadlineMs !== null) return deadlineMs;
  if (isOnce === true) return nowMs;
  return killAtMs !== null && nowMs < killAtMs - reportMs ? killAtMs - reportMs : nowMs + (graceMs ?? retryMsDefault);
}
