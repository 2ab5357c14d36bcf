/**
 * @module
 * Everything that the loop of an instance can wait for. docs/operate/symptoms.md says what to do about each code.
 */

export const waitCodes = [
  // Before a founding (`gates.ts`): the list of peers,
  "no-peers",
  "founding-forbidden",
  "not-staying",
  "silent-peer",
  "mismatched-peer",
  "not-listed",
  "too-few",
  "list-changed",
  // the destination,
  "cannot-list",
  "listing",
  "two-histories",
  "cannot-replace",
  "outranked",
  "foreign-backups",
  "older-backups",
  "withdrawn",
  "in-use",
  "cannot-fold",
  "folding",
  "quiet",
  "cannot-fetch",
  // and the backup to start from.
  "peer-obstacle",
  "peer-without-restore",
  "fetching",
  "backup-required",
  "lone-app",
  "lost-backups",
  // Before the start of a node (`gates.ts`).
  "succeeded",
  "other-founding",
  "unchecked",
  // For the other founders (`founding.ts`).
  "agreeing",
  // Before a join (`decide.ts`).
  "two-clusters",
  "given-up",
  // In a cluster, mostly until the instance is ready.
  "no-leader",
  "catching-up",
  "not-resilient",
  "slots",
  "first-backup",
  "copied-directory",
  "recovering",
] as const;

export type WaitCode = (typeof waitCodes)[number];

export interface Wait {
  readonly kind: "wait";
  readonly code: WaitCode;
  /** For the log and `/readyz`. */
  readonly reason: string;
}

export function wait(code: WaitCode, reason: string): Wait {
  return { kind: "wait", code, reason };
}
