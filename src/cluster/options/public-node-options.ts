/**
 * @module
 * `NodeOptions` as the package exports it.
 *
 * `heal` and `snapshotLogBytes` were each required in one release, and absent or optional in another. So some programs omit
 * them, and others read them without checking for undefined. An index signature allows both; an optional property does not.
 */

import type { NodeOptions as CompleteOptions } from "./options.ts";

/** All options of a node. `startNode` takes `StartOptions`, in which every option is optional. */
export interface NodeOptions extends Omit<CompleteOptions, "heal" | "historyBytesMax" | "snapshotLogBytes"> {
  /** The space for old versions of keys. Without it, `startNode` uses 256 MiB, less on a small disk. */
  readonly historyBytesMax: number;
  /** `heal`: whether the cluster resyncs a node whose log is damaged or lost. Default: true. */
  readonly [heal: `heal${string}`]: boolean;
  /** `snapshotLogBytes`: the size of the log at which a snapshot is due. Default: 64 MiB, more for a larger state. */
  readonly [snapshotLogBytes: `snapshotLogBytes${string}`]: number | undefined;
  /** A write must fit both signatures, and a read has their intersection. So it takes undefined, and reads as a number. */
  // oxlint-disable-next-line typescript/no-explicit-any -- No other type serves both 0.1 and 0.2.
  readonly [snapshotLogBytes: `${string}snapshotLogBytes`]: any;
}
