/**
 * @module
 * The bounds of what commands may ask for. Part of the replicated machine: were they to differ between nodes, the
 * same command would change one and be refused by another. So they change with the cluster's level alone
 * (docs/architecture/members.md), and never for entries below the raise.
 *
 * `decodeCommand` checks the constants below. Logs of levels up to 4 may hold commands that exceed them. Those apply as
 * no-ops, so a higher value would change what such a log means.
 */

/** Operations of a transaction, in all branches, nested transactions and what is in them counted. */
export const operationsMax = 128;
/** Compares of a transaction, nested ones counted. */
export const comparesMax = 128;
/** Items of one `range` in a transaction. */
export const rangeLimitMax = 10_000;
export const leaseTtlMsMin = 1000;
/** A year. */
export const leaseTtlMsMax: number = 365 * 24 * 60 * 60 * 1000;
/** Leases that one keep-alive names. */
export const keepAliveLeasesMax = 1000;
/** Leases that one command ends because their time is up. */
export const expiredLeasesMax = 4096;
/** Of a token or cache group, and of the document that stands for it. */
export const settingNameBytesMax = 256;
export const settingValueBytesMax: number = 16 * 1024;
export const idempotencyKeyBytesMax = 128;
export const requestHashBytes = 16;
export const sessionIdBytes = 16;
/** How far the number of a write may be above the lowest one that its client still awaits. */
export const sessionNumbersMax = 4096;
/** The highest number of a write in a session: 15 digits, so that the state can hold the number after it, too. */
export const sessionNumberMax = 999_999_999_999_999;

/** Bounds that hold while a command is executed; tests make them small. */
export interface MachineLimits {
  /** Keys that one command deletes, and the bytes of what they held. */
  readonly deletedKeysMax: number;
  readonly deletedBytesMax: number;
  /** Keys and values in the results of one transaction, and how many keys: they are found and answered in one go. */
  readonly resultBytesMax: number;
  readonly resultKeysMax: number;
  /** Keys attached to one lease, and the bytes of what they hold: they are deleted by one command. */
  readonly leaseKeysMax: number;
  readonly leaseBytesMax: number;
  /** Keys of the leases that one command ends because their time is up, and what they hold; or one lease, whatever it has. */
  readonly expiredKeysMax: number;
  readonly expiredBytesMax: number;
  /** Settings of one kind, and the bytes of their names and values: every node holds them in memory. */
  readonly settingsMax: number;
  readonly settingsBytesMax: number;
  /** What is remembered of commands with an idempotency key, in bytes of rows. */
  readonly sessionBytesMax: number;
  /** Milliseconds of cluster time for which each is remembered at least. */
  readonly sessionAgeMin: number;
  /** Of one outcome; a larger one is remembered without the results of its operations. */
  readonly sessionResultBytesMax: number;
  /** All rows of write sessions. New sessions are refused from half of it on, so that those that are open have room. */
  readonly writeSessionsBytesMax: number;
  /** Outcomes of one write session; beyond it, transactions are remembered without the results of their operations. */
  readonly windowBytesMax: number;
  /** Results that are as small as those of a put are kept also then: an answer may need them to say what was done. */
  readonly smallResultBytesMax: number;
}

export const machineLimits: MachineLimits = {
  deletedKeysMax: 100_000,
  deletedBytesMax: 64 * 1024 * 1024,
  resultBytesMax: 16 * 1024 * 1024,
  resultKeysMax: rangeLimitMax,
  leaseKeysMax: 10_000,
  leaseBytesMax: 64 * 1024 * 1024,
  expiredKeysMax: 4096,
  expiredBytesMax: 4 * 1024 * 1024,
  settingsMax: 4096,
  settingsBytesMax: 4 * 1024 * 1024,
  sessionBytesMax: 64 * 1024 * 1024,
  sessionAgeMin: 10 * 60 * 1000,
  sessionResultBytesMax: 4096,
  writeSessionsBytesMax: 64 * 1024 * 1024,
  windowBytesMax: 1024 * 1024,
  smallResultBytesMax: 64,
};
