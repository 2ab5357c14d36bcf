/**
 * @module
 * When the leases of another process may be revoked, as pure functions. `release.ts` has the rules.
 */

/** Names a process. */
export interface ProcessName {
  /** The same for two processes only if a pid and a lease id mean the same to both. */
  readonly scope: string;
  readonly pid: number;
}

/** What the system reports for a pid. A `zombie` has ended, and only its exit status remains. */
export type PidState = "absent" | "zombie" | "present";

/**
 * Only the kernel proves an end: the pid is absent, or a zombie without threads. A signalled, paused or exiting process
 * counts as present. So does a reused pid, which only delays the release.
 */
export function hasEnded(other: ProcessName, ownScope: string, stateOf: (pid: number) => PidState): boolean {
  return other.scope === ownScope && stateOf(other.pid) !== "present";
}

/** Reads Linux's `/proc/<pid>/status`. The state is that of the main thread, which other threads may outlive. */
export function isZombie(status: string): boolean {
  return /^State:\tZ/m.test(status) && /^Threads:\t1$/m.test(status);
}
